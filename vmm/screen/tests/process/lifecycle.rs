//! Reboots of the guest, and the end of the process.

use std::io::{Read, Write};
use std::os::unix::fs::FileExt;
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use holm_screen::process::USB_SOCKET;
use holm_testing::{until, until_some};
use nix::fcntl::{FcntlArg, fcntl};
use vfio_user::Client;

use crate::driver::{Bus, USBCMD};
use crate::rig::{self, FULL_UPDATE, LIMIT, ROM, Rig, keystrokes, read_all, screenshot, viewer};
use crate::vmm::{COMMAND, CONFIG, Display, MEMORY_AND_BUS_MASTER};

const ROM_REGION: u32 = 6;

fn config(client: &mut Client, offset: u64) -> Option<u32> {
    let mut value = [0; 4];
    client.region_read(CONFIG, offset, &mut value).ok().map(|()| u32::from_le_bytes(value))
}

/// The number in one line of the kernel's status of each thread.
fn of_threads(rig: &Rig, field: &str) -> Vec<u64> {
    let threads = std::fs::read_dir(format!("/proc/{}/task", rig.child.id())).unwrap();
    Vec::from_iter(threads.map(|thread| {
        let status = std::fs::read_to_string(thread.unwrap().path().join("status")).unwrap();
        let value = status.lines().find_map(|line| line.strip_prefix(field)).unwrap();
        value.trim_end_matches("kB").trim().parse().unwrap()
    }))
}

#[test]
fn every_thread_is_filtered_and_sleeps_without_a_viewer() {
    let rig = Rig::start();
    assert_eq!(of_threads(&rig, "Seccomp:"), [2; 10 + holm_screen::xhci::SOCKETS]);
    let display = Display::connect(rig.dir());
    display.draw(320, 200, 0);
    let (mut guest, slot) = rig.keyboard();
    rig.assert_typing_works(&mut guest, slot);
    let mut watcher = viewer(rig.dir());
    watcher.write_all(&FULL_UPDATE).unwrap();
    watcher.read_exact(&mut [0; 16]).unwrap();
    drop(watcher);
    let switches =
        || ["voluntary_ctxt_switches:", "nonvoluntary_ctxt_switches:"].map(|it| of_threads(&rig, it));
    let mut last = (switches(), Instant::now());
    until("the process sleeps for two seconds", LIMIT, || {
        if switches() != last.0 {
            last = (switches(), Instant::now());
        }
        last.1.elapsed() > Duration::from_secs(2)
    });
}

#[test]
fn past_viewers_and_screenshots_leave_no_memory() {
    let rig = Rig::start();
    let display = Display::connect(rig.dir());
    display.draw(64, 64, 0);
    let private_kib = || of_threads(&rig, "RssAnon:")[0];
    let before = private_kib();
    for _ in 0..50 {
        let mut watcher = viewer(rig.dir());
        let use_zrle = [2, 0, 0, 1, 0, 0, 0, 16];
        watcher.write_all(&[&use_zrle, &FULL_UPDATE[..]].concat()).unwrap();
        watcher.read_exact(&mut [0; 20]).unwrap();
        screenshot(rig.dir());
    }
    until("the memory is returned", LIMIT, || private_kib() < before + 1024);
}

#[test]
fn reboot_resets_the_devices_and_unmaps_the_memory() {
    let rig = Rig::start();
    for _ in 0..3 {
        let mut display = Display::connect(rig.dir());
        assert_eq!(config(&mut display.0, COMMAND), Some(0));
        assert!(screenshot(rig.dir()).iter().all(|byte| *byte == 0));
        let mut rom = [0; ROM.len()];
        display.file(ROM_REGION).read_exact_at(&mut rom, 0).unwrap();
        assert_eq!(rom, ROM);
        display.file(ROM_REGION).write_all_at(b"damage", 0).unwrap();
        assert!(display.file(0).set_len(0).is_err());
        display.0.region_write(CONFIG, COMMAND, &[MEMORY_AND_BUS_MASTER]).unwrap();
        display.draw(320, 200, 0);

        let (mut guest, slot) = rig.keyboard();
        rig.assert_typing_works(&mut guest, slot);
        rig.until_reported(|status| status.has_driver);
        let mapped_kib = of_threads(&rig, "VmSize:")[0];
        drop(guest);
        rig.until_reported(|status| !status.is_usb_connected && !status.has_driver);
        until("the memory is unmapped", LIMIT, || of_threads(&rig, "VmSize:")[0] < mapped_kib);
    }
}

