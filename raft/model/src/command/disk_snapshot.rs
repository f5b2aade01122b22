//! Commands about the snapshots of a VM's disks, and their schedule.

use serde::{Deserialize, Serialize};

use crate::values::id::{NodeId, OperationId, Revision, SnapshotId, VmId};

/// Begins the job that takes a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateSnapshot {
    pub id: SnapshotId,
    pub vm: VmId,
    /// None lets apply choose a name.
    pub name: Option<String>,
    /// The data in the VM's disks, as its node has just measured it.
    pub data_bytes: u64,
    pub max_pause_s: u32,
}

/// Corrects the charge of a snapshot by the captured data. The node keeps the files only if this is accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotCaptured {
    pub operation: OperationId,
    pub node: NodeId,
    pub data_bytes: u64,
    pub paused_ms: u64,
}

/// Begins the job that returns a VM's disks to a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreSnapshot {
    pub snapshot: SnapshotId,
    /// Allows the restore although volumes of the snapshot are no longer attached to the VM.
    pub skip_missing_volumes: bool,
    pub expected: Option<Revision>,
}

/// Requests that the node removes the files of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteSnapshot {
    pub snapshot: SnapshotId,
    pub expected: Option<Revision>,
}

/// Reports that the files of a deleted snapshot are gone, which frees its space.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotRemoved {
    pub snapshot: SnapshotId,
    pub node: NodeId,
}

/// Sets or removes the snapshot schedule of a VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetSnapshotSchedule {
    pub vm: VmId,
    pub schedule: Option<NewSchedule>,
    pub expected: Option<Revision>,
}

/// The settings of a snapshot schedule.
pub type NewSchedule = crate::records::disk_snapshot::ScheduleSettings;

/// Begins a scheduled snapshot that is due, or records why it cannot be taken. The VM's node proposes this.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunSnapshotSchedule {
    pub id: SnapshotId,
    pub vm: VmId,
    pub node: NodeId,
    pub data_bytes: u64,
}
