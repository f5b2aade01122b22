//! Turns arbitrary bytes into choices, most of which are valid.

#![allow(dead_code, reason = "each target uses a part")]

use super::driver::*;
use super::machine::{BASE, RAM_BYTES};

pub struct Choices<'a>(pub &'a [u8]);

impl Choices<'_> {
    pub fn byte(&mut self) -> u8 {
        self.0.split_off_first().copied().unwrap_or(0)
    }

    pub fn number(&mut self, bytes: usize) -> u64 {
        (0..bytes).fold(0, |number, _| number << 8 | u64::from(self.byte()))
    }

    pub fn pick<T: Copy>(&mut self, options: &[T]) -> T {
        options[usize::from(self.byte()) % options.len()]
    }

    /// One of the usual values, and sometimes any number of that many bytes.
    pub fn mostly(&mut self, usual: &[u64], bytes: usize) -> u64 {
        match self.byte() {
            240.. => self.number(bytes),
            choice => usual[usize::from(choice) % usual.len()],
        }
    }

    pub fn address(&mut self, usual: u64) -> u64 {
        match self.byte() {
            255 => self.number(8),
            254 => u64::MAX - self.number(1),
            253 => BASE + RAM_BYTES as u64 - self.number(1),
            240.. => BASE + self.number(2),
            _ => usual,
        }
    }

    pub fn transfer(&mut self, kind: u32, usual_address: u64) -> Trb {
        let length = self.mostly(&[8, 0, 1, 13, 31, 512, 2048, 0x1_0000], 4) as u32;
        let flags = self.mostly(&[IOC, CHAIN, CHAIN | ISP, IOC | BEI, IOC | IDT, 0].map(u64::from), 4) as u32;
        trb(kind, self.address(usual_address), length, flags)
    }
}
