//! An xHCI 1.0 controller with one interrupter, as a state machine without I/O.
//!
//! The guest is untrusted. Each call does a bounded amount of work, no length from the guest makes the state grow
//! without a limit, and a structure that cannot be followed halts the controller. Numbers such as 4.9.4 are sections of
//! Intel's specification.

mod commands;
mod context;
mod controller;
mod forwarding;
mod interrupter;
mod memory;
mod passed_ports;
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
/// The sockets for devices of the host. Each has one port for USB 2, and one for USB 3.
pub const SOCKETS: usize = 8;

/// The first ports belong to the keyboard, the tablet and the drives.
const EMULATED_PORTS: usize = 2 + DRIVES;
const USB2_PORTS: usize = EMULATED_PORTS + SOCKETS;
const PORTS: usize = USB2_PORTS + SOCKETS;
const SLOTS: u8 = 16;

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
