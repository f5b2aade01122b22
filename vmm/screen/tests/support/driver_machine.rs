//! The controller with memory, a clock and images, as a bus for the driver.

#![allow(dead_code, reason = "each test program uses a part")]

use std::time::Duration;

use holm_screen::usb::Input;
use holm_screen::xhci::{Controller, DRIVES, Fault, Memory};

use super::driver::{Bus, Driver};

/// The two segments of the event ring are on different sides of 4 GiB.
pub const BASE: u64 = (1 << 32) - 0x3000;
pub const RAM_BYTES: usize = 512 << 10;
pub const IMAGE_BYTES: u64 = 1 << 20;

pub fn image(offset: u64, length: usize) -> Vec<u8> {
    let period: [u8; 251] = std::array::from_fn(|index| ((offset + index as u64) % 251) as u8);
    let mut bytes = period.repeat(length.div_ceil(period.len()));
    bytes.truncate(length);
    bytes
}

pub struct Ram {
    bytes: Vec<u8>,
    pub accessed_bytes: usize,
}

impl Ram {
    fn range(&mut self, address: u64, length: usize) -> Result<&mut [u8], Fault> {
        self.accessed_bytes += length;
        let start = address.checked_sub(BASE).ok_or(Fault)? as usize;
        self.bytes.get_mut(start..).and_then(|rest| rest.get_mut(..length)).ok_or(Fault)
    }
}

impl Memory for Ram {
    fn read(&mut self, address: u64, bytes: &mut [u8]) -> Result<(), Fault> {
        self.range(address, bytes.len()).map(|range| bytes.copy_from_slice(range))
    }

    fn write(&mut self, address: u64, bytes: &[u8]) -> Result<(), Fault> {
        self.range(address, bytes.len()).map(|range| range.copy_from_slice(bytes))
    }
}

pub struct Machine {
    pub controller: Controller,
    pub ram: Ram,
    pub now: Duration,
}

impl Machine {
    /// Only the first drive has a medium.
    pub fn start() -> Driver<Self> {
        let mut controller = Controller::new();
        controller.drive(0).insert(IMAGE_BYTES);
        let ram = Ram { bytes: vec![0; RAM_BYTES], accessed_bytes: 0 };
        Driver::start(Self { controller, ram, now: Duration::ZERO }, BASE)
    }

    pub fn write(&mut self, offset: u64, bytes: &[u8]) {
        self.controller.write(offset, bytes, &mut self.ram, self.now);
    }

    pub fn pass(&mut self, time: Duration) {
        self.now += time;
        self.controller.run(&mut self.ram, self.now);
    }

    pub fn input(&mut self, input: Input) {
        self.controller.input(input);
        self.pass(Duration::ZERO);
    }

    /// Completes reads, or else advances to the controller's timer. Returns false if there was neither.
    pub fn advance(&mut self) -> bool {
        let mut pause = self.controller.next_run().map(|at| at.saturating_sub(self.now));
        for index in 0..DRIVES {
            let drive = self.controller.drive(index);
            if let Some(read) = drive.wanted_read() {
                drive.complete_read(read.id, Some(image(read.offset, read.len)));
                pause = Some(Duration::ZERO);
            }
        }
        pause.inspect(|pause| self.pass(*pause)).is_some()
    }

    /// Replaces the controller with its serialised copy, and returns the size of that.
    pub fn reload(&mut self) -> usize {
        let state = serde_json::to_vec(&self.controller).unwrap();
        self.controller = serde_json::from_slice(&state).unwrap();
        state.len()
    }
}

impl Bus for Machine {
    fn read_register(&mut self, offset: u64) -> u32 {
        let mut bytes = [0; 4];
        self.controller.read(offset, &mut bytes, self.now);
        u32::from_le_bytes(bytes)
    }

    fn write_register(&mut self, offset: u64, value: u32) {
        self.write(offset, &value.to_le_bytes());
    }

    fn read_memory(&mut self, address: u64, bytes: &mut [u8]) {
        self.ram.read(address, bytes).unwrap();
    }

    fn write_memory(&mut self, address: u64, bytes: &[u8]) {
        self.ram.write(address, bytes).unwrap();
    }

    fn wait(&mut self) {
        assert!(self.advance(), "the driver waits for an idle controller");
    }
}