#[test]
fn restart_keeps_the_picture_and_the_connection_of_the_display() {
    let mut rig = Rig::start();
    let mut display = Display::connect(rig.dir());
    display.0.region_write(CONFIG, COMMAND, &[MEMORY_AND_BUS_MASTER]).unwrap();
    let picture = display.draw(320, 200, 0);
    let (mut dead, _) = rig.keyboard();
    rig.restart();
    assert!(screenshot(rig.dir()) == picture);
    assert_eq!(config(&mut display.0, COMMAND), Some(6));
    assert_eq!(config(&mut dead.bus.client, 0), None);
    let (mut guest, slot) = rig.keyboard();
    rig.assert_typing_works(&mut guest, slot);

    // The guest reboots while no process runs.
    rig.kill();
    drop(display);
    rig.restart();
    assert_eq!(config(&mut Display::connect(rig.dir()).0, COMMAND), Some(0));
}

#[test]
fn each_access_to_the_display_has_one_reply_despite_kills() {
    let mut rig = Rig::start();
    let (mut display, count) = (Display::connect(rig.dir()), Arc::new(AtomicU32::new(0)));
    let counter = Arc::clone(&count);
    let vcpu = thread::spawn(move || {
        for (offset, expected) in [(0, 0x1111_1234), (8, 0x0380_0002)].into_iter().cycle() {
            let Some(value) = config(&mut display.0, offset) else { return };
            assert_eq!(value, expected);
            counter.fetch_add(1, Ordering::Relaxed);
        }
    });
    for _ in 0..40 {
        rig.restart();
        let before = count.load(Ordering::Relaxed);
        until("the accesses continue", LIMIT, || count.load(Ordering::Relaxed) > before + 2);
    }
    rig.kill();
    rig.resources.disconnect_display();
    vcpu.join().unwrap();
}

#[test]
fn newer_controller_replaces_one_that_is_still_connected() {
    let rig = Rig::start();
    let (mut old, _) = rig.keyboard();
    let (mut new, slot) = rig.keyboard();
    assert_eq!(config(&mut old.bus.client, 0), Some(u32::MAX));
    old.bus.write_register(USBCMD, 0);
    drop(old);
    rig.assert_typing_works(&mut new, slot);
}

#[test]
fn accesses_beyond_the_regions_get_complete_replies() {
    let rig = Rig::start();
    let clients = [Display::connect(rig.dir()).0, Client::new(&rig.dir().join(USB_SOCKET)).unwrap()];
    for (mut client, ids) in clients.into_iter().zip([0x1111_1234, 0x000d_1b36]) {
        for (region, offset) in
            (0..9).flat_map(|region| [0xfd, 0x3ffd, u64::MAX].map(|offset| (region, offset)))
        {
            client.region_write(region, offset, &[0xff; 8]).unwrap();
            client.region_read(region, offset, &mut [0; 8]).unwrap();
        }
        assert_eq!(config(&mut client, 0), Some(ids));
    }
}

#[test]
fn hung_process_is_killed_within_five_seconds() {
    let mut rig = Rig::start();
    let (mut guest, _) = rig.keyboard();
    // The next interrupt blocks while the devices are locked.
    let (_reader, mut full) = std::io::pipe().unwrap();
    full.write_all(&vec![0; fcntl(&full, FcntlArg::F_GETPIPE_SZ).unwrap() as usize]).unwrap();
    guest.bus.interrupt_through(&full);
    viewer(rig.dir()).write_all(&keystrokes(b"a")).unwrap();
    let blocked = until_some("an access fails", || {
        let start = Instant::now();
        config(&mut guest.bus.client, 0).is_none().then(|| start.elapsed())
    });
    assert!(blocked < Duration::from_secs(5), "{blocked:?}");
    assert_eq!(rig.child.wait().unwrap().signal(), Some(libc::SIGKILL));
}

#[test]
fn process_ends_with_its_supervisor() {
    let (resources, _dir) = rig::resources();
    let (control, mut child) = rig::spawn(&resources);
    drop(control);
    assert_eq!(child.wait().unwrap().code(), Some(0));
}

#[test]
fn threads_of_a_simulated_screen_end_with_their_control() {
    let (resources, dir) = rig::resources();
    resources.show(64, 64, &[3, 2, 1, 0].repeat(64 * 64)).unwrap();
    let control = resources.serve_in_threads().unwrap();
    assert!(screenshot(dir.path()) == [1, 2, 3].repeat(64 * 64));
    let watcher = viewer(dir.path());
    drop(control);
    assert_eq!(read_all(watcher), [0_u8; 0]);
    until("the listener is shut down", LIMIT, || UnixStream::connect(dir.path().join(USB_SOCKET)).is_err());
}
