//! A supervisor with one process.

use std::fs::File;
use std::io::{Cursor, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::process::{Child, Command};
use std::time::Duration;

use holm_screen::process::{Control, Resources, SCREENSHOT_SOCKET, Status, VIEWER_SOCKET};
use tempfile::TempDir;

use crate::driver::{Driver, KEYBOARD};
use crate::vmm::Usb;

pub const LIMIT: Duration = Duration::from_secs(20);
pub const ROM: &[u8] = b"\x55\xaaan option ROM";
pub const FULL_UPDATE: [u8; 10] = [3, 0, 0, 0, 0, 0, 0x10, 0, 0x10, 0];

pub struct Rig {
    pub resources: Resources,
    pub control: Control,
    pub child: Child,
    dir: TempDir,
}

pub fn resources() -> (Resources, TempDir) {
    let dir = TempDir::new_in(holm_testing::short_temp_dir()).unwrap();
    (Resources::new(ROM, |name| UnixListener::bind(dir.path().join(name))).unwrap(), dir)
}

pub fn spawn(resources: &Resources) -> (Control, Child) {
    let (control, input) = resources.prepare().unwrap();
    let child = Command::new(env!("CARGO_BIN_EXE_holm-screen-serve")).arg("screen").stdin(input).spawn();
    control.wait(0, LIMIT).unwrap();
    (control, child.unwrap())
}

impl Rig {
    pub fn start() -> Self {
        let (resources, dir) = resources();
        let (control, child) = spawn(&resources);
        Self { resources, control, child, dir }
    }

    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    pub fn kill(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    pub fn restart(&mut self) {
        self.kill();
        (self.control, self.child) = spawn(&self.resources);
    }

    pub fn status(&mut self) -> Status {
        let request = self.control.ping().unwrap();
        self.control.wait(request, LIMIT).unwrap()
    }

    /// Waits for a report without requesting one.
    pub fn until_reported(&self, holds: impl Fn(Status) -> bool) {
        while !holds(self.control.wait(0, LIMIT).unwrap()) {}
    }

    pub fn insert(&mut self, drive: usize, file: &File) {
        let request = self.control.insert(drive, file.as_fd(), file.metadata().unwrap().len()).unwrap();
        assert!(self.control.wait(request, LIMIT).unwrap().has_cd[drive]);
    }

    /// Plugs a controller in, and returns it with the slot of its keyboard.
    pub fn keyboard(&self) -> (Driver<Usb>, u8) {
        let mut guest = Usb::start(self.dir());
        let slot = guest.enumerate(KEYBOARD);
        guest.poll(slot);
        (guest, slot)
    }

    pub fn assert_typing_works(&self, guest: &mut Driver<Usb>, slot: u8) {
        viewer(self.dir()).write_all(&keystrokes(b"b")).unwrap();
        assert_eq!([guest.report(slot), guest.report(slot)], [[0, 0, 5, 0, 0, 0, 0, 0], [0; 8]]);
    }
}

impl Drop for Rig {
    fn drop(&mut self) {
        self.kill();
    }
}

pub fn connect(dir: &Path, name: &str) -> UnixStream {
    let socket = UnixStream::connect(dir.join(name)).unwrap();
    socket.set_read_timeout(Some(LIMIT)).unwrap();
    socket
}

pub fn read_all(mut socket: UnixStream) -> Vec<u8> {
    let mut bytes = Vec::new();
    socket.read_to_end(&mut bytes).unwrap();
    bytes
}

/// A connection that has completed the handshake.
pub fn viewer(dir: &Path) -> UnixStream {
    let mut socket = connect(dir, VIEWER_SOCKET);
    socket.write_all(b"RFB 003.008\n\x01\x01").unwrap();
    let mut greeting = [0; 42];
    socket.read_exact(&mut greeting).unwrap();
    assert_eq!(greeting[12..18], [1, 1, 0, 0, 0, 0]);
    socket.read_exact(&mut vec![0; greeting[41].into()]).unwrap();
    socket
}

pub fn keystrokes(text: &[u8]) -> Vec<u8> {
    text.iter()
        .flat_map(|letter| [1, 0].map(|is_down| [4, is_down, 0, 0, 0, 0, 0, *letter]))
        .flatten()
        .collect()
}

/// The pixels as RGB.
pub fn screenshot(dir: &Path) -> Vec<u8> {
    let mut reader =
        png::Decoder::new(Cursor::new(read_all(connect(dir, SCREENSHOT_SOCKET)))).read_info().unwrap();
    let mut pixels = vec![0; reader.output_buffer_size().unwrap()];
    reader.next_frame(&mut pixels).unwrap();
    pixels
}
