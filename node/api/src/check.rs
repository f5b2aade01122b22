//! The rules of `holm check` and `GET /v1/check`. The CLI and the node each collect [`Observations`], and [`evaluate`] turns
//! them into findings without I/O.

mod alerts;
mod backups;
mod disks;
mod evaluate;
mod failover;
mod hypervisor_builds;
mod observations;
mod recovery;
mod replication;
mod restores;
mod snapshots;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub use self::evaluate::all as evaluate;
pub use self::observations::{NodeResponse, Observations};
use crate::Timestamp;

/// Response of `GET /v1/check`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CheckReport {
    /// The node that made the check.
    pub node: String,
    pub checked_at: Timestamp,
    pub findings: Vec<Finding>,
    /// The revision of the cluster state that was checked.
    pub revision: u64,
}

/// Severity of a finding. A `note` is as configured, caused by an operator, or a consequence of another fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
#[schema(as = FindingLevel)]
pub enum Level {
    Ok,
    Note,
    Wrong,
}

/// The outcome of one check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Finding {
    /// The name of the check, such as `quorum` or `vms`. A check can have several findings, and later releases add checks.
    pub check: String,
    pub level: Level,
    pub message: String,
}

impl Finding {
    fn new(check: &str, level: Level, message: impl Into<String>) -> Self {
        Self { check: check.to_owned(), level, message: message.into() }
    }
}
