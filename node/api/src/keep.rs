//! Settings that keep a VM running, and the progress of its recovery.

pub use holm_model::vm::{Availability, DiskLoss, RestartPolicy};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::time::Timestamp;

/// Body of `PATCH /v1/vms/{vm}`: how the VM is kept running. Fields that are left out stay as they are.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct PatchVm {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub availability: Option<Availability>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disk_loss: Option<DiskLoss>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restart_policy: Option<RestartPolicy>,
    /// Order of starts after a boot of the host: from -1000000 to 1000000.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub start_order: Option<i32>,
    /// Delay in seconds after the VMs of lower order have started; at most 3600.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub start_delay_s: Option<u32>,
    /// Frees a VM that was created for one node, so that it may run on any.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub any_node: bool,
}

/// Body of `POST /v1/vms/{vm}/evacuate`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct EvacuateVm {
    /// Confirms that the machine of the VM is off, and reaches the cluster when it is switched on again: without the
    /// cluster it would start its VMs after `autostart_wait`. If that is untrue, the VM may run twice.
    pub confirm_node_off: bool,
}

/// Progress of a VM's recovery from a failure, or of its way to another node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Recovery {
    /// Start of the present `task_state`.
    pub task_since: Option<Timestamp>,
    /// Whether the present step takes longer than it should; the node goes on trying.
    pub overdue: bool,
    /// Time at which the step fails or counts as overdue. Null while the VM's node is down, because it cannot be late
    /// then.
    pub task_deadline: Option<Timestamp>,
    /// Whether the VM lost its node and waits for another one, without a time-out.
    pub failing_over: bool,
    /// Why the VM lost its node: a fence, a drain, a move or an eviction. Cleared when the VM runs again.
    #[serde(default)]
    pub lost_host: Option<String>,
    /// Number of restarts by the restart policy within ten minutes; after five it gives up.
    pub restarts: u32,
    /// While the VM is `restarting`: start of its next run.
    pub next_restart_at: Option<Timestamp>,
    /// Why the VM has to leave its node; null if it stays.
    pub leaving: Option<PendingMove>,
    /// Name of the node whose drain stopped the VM; the end of the drain starts it again.
    pub stopped_for_drain_of: Option<String>,
    /// Name of the node to which the VM was moved while it was off. It starts there if it still fits.
    #[serde(default)]
    pub moved_to: Option<String>,
}

/// Why a VM leaves its node, on which it is stopped before it is placed anew.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Leaving)]
pub struct PendingMove {
    pub since: Timestamp,
    pub reason: String,
}
