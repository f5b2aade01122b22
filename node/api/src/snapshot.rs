//! Snapshots of the local disks of a VM, their cost, and their schedules.

pub use holm_model::disk_snapshot::DEFAULT_MAX_PAUSE_S;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use uuid::Uuid;

use crate::time::Timestamp;

/// All local disks of a VM from one moment. A snapshot is stored on the VM's node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Snapshot {
    pub id: Uuid,
    /// Unique among the snapshots of the VM.
    pub name: String,
    pub project: String,
    /// Name of the VM.
    pub vm: String,
    pub vm_id: Uuid,
    pub node: String,
    /// For a replicated VM, the names of the nodes that hold the complete snapshot. Omitted for other VMs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copies: Option<Vec<String>>,
    /// `creating`, `ready`, `deleting`, or `missing` if its node does not find its files.
    pub state: String,
    pub disks: Vec<SnapshotDisk>,
    /// Names of the VM's shared volumes, which the snapshot does not contain.
    pub shared_volumes: Vec<String>,
    /// The data that the disks held.
    pub data_bytes: u64,
    /// The space that counts against the node's capacity and the project's quota.
    pub space_gib: u64,
    /// The time for which the guest was paused.
    pub paused_ms: u64,
    /// Whether the VM's schedule took the snapshot, and will delete it.
    pub scheduled: bool,
    pub created_at: Timestamp,
    pub revision: u64,
}

/// One disk in a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SnapshotDisk {
    pub id: Uuid,
    /// Name of the volume. Null for the root disk.
    pub volume: Option<String>,
    pub size_gib: u64,
}

/// Body of `POST /v1/vms/{vm}/snapshots`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct CreateSnapshot {
    /// A name of 1 to 63 letters, digits, `-`, `_` and `.`. The default is `snap-` and a number.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Maximum number of seconds for which the guest is paused, from 1 to 3600. The default is 60.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 3600)]
    pub max_pause_s: Option<u32>,
}

/// Query of `POST /v1/vms/{vm}/snapshots`.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct CreateSnapshotQuery {
    /// Checks the request and reports its cost instead of taking the snapshot.
    pub dry_run: bool,
}

/// The cost of a snapshot that is taken now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SnapshotCost {
    /// Name of the VM.
    pub vm: String,
    pub node: String,
    /// Whether the node's file system shares blocks between files, as XFS and btrfs do. The snapshot then copies no data.
    pub instant: bool,
    pub copy_bytes: u64,
    /// The space that would count against the node's capacity and the project's quota.
    pub space_gib: u64,
    /// An estimate from the amount of data, or on XFS from the number of extents. It is 0 for a VM that is off.
    pub expected_pause_ms: u64,
}

/// Body of `POST /v1/vms/{vm}/snapshots/{snapshot}/restore`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct RestoreSnapshot {
    /// Restores the remaining disks if a volume of the snapshot is no longer attached to the VM. Without this field, such a
    /// request is refused.
    pub skip_missing_volumes: bool,
}

/// The schedule by which a VM's node takes snapshots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SnapshotSchedule {
    /// Name of the VM.
    pub vm: String,
    pub project: String,
    pub every_s: u32,
    pub keep: u32,
    pub max_pause_s: u32,
    /// The time of the next attempt. It is in the past while the VM is busy or its node is down.
    pub next_at: Timestamp,
    /// The reason why the latest attempt failed. Null after a success.
    pub failure: Option<String>,
    /// The time of the first failure since the last success.
    pub failing_since: Option<Timestamp>,
    /// Long pauses that the schedule is expected to cause.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// Body of `PUT /v1/vms/{vm}/snapshot-schedule`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetSnapshotSchedule {
    /// Seconds between two snapshots, from one minute to one year.
    #[schema(minimum = 60, maximum = 31_536_000)]
    pub every_s: u32,
    /// Number of scheduled snapshots to keep, from 1 to 90.
    #[schema(minimum = 1, maximum = 90)]
    pub keep: u32,
    /// Maximum number of seconds for which the guest is paused, from 1 to 3600. The default is 60.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 3600)]
    pub max_pause_s: Option<u32>,
}
