//! Images in the CD drives.

use std::fs::File;
use std::io::Write;
use std::os::fd::{AsFd, AsRawFd, FromRawFd};
use std::time::Duration;

use nix::poll::{PollFd, PollFlags, poll};

use crate::driver::{BUFFER, Bus, CD_1, CD_2, KEYBOARD, NORMAL, OUT, trb};
use crate::rig::{LIMIT, Rig};
use crate::vmm::Usb;

const BLOCK_BYTES: usize = 2048;
const READ_FIRST_BLOCK: [u8; 10] = [0x28, 0, 0, 0, 0, 0, 0, 0, 1, 0];
const EJECT: [u8; 6] = [0x1b, 0, 0, 0, 2, 0];

fn image(data: &[u8]) -> File {
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(data).unwrap();
    file
}

#[test]
fn guest_reads_every_byte_of_both_cds_and_of_a_changed_one() {
    let mut rig = Rig::start();
    let mut guest = Usb::start(rig.dir());
    let slots = [CD_1, CD_2].map(|port| guest.enumerate(port));
    for (drive, first) in [(0, 0_u32), (1, 1 << 24), (0, 2 << 24)] {
        let data = Vec::from_iter((first..).take(600 * BLOCK_BYTES / 4).flat_map(u32::to_le_bytes));
        rig.insert(drive, &image(&data));
        let read = [0, 200, 400].map(|block| guest.read_blocks(slots[drive], block, 200));
        assert!(read.concat() == data);
    }
    let request = rig.control.eject(0).unwrap();
    assert_eq!(rig.control.wait(request, LIMIT).unwrap().has_cd, [false, true]);
    assert_eq!(guest.scsi(slots[0], &READ_FIRST_BLOCK, 2048).1, 1);
}

#[test]
fn unreadable_image_is_an_error_for_the_guest() {
    let mut rig = Rig::start();
    let file = image(&[1; BLOCK_BYTES]);
    rig.insert(0, &file);
    let mut guest = Usb::start(rig.dir());
    let slot = guest.enumerate(CD_1);
    assert_eq!(guest.read_blocks(slot, 0, 1), [1; BLOCK_BYTES]);
    file.set_len(0).unwrap();
    assert_eq!(guest.scsi(slot, &READ_FIRST_BLOCK, 2048).1, 1);
}

#[test]
fn cd_that_the_guest_ejected_stays_out_after_a_reboot() {
    let mut rig = Rig::start();
    (0..2).for_each(|drive| rig.insert(drive, &image(&[1; BLOCK_BYTES])));
    let mut guest = Usb::start(rig.dir());
    let slot = guest.enumerate(CD_1);
    assert_eq!(guest.scsi(slot, &EJECT, 0).1, 0);
    rig.until_reported(|status| !status.has_cd[0]);
    drop(guest);
    let mut guest = Usb::start(rig.dir());
    let slot = guest.enumerate(CD_2);
    assert_eq!(guest.read_blocks(slot, 0, 1), [1; BLOCK_BYTES]);
    assert_eq!(rig.status().has_cd, [false, true]);
}

#[test]
fn firmware_that_loads_the_windows_prompt_gets_a_key() {
    let mut rig = Rig::start();
    let prompt = "Press any key to boot from CD or DVD".encode_utf16().flat_map(u16::to_le_bytes);
    rig.insert(0, &image(&Vec::from_iter(prompt.cycle().take(BLOCK_BYTES))));
    let mut firmware = Usb::start_polled(rig.dir());
    let [keyboard, cd] = [KEYBOARD, CD_1].map(|port| firmware.enumerate(port));
    firmware.poll(keyboard);
    firmware.read_blocks(cd, 0, 1);
    assert_eq!([firmware.report(keyboard)[2], firmware.report(keyboard)[2]], [4, 0]);
}

/// Reads of `file` through descriptors that are opened later block until the result is closed.
fn block_reads(file: &File) -> Option<File> {
    // SAFETY: plain system calls. Nothing else owns the new descriptor.
    unsafe {
        let number = libc::fanotify_init(libc::FAN_CLASS_CONTENT | libc::FAN_CLOEXEC, 0);
        let group = (number >= 0).then(|| File::from_raw_fd(number))?;
        let (add, reads) = (libc::FAN_MARK_ADD, libc::FAN_ACCESS_PERM);
        (libc::fanotify_mark(number, add, reads, file.as_raw_fd(), std::ptr::null()) == 0).then_some(group)
    }
}

#[test]
fn hanging_disk_stalls_only_its_drive() {
    let mut rig = Rig::start();
    let path = rig.dir().join("hanging.iso");
    std::fs::write(&path, [1; BLOCK_BYTES]).unwrap();
    let Some(blocker) = block_reads(&File::open(&path).unwrap()) else {
        return holm_testing::skip(
            "hanging_disk_stalls_only_its_drive",
            "needs root and fanotify's permission events",
        );
    };
    rig.insert(0, &File::open(&path).unwrap());
    rig.insert(1, &image(&[2; BLOCK_BYTES]));
    let (mut guest, keyboard) = rig.keyboard();
    let [hanging, other] = [CD_1, CD_2].map(|port| guest.enumerate(port));
    let command = [b"USBCtag1\0\x08\0\0\x80\0\x0a", &READ_FIRST_BLOCK[..], &[0; 6]].concat();
    let buffer = guest.base + BUFFER;
    guest.bus.write_memory(buffer, &command);
    guest.submit(hanging, OUT, &[trb(NORMAL, buffer, 31, 0)]);
    assert_eq!(poll(&mut [PollFd::new(blocker.as_fd(), PollFlags::POLLIN)], 20_000_u16), Ok(1));
    let beyond_hang_limit = rig.control.wait(u64::MAX, Duration::from_millis(4_500));
    assert_eq!(beyond_hang_limit.unwrap_err().kind(), std::io::ErrorKind::TimedOut);
    rig.assert_typing_works(&mut guest, keyboard);
    assert_eq!(guest.read_blocks(other, 0, 1), [2; BLOCK_BYTES]);
    rig.control.eject(0).unwrap();
    assert_eq!(rig.status().has_cd, [false, true]);
}
