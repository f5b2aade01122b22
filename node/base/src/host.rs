//! This machine's operating system, hardware and guest processes.

pub mod clock;
pub mod fault;
pub mod guest_hold;
pub mod guest_stop;
pub mod hypervisor;
pub mod lvm;
pub mod release;
pub mod reserved_ports;
pub mod systemd;
pub mod time_window;
pub mod ups;
