//! The shutdown of the whole cluster.

pub use holm_model::shutdown::ShutdownPhase;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::time::Timestamp;

/// Body of `POST /v1/cluster/shutdown`. The body can be empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct ShutDownCluster {
    /// Seconds within which all guests must be off. The default is 600.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 10, maximum = 3600)]
    pub timeout_s: Option<u32>,
    /// Leaves the hosts on, even if they allow Holm to power them off.
    pub keep_hosts_on: bool,
}

/// The latest shutdown of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Shutdown {
    /// The revision at which it began.
    pub id: u64,
    pub phase: ShutdownPhase,
    /// The progress in one sentence.
    pub message: String,
    /// Whether the low battery of a UPS began it.
    pub for_battery: bool,
    pub started_at: Timestamp,
    pub actor: String,
    /// The time by which all guests are off.
    pub deadline: Timestamp,
    /// The VMs that have yet to be stopped, in groups that stop together, the first group first.
    pub to_stop: Vec<Vec<String>>,
    /// The VMs that it has stopped, and that will start again.
    pub to_start: Vec<String>,
    /// The nodes that power their hosts off.
    pub powers_off: Vec<String>,
    /// The nodes whose hosts stay on.
    pub stays_on: Vec<String>,
    /// The guests that were not shut down in order, and the VMs that may not return.
    pub problems: Vec<String>,
    /// Whether this is only a plan.
    pub dry_run: bool,
}
