//! The display's memory, which the guest can change at any moment. Reading it needs no lock.

use std::io;

use vm_memory::{MmapRegion, VolatileMemory};

use super::resources::{Resources, map};
use crate::display::{Mode, PIXELS_BYTES, REGISTERS_BYTES, Source};

pub struct Framebuffer {
    pixels: MmapRegion,
    registers: MmapRegion,
}

impl Framebuffer {
    pub fn new(resources: &Resources) -> io::Result<Self> {
        Ok(Self {
            pixels: map(&resources.pixels, PIXELS_BYTES)?,
            registers: map(&resources.registers, REGISTERS_BYTES)?,
        })
    }
}

impl Source for Framebuffer {
    fn mode(&self) -> Option<Mode> {
        let mut registers = [0; REGISTERS_BYTES];
        self.registers.as_volatile_slice().copy_to(&mut registers);
        Mode::parse(&registers)
    }

    fn read(&self, offset: usize, into: &mut [u8]) {
        self.pixels.get_slice(offset, into.len()).expect("a mode fits into the pixels").copy_to(into);
    }
}
