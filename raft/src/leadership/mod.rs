//! The leader's tasks beyond replication: begin and end of leadership, barriers behind reads, and leases.

pub(crate) mod begin;
pub mod leases;
pub mod loads;
pub mod progress;
pub(crate) mod pulse;
pub(crate) mod read_barrier;
pub(crate) mod stall;
pub(crate) mod transfer;
pub(crate) mod vacancy;
