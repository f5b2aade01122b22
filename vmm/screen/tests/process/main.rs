//! Tests of the real process under its seccomp filter. They act as its supervisor, its VMM and its viewers.

#[path = "../support/driver.rs"]
mod driver;
#[path = "../support/vmm.rs"]
mod vmm;

mod cds;
mod lifecycle;
mod rig;
mod viewers;
