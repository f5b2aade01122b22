//! Operations on VMs.

pub mod disk;
pub mod location;
pub mod restore;
