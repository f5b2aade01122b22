//! The rules of `holm check` and `GET /v1/check`. The CLI and the node each collect [`Observations`], and [`evaluate`] turns
//! them into findings without I/O.

mod alerts;
mod backups;
mod cells;
mod cluster;
mod disks;
mod evaluate;
mod failover;
mod hypervisor_builds;
mod lists;
mod merge;
mod nodes;
mod observations;
mod recovery;
mod replication;
mod restores;
mod snapshots;
mod vms;

pub use self::evaluate::all as evaluate;
pub use self::observations::{NodeResponse, Observations};
