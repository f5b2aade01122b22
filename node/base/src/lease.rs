//! This node's lease: its permission to run VMs that may be failed over (FENCING.md, rules 6, 11, 15 and 16).
//! [`renewal`] requests it from the leader once a second, [`holder`] interprets grants, and [`current`] shows the lease to
//! the rest of the daemon. Each VM's shim enforces the lease, from the lease file.

pub mod current;
pub mod holder;
pub mod renewal;

pub use current::{Current, Status};
pub use holder::{Holder, InForce};
