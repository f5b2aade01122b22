//! Clusters whose VMs are simulated: short runs of the workloads under faults, and cases that such runs discovered. All
//! tests are in one program, so that they wait for daemons at the same time.

mod cells;
mod forming;
mod isolated;
#[path = "../isolation/mod.rs"]
mod isolation;
mod rounds;
mod slow_link;
mod stale_read;
mod vm_lifecycle;
mod workloads;
