//! Real members on real sockets and disks, several in one process: writes, elections, leases, joining, leaving,
//! lagging, linearizable reads. All tests are one program, so that tests that wait for clocks wait at the same time.

mod clock;
mod closed;
mod cluster;
mod conformance;
mod copies;
mod generations;
mod history;
mod idle;
mod leases;
mod members;
mod reads;
mod rotation;
mod snapshots;
#[path = "../support/mod.rs"]
mod support;
mod voters;
