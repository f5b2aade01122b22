//! Pictures and input.

use std::io::{BufRead, BufReader, Read, Write};
use std::os::fd::AsFd;
use std::path::Path;
use std::process::{Command, Stdio};

use holm_screen::process::{MAX_VIEWERS, SCREENSHOT_SOCKET, VIEWER_SOCKET};
use nix::poll::{PollFd, PollFlags, poll};

use crate::driver::TABLET;
use crate::rig::{FULL_UPDATE, Rig, connect, keystrokes, read_all, screenshot, viewer};
use crate::vmm::Display;

#[test]
fn independent_client_gets_exact_pixels_and_types() {
    const NAME: &str = "independent_client_gets_exact_pixels_and_types";
    if holm_testing::skips_without(NAME, &["python3"]) {
        return;
    }
    if !Path::new(&format!("/usr/lib/{}-linux-gnu/libvncclient.so.1", std::env::consts::ARCH)).exists() {
        return holm_testing::skip(NAME, "libvncclient1 is not installed");
    }
    for encoding in ["raw", "zrle"] {
        let rig = Rig::start();
        let display = Display::connect(rig.dir());
        let (mut guest, keyboard) = rig.keyboard();
        let tablet = guest.enumerate(TABLET);
        guest.poll(tablet);
        let mut python = Command::new("python3");
        python.args(["-c", include_str!("libvncclient.py")]).arg(rig.dir().join(VIEWER_SOCKET)).arg(encoding);
        let mut client = python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut confirmations = BufReader::new(client.stdout.take().unwrap()).lines();
        for (width, height, shift) in [(800, 600, 0), (800, 600, 1), (328, 201, 2), (640, 480, 3)] {
            let expected = rig.dir().join("expected");
            std::fs::write(&expected, display.draw(width, height, shift)).unwrap();
            writeln!(client.stdin.as_ref().unwrap(), "{}", expected.display()).unwrap();
            assert!(confirmations.next().is_some(), "picture {shift} did not arrive as {encoding}");
        }
        assert!(client.wait().unwrap().success());
        assert_eq!(guest.report(keyboard), [0, 0, 4, 0, 0, 0, 0, 0]);
        assert!((0..2).any(|_| guest.report(tablet)[0] == 1));
    }
}

#[test]
fn key_interrupts_the_guest_and_is_released_when_its_viewer_leaves() {
    let rig = Rig::start();
    let (mut guest, slot) = rig.keyboard();
    rig.until_reported(|status| status.has_driver);
    while guest.bus.is_interrupted_within(0) {}
    let mut typist = viewer(rig.dir());
    typist.write_all(&keystrokes(b"a")[..8]).unwrap();
    assert!(guest.bus.is_interrupted_within(20_000));
    assert_eq!(guest.report(slot), [0, 0, 4, 0, 0, 0, 0, 0]);
    drop(typist);
    assert_eq!(guest.report(slot), [0; 8]);
}

#[test]
fn long_paste_arrives_completely_after_its_viewer_has_left() {
    let rig = Rig::start();
    let (mut guest, slot) = rig.keyboard();
    let text = Vec::from_iter((b'a'..=b'z').cycle().take(100));
    viewer(rig.dir()).write_all(&keystrokes(&text)).unwrap();
    for letter in text {
        assert_eq!([guest.report(slot)[2], guest.report(slot)[2]], [letter - b'a' + 4, 0]);
    }
}

#[test]
fn only_the_viewer_that_types_too_fast_waits_for_the_guest() {
    let rig = Rig::start();
    let (mut guest, slot) = rig.keyboard();
    let mut typist = viewer(rig.dir());
    typist.write_all(&[keystrokes(&[b'a'; 10_000]), FULL_UPDATE.to_vec()].concat()).unwrap();
    for _ in 0..50 {
        assert_eq!([guest.report(slot)[2], guest.report(slot)[2]], [4, 0]);
    }
    let mut other = viewer(rig.dir());
    other.write_all(&FULL_UPDATE).unwrap();
    other.read_exact(&mut [0; 16]).unwrap();
    assert_eq!(poll(&mut [PollFd::new(typist.as_fd(), PollFlags::POLLIN)], 0_u8), Ok(0));
    drop(guest);
    typist.read_exact(&mut [0; 16]).unwrap();
}

#[test]
fn stuck_clients_delay_neither_the_guest_nor_others() {
    let rig = Rig::start();
    let picture = Display::connect(rig.dir()).draw(800, 600, 0);
    let mut stuck = viewer(rig.dir());
    stuck.write_all(&FULL_UPDATE).unwrap();
    stuck.read_exact(&mut [0; 16]).unwrap();
    let _unread = connect(rig.dir(), SCREENSHOT_SOCKET);
    let (mut guest, slot) = rig.keyboard();
    rig.assert_typing_works(&mut guest, slot);
    let mut other = viewer(rig.dir());
    other.write_all(&FULL_UPDATE).unwrap();
    other.read_exact(&mut vec![0; 800 * 600 * 4]).unwrap();
    assert!(screenshot(rig.dir()) == picture);
}

#[test]
fn surplus_viewer_is_refused_until_another_ends() {
    let rig = Rig::start();
    let mut viewers = Vec::from_iter((0..MAX_VIEWERS).map(|_| viewer(rig.dir())));
    for viewer in &mut viewers {
        // Compression takes the most memory.
        viewer.write_all(&[&[2, 0, 0, 1, 0, 0, 0, 16], &FULL_UPDATE[..]].concat()).unwrap();
        viewer.read_exact(&mut [0; 20]).unwrap();
    }
    let refusal = read_all(connect(rig.dir(), VIEWER_SOCKET));
    assert!(refusal.starts_with(b"RFB 003.008\n\0\0\0\0\x44This screen already has 8 viewers."));
    let mut invalid = viewers.pop().unwrap();
    invalid.write_all(&[99; 4]).unwrap();
    read_all(invalid);
    viewer(rig.dir());
}
