//! The driver against the real Cloud Hypervisor, and against programs that stand in for a broken one.
//! If Cloud Hypervisor or `/dev/kvm` is missing, each test says so in a line and passes.

mod console;
mod disks;
mod failed_pause;
mod leases;
mod lifecycle;
mod misbehaviour;
mod nics;
mod rig;
mod snapshots;
