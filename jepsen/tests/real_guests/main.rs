//! Daemons with real guests. All tests are in one program, so that they wait for leases, boots and shutdowns at the
//! same time.

mod assumptions;
mod cold_start;
mod confinement;
mod failover;
mod host_shutdown;
#[path = "../isolation/mod.rs"]
mod isolation;
mod lifecycle;
mod restart_with_vms;
