//! The findings of `GET /v1/check`, and the list of problems.

mod problems;
mod statement;

pub use holm_model::alert::AlertKind;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub use self::problems::{HealthProblem, NextAction, PROBLEMS_PER_KIND_MAX, ProblemList, Severity};
pub use self::statement::statement;
use crate::Timestamp;

/// The name of the check with the notes of a cell about its top.
pub const TOP_CHECK: &str = "top";
/// The capability of a node with its kernel's setting `shmem_enabled`, such as `never`.
pub const SHMEM_HUGE_PAGES: &str = "shmem_huge_pages";
/// Begins the name of each capability that describes a gap in the setup of a node's host.
pub const SETUP_MISSING: &str = "setup_missing_";
/// As [`SETUP_MISSING`], for an item that the node could not examine.
pub const SETUP_UNKNOWN: &str = "setup_unknown_";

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
    /// Whether the check could not find out. `level` shows whether that fails the check.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unknown: bool,
    /// Whether it is only advice about speed, or about an optional feature that is not in use.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub tip: bool,
    /// The entry of `GET /v1/problems` that this finding shows. Absent for tips, and for comparisons of the nodes' responses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<HealthProblem>,
    /// The places in the web page for the commands in `message`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub next_actions: Vec<NextAction>,
}

impl Finding {
    pub fn new(check: &str, level: Level, message: impl Into<String>) -> Self {
        Self {
            check: check.to_owned(),
            level,
            message: message.into(),
            unknown: false,
            tip: false,
            problem: None,
            next_actions: Vec::new(),
        }
    }

    pub fn unknown(check: &str, level: Level, message: impl Into<String>) -> Self {
        Self { unknown: true, ..Self::new(check, level, message) }
    }

    pub fn into_tip(self) -> Self {
        Self { tip: true, ..self }
    }
}
