//! Settings that keep a VM running, and the progress of its recovery.

use std::collections::BTreeMap;

pub use holm_model::readiness::{Readiness, ReadinessState};
pub use holm_model::smbios::Smbios;
pub use holm_model::vm::{Availability, DISK_BYTES_PER_S, DISK_IOPS, DiskLoss, GuestLimits, RestartPolicy};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::time::Timestamp;

/// Body of `PATCH /v1/vms/{vm}`, which changes the settings of a VM. Omitted fields are unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct PatchVm {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub availability: Option<Availability>,
    /// 2 adds a copy of the VM's disks on another node, and makes the VM a failover VM. 1 deletes that copy, and makes the VM
    /// pinned.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 2)]
    pub copies: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disk_loss: Option<DiskLoss>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restart_policy: Option<RestartPolicy>,
    /// Position in the start order after the host boots, from -1000000 to 1000000.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub start_order: Option<i32>,
    /// Delay in seconds after the VMs of lower order have started. The maximum is 3600.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub start_delay_s: Option<u32>,
    /// Replaces the readiness check. An empty object removes it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub readiness: Option<Readiness>,
    /// Turns the screen on or off from the next start.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub screen: Option<bool>,
    /// Assigns these named USB devices, and keeps the others. A VM without a screen gets its first one at its next start.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub add_usb: Vec<String>,
    /// Takes these USB devices from the VM at once.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub remove_usb: Vec<String>,
    /// Replaces the SMBIOS identity from the next start. An empty object removes it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub smbios: Option<Smbios>,
    /// Replaces the limits from the next start. An empty object removes them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limits: Option<GuestLimits>,
    /// Allows a VM that was created for one specific node to run on any node.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub any_node: bool,
    /// One line of text about the VM, of at most 1024 bytes. An empty text removes the description.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// Replaces all tags. A VM has up to 32 tags. A tag has 1 to 63 bytes, without spaces and commas.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tags: Option<Vec<String>>,
    /// Adds these tags, and keeps the others.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub add_tags: Vec<String>,
    /// Removes these tags, and keeps the others.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub remove_tags: Vec<String>,
    /// Sets these keys of the VM's metadata, and keeps the others. Null removes a key.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, Option<String>>,
    /// Whether requests that delete the VM or overwrite its disks are refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub protected: Option<bool>,
}

/// The result of a VM's readiness check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ReadinessStatus {
    pub state: ReadinessState,
    /// Why the guest fails the check.
    pub cause: Option<String>,
}

/// Body of `POST /v1/vms/{vm}/evacuate`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct EvacuateVm {
    /// Confirms that the VM's host is powered off, and that it will reach the cluster when it is powered on again.
    /// Without the cluster, the host would start its VMs after `autostart_wait`. If this is not true, the VM can run
    /// twice.
    pub confirm_node_off: bool,
}

/// Progress of a VM's recovery from a failure, or of its move to another node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Recovery {
    /// Start of the current `task_state`.
    pub task_since: Option<Timestamp>,
    /// Whether the current step is taking longer than expected. The node keeps trying.
    pub overdue: bool,
    /// Time at which the step fails or becomes overdue. Null while the VM's node is down, because the deadline does not
    /// apply then.
    pub task_deadline: Option<Timestamp>,
    /// Whether the VM lost its node and is waiting for another one, without a timeout.
    pub failing_over: bool,
    /// Why the VM lost its node: a fence, a drain, a move or an eviction. Cleared when the VM runs again.
    #[serde(default)]
    pub lost_host: Option<String>,
    /// Number of restarts by the restart policy within ten minutes. After five, the VM is in a crash loop.
    pub restarts: u32,
    /// While the VM is `restarting` or awaits a retry, the time of its next start.
    pub next_restart_at: Option<Timestamp>,
    /// Why the VM has to leave its node. Null if it stays.
    pub leaving: Option<PendingMove>,
    /// Name of the node whose drain stopped the VM. The VM starts again when the drain ends.
    pub stopped_for_drain_of: Option<String>,
    /// Name of the node to which the VM was moved while it was off. It starts there if it still fits.
    #[serde(default)]
    pub moved_to: Option<String>,
}

/// Why a VM is leaving its node. The VM is stopped before it is placed again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Leaving)]
pub struct PendingMove {
    pub since: Timestamp,
    pub reason: String,
}
