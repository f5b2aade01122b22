//! An xHCI 1.0 controller with one interrupter, as a state machine without I/O.
//!
//! The guest is untrusted. Each call does a bounded amount of work, no length from the guest makes the state grow
//! without a limit, and a structure that cannot be followed halts the controller. Numbers such as 4.9.4 are sections of
//! Intel's specification.

mod commands;
mod context;
mod controller;
mod interrupter;
mod memory;
mod port;
mod registers;
mod slots;
mod transfer;
mod trb;

pub use controller::Controller;
pub use memory::{Fault, Memory};

/// The size of BAR 0, which holds the registers and the structures of MSI-X.
pub const BAR_BYTES: u64 = 0x4000;
pub const MSIX_TABLE_OFFSET: u32 = 0x3000;
pub const MSIX_PBA_OFFSET: u32 = 0x3800;
pub const MSIX_VECTORS: u16 = 1;
pub const DRIVES: usize = 2;

/// Each of the first ports has a device. The others are empty USB 3 ports, because drivers expect both kinds.
const USB2_PORTS: usize = 2 + DRIVES;
const PORTS: usize = 2 * USB2_PORTS;
const SLOTS: u8 = 8;

/// An error that halts the controller.
#[derive(Debug, Clone, Copy)]
enum Fatal {
    /// An address is outside the guest's memory (4.10.2.6).
    Memory,
    /// A ring is malformed (4.24.1).
    Ring,
}

impl From<Fault> for Fatal {
    fn from(_: Fault) -> Self {
        Self::Memory
    }
}
