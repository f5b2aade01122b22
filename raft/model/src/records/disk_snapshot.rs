//! A snapshot of all local disks of a VM, from one moment. Its files are in the VM's directory, so it ends with the VM's claim.
//!
//! ```text
//!   CreateSnapshot ──► Creating ── its job succeeds ──► Ready
//!                         │                               │ DeleteSnapshot, or its schedule's retention
//!                         └── cancelled ──► Deleting ◄────┘
//!                                              └── SnapshotRemoved, from its node ──► (none)
//! ```
//!
//! A snapshot is charged to its node and its project for as long as its record exists.

mod schedule;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use self::schedule::{EVERY_S, KEEP, ScheduleFailure, ScheduleSettings, SnapshotSchedule};
use crate::records::vm::Origin;
use crate::values::id::{DiskId, ImageId, NodeId, Revision, SnapshotId, Timestamp, VmId};

/// Most snapshots of one VM.
pub const SNAPSHOTS_MAX: usize = 100;
/// The range of the longest time for which a snapshot may pause a guest, in seconds.
pub const MAX_PAUSE_S: std::ops::RangeInclusive<u32> = 1..=3_600;
/// That time, unless the user gives another.
pub const DEFAULT_MAX_PAUSE_S: u32 = 60;

/// One snapshot, in `State::snapshots`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    pub id: SnapshotId,
    pub project: String,
    pub vm: VmId,
    /// Unique among the VM's snapshots that are not being deleted.
    pub name: String,
    /// The node of the VM's claim.
    pub node: NodeId,
    pub state: SnapshotState,
    /// The root disk, if the VM has one, and then its local volumes.
    pub disks: Vec<SnapshotDisk>,
    /// The [kept serial numbers](crate::records::volume::Volume::kept_serial) of the volumes, which may be deleted later.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub kept_serials: BTreeMap<DiskId, String>,
    /// Names of the VM's shared volumes, which a snapshot does not contain.
    pub shared_volumes: Vec<String>,
    /// The image that the root disk was made from. It cannot be deleted while the snapshot exists.
    pub image: ImageId,
    /// The identity that cloud-init has recorded on the root disk.
    pub origin: Option<Box<Origin>>,
    /// The data in the disks. A snapshot never occupies more, even when it no longer shares any blocks with them.
    pub data_bytes: u64,
    pub paused_ms: u64,
    /// Whether the VM's schedule took the snapshot, and may delete it.
    pub is_scheduled: bool,
    pub created_at: Timestamp,
    pub revision: Revision,
}

/// The state of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SnapshotState {
    Creating,
    Ready,
    /// The node has not yet confirmed that the files are gone.
    Deleting,
}

/// One disk in a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotDisk {
    pub id: DiskId,
    /// The name of the volume. None for the root disk.
    pub volume: Option<String>,
    pub size_gib: u64,
}

/// The part of a VM's record that concerns its snapshots.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VmSnapshots {
    /// Oldest first, whatever the clocks showed.
    pub ids: Vec<SnapshotId>,
    /// The number in the latest generated name.
    pub last_number: u64,
    pub schedule: Option<Box<SnapshotSchedule>>,
}

/// The data of the job that takes a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TakeSnapshot {
    pub snapshot: SnapshotId,
    pub name: String,
    pub max_pause_s: u32,
}

/// The data of the job that restores a snapshot. Volumes are listed by name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevertToSnapshot {
    pub snapshot: SnapshotId,
    pub name: String,
    /// The disks to replace, with their present sizes.
    pub disks: Vec<SnapshotDisk>,
    /// Volumes of the snapshot that are no longer attached to the VM.
    pub skipped_volumes: Vec<String>,
    /// Local volumes of the VM that are not in the snapshot.
    pub newer_volumes: Vec<String>,
    pub shared_volumes: Vec<String>,
    /// Volumes of the snapshot that keep their data, because backups leave them out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub excluded_volumes: Vec<String>,
}

impl Snapshot {
    /// The space that is charged for this snapshot.
    pub fn space_gib(&self) -> u64 {
        space_gib(self.data_bytes)
    }
}

/// The space that is charged for a snapshot with this much data.
pub fn space_gib(data_bytes: u64) -> u64 {
    data_bytes.div_ceil(1 << 30).max(1)
}

impl SnapshotState {
    /// The state as users read it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Creating => "creating",
            Self::Ready => "ready",
            Self::Deleting => "deleting",
        }
    }
}
