//! How the tests of all crates wait, skip, take samples and share the machine.

pub mod released;
mod signal;
mod skip;
mod slot;
mod sockets;
mod sweep;
mod wait;

pub use signal::send_signal;
pub use skip::{find_program, missing_program, skip, skips_without};
pub use slot::DaemonSlot;
pub use sockets::short_temp_dir;
pub use sweep::{Sweep, is_full_run};
pub use wait::{PATIENCE, Wait, until, until_some};
