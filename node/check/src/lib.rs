//! The rules of `holm check` and `GET /v1/check`. The CLI and the node each collect [`Observations`], and [`evaluate`] turns
//! them into findings without I/O.

mod cells;
mod cluster;
mod evaluate;
mod failover;
mod host_setup;
mod hypervisor_builds;
mod lists;
mod nodes;
mod observations;
mod older;
mod problems;
mod recovery;
mod replication;
mod restores;
mod screens;
mod vms;

pub use self::cells::only as evaluate_cells;
pub use self::evaluate::all as evaluate;
pub use self::observations::{NodeResponse, Observations};
