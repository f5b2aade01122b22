//! Rolling reboots: the request, and its progress.

pub use holm_model::rolling_reboot::RebootStep;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::operation::OperationState;
use crate::time::Timestamp;

/// Body of `POST /v1/cluster/reboot`. It can be empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct RebootCluster {
    /// Names or ids of the nodes, in order. The leader is always last. The default is all nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nodes: Option<Vec<String>>,
    /// Continues the latest rolling reboot, which has failed or was cancelled. Omitted options keep their values.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub resume: bool,
    /// Whether VMs migrate back to their node after its reboot. The default is the value of `update`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub return_vms: Option<bool>,
    /// The time limit of each step of a node in seconds, from 1 to 86400. The default is 1800.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node_timeout_s: Option<u32>,
    /// Seconds for which a rebooted node is watched before it takes VMs again, up to 86400. The default is 15.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub settle_s: Option<u32>,
    /// The longest pause of a guest in a live migration, in milliseconds. The default is 2000.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_pause_ms: Option<u64>,
    /// Installs the pending updates of each host before its reboot, and skips the hosts that are up to date.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub update: bool,
    /// With `update`, gives a kernel that has failed before another trial.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub retry_kernel: bool,
    /// Stops the guests that cannot migrate, and starts them again. A cluster of one or two nodes needs this.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub allow_restart: bool,
}

/// Query parameters for beginning a rolling reboot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct RebootClusterQuery {
    /// Checks the request and returns the order of the nodes, but changes nothing.
    pub dry_run: bool,
}

/// A rolling reboot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RollingReboot {
    /// The revision that began the rolling reboot. A resumed one keeps its id.
    pub id: u64,
    pub state: OperationState,
    /// Whether this is only a plan.
    pub dry_run: bool,
    /// The nodes in the order of their turns. The order of the remaining nodes changes with the leader.
    pub nodes: Vec<RebootNode>,
    /// A description of the present step or of the result.
    pub message: String,
    /// The code of the reason for a failure.
    pub message_code: Option<String>,
    /// How to continue after a failure or a cancellation.
    pub next_step: Option<String>,
    pub return_vms: bool,
    pub node_timeout_s: u32,
    pub settle_s: u32,
    pub max_pause_ms: u64,
    pub actor: String,
    pub started_at: Timestamp,
    pub ended_at: Option<Timestamp>,
    pub revision: u64,
    #[serde(default)]
    pub update: bool,
    #[serde(default)]
    pub allow_restart: bool,
    /// The effects on running guests. Only the response to the request has them.
    #[serde(default)]
    pub downtimes: Vec<Downtime>,
    /// The limits of the rollback before the first turn, and then the updates that were left out.
    #[serde(default)]
    pub warnings: Vec<String>,
}

/// The expected effect of one node's turn on a guest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Downtime {
    pub vm: String,
    pub node: String,
    /// An estimate of the time for which the guest is off. Null if it migrates live.
    pub off_s: Option<u32>,
    pub message: String,
}

/// One node of a rolling reboot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RebootNode {
    pub name: String,
    /// Whether the node's turn is over.
    pub done: bool,
    /// The step that is in progress, or in which the rolling reboot ended. Null before and after the node's turn.
    pub step: Option<RebootStep>,
    /// The number of VMs that are on the node now.
    pub vms: u64,
    /// The changes of the host, once it has downloaded them.
    #[serde(default)]
    pub update: Option<String>,
}

/// The progress of a rolling reboot that has not succeeded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RebootSummary {
    pub state: OperationState,
    /// The node whose turn is in progress, or in whose turn the rolling reboot ended.
    pub node: Option<String>,
    pub step: Option<RebootStep>,
    pub nodes_done: u64,
    pub nodes_total: u64,
}
