//! The parts of a live migration that both drivers share. `hypervisor/outgoing.rs` shows the order of the steps.

pub mod channel;
pub mod memory;
