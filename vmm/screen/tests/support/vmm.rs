//! Acts as the VMM on the two vfio-user sockets, with the client that Cloud Hypervisor uses.

use std::fs::File;
use std::io::{PipeReader, Read};
use std::os::fd::{AsFd, AsRawFd};
use std::os::unix::fs::FileExt;
use std::path::Path;

use holm_screen::display::registers_for;
use holm_screen::process::{DISPLAY_SOCKET, USB_SOCKET};
use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::memfd::{MFdFlags, memfd_create};
use vfio_bindings::bindings::vfio::{
    VFIO_IRQ_SET_ACTION_TRIGGER, VFIO_IRQ_SET_DATA_EVENTFD, VFIO_PCI_MSIX_IRQ_INDEX,
};
use vfio_user::Client;
use vm_memory::{Bytes, FileOffset, MmapRegion, VolatileMemory};

use crate::driver::{Bus, Driver, MEMORY_BYTES};

pub const CONFIG: u32 = 7;
pub const COMMAND: u64 = 4;
pub const MEMORY_AND_BUS_MASTER: u8 = 6;
/// Above 4 GiB, as in a large guest.
const BASE: u64 = 1 << 32;
/// The memory has two regions, which meet within the driver's buffer.
const FIRST_REGION_BYTES: u64 = crate::driver::BUFFER + 0x1000;

/// The pixel at (x, y) has the red value x, the green value y, and the blue value (x XOR y) + `shift`, each modulo 256.
pub fn pattern(width: u16, height: u16, shift: u8) -> Vec<[u8; 3]> {
    let row = |y: u16| (0..width).map(move |x| [x as u8, y as u8, ((x ^ y) as u8).wrapping_add(shift)]);
    (0..height).flat_map(row).collect()
}

pub struct Display(pub Client);

impl Display {
    pub fn connect(dir: &Path) -> Self {
        Self(Client::new(&dir.join(DISPLAY_SOCKET)).unwrap())
    }

    pub fn file(&self, region: u32) -> &File {
        self.0.region(region).unwrap().file_offset.as_ref().unwrap().file()
    }

    /// Shows the pattern, and returns it as RGB.
    pub fn draw(&self, width: u16, height: u16, shift: u8) -> Vec<u8> {
        let pixels = pattern(width, height, shift);
        let bgrx = Vec::from_iter(pixels.iter().map(|&[red, green, blue]| [blue, green, red, 0]));
        self.file(0).write_all_at(bgrx.as_flattened(), 0).unwrap();
        self.file(2).write_all_at(&registers_for(width, height), 0).unwrap();
        pixels.into_flattened()
    }
}

pub struct Usb {
    pub client: Client,
    memory: MmapRegion,
    interrupts: Option<PipeReader>,
}

impl Usb {
    /// The driver polls, like that of the firmware.
    pub fn start_polled(dir: &Path) -> Driver<Self> {
        let mut client = Client::new(&dir.join(USB_SOCKET)).unwrap();
        let file = File::from(memfd_create("guest-memory", MFdFlags::MFD_CLOEXEC).unwrap());
        file.set_len(MEMORY_BYTES as u64).unwrap();
        for (start, end) in [(0, FIRST_REGION_BYTES), (FIRST_REGION_BYTES, MEMORY_BYTES as u64)] {
            client.dma_map(start, BASE + start, end - start, file.as_raw_fd()).unwrap();
        }
        client.region_write(CONFIG, COMMAND, &[MEMORY_AND_BUS_MASTER]).unwrap();
        let memory = MmapRegion::from_file(FileOffset::new(file, 0), MEMORY_BYTES).unwrap();
        Driver::start(Self { client, memory, interrupts: None }, BASE)
    }

    pub fn start(dir: &Path) -> Driver<Self> {
        let mut driver = Self::start_polled(dir);
        let (reader, writer) = std::io::pipe().unwrap();
        driver.bus.interrupt_through(&writer);
        driver.bus.interrupts = Some(reader);
        driver
    }

    pub fn interrupt_through(&mut self, file: &impl AsRawFd) {
        let flags = VFIO_IRQ_SET_DATA_EVENTFD | VFIO_IRQ_SET_ACTION_TRIGGER;
        self.client.set_irqs(VFIO_PCI_MSIX_IRQ_INDEX, flags, 0, 1, &[file.as_raw_fd()]).unwrap();
    }

    /// Waits for interrupts, and takes them. It panics if the controller has ended.
    pub fn is_interrupted_within(&mut self, limit_ms: u16) -> bool {
        let mut pipe = self.interrupts.as_ref().map(|pipe| PollFd::new(pipe.as_fd(), PollFlags::POLLIN));
        let is_ready = poll(pipe.as_mut_slice(), limit_ms).unwrap() > 0;
        if let Some(pipe) = self.interrupts.as_mut().filter(|_| is_ready) {
            assert_ne!(pipe.read(&mut [0; 4096]).unwrap(), 0, "the controller has ended");
        }
        is_ready
    }
}

impl Bus for Usb {
    fn read_register(&mut self, offset: u64) -> u32 {
        let mut value = [0; 4];
        self.client.region_read(0, offset, &mut value).unwrap();
        u32::from_le_bytes(value)
    }

    fn write_register(&mut self, offset: u64, value: u32) {
        self.client.region_write(0, offset, &value.to_le_bytes()).unwrap();
    }

    fn read_memory(&mut self, address: u64, data: &mut [u8]) {
        self.memory.as_volatile_slice().read_slice(data, (address - BASE) as usize).unwrap();
    }

    fn write_memory(&mut self, address: u64, data: &[u8]) {
        self.memory.as_volatile_slice().write_slice(data, (address - BASE) as usize).unwrap();
    }

    fn wait(&mut self) {
        self.is_interrupted_within(10);
    }
}
