//! The operating systems of the hosts, and their updates.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::time::Timestamp;

/// The updates of one node's host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeUpdates {
    /// Null for a node of this cluster.
    pub cell: Option<String>,
    /// Null for a cell that has not reported its hosts.
    pub node: Option<String>,
    pub status: UpdateStatus,
    /// The node's latest report.
    pub host: Option<HostSystem>,
    /// Failures, missing knowledge and limits of the rollback, each with its next step.
    pub notes: Vec<String>,
}

/// The first of these that applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum UpdateStatus {
    Failed,
    SecurityUpdates,
    Updates,
    NeedsReboot,
    /// The package lists are missing or old, or the node or its cell is away.
    Unknown,
    UpToDate,
}

impl UpdateStatus {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Failed => "failed",
            Self::SecurityUpdates => "security updates",
            Self::Updates => "updates",
            Self::NeedsReboot => "needs reboot",
            Self::Unknown => "unknown",
            Self::UpToDate => "up to date",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HostSystem {
    /// The distribution and its release.
    pub system: String,
    pub running_kernel: String,
    /// The newest installed kernel of the same flavour.
    pub installed_kernel: Option<String>,
    /// The kernel that Holm keeps as the default.
    pub default_kernel: Option<String>,
    /// Whether the host lets Holm install updates.
    pub enabled: bool,
    pub needs_reboot: bool,
    /// The number of pending updates, including security updates. Null if it is unknown.
    pub updates: Option<u32>,
    pub security_updates: Option<u32>,
    /// Since when the oldest security update has been pending.
    pub security_since: Option<Timestamp>,
    /// When the host's package lists were current.
    pub checked_at: Option<Timestamp>,
    pub failure: Option<String>,
}

/// The options of a rollout that updates hosts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct UpdateHosts {
    /// Gives a kernel that has failed before another trial.
    pub retry_kernel: bool,
    /// The time limit of each step of a node and of its trial in seconds, up to 86400. The default is 1800.
    pub node_timeout_s: Option<u32>,
    /// Seconds for which a node and then its guests must be healthy, up to 86400. The default is 15.
    pub settle_s: Option<u32>,
    /// The longest pause of a guest in a live migration, in milliseconds. The default is 2000.
    pub max_pause_ms: Option<u64>,
}
