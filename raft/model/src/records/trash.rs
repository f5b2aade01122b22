//! The trash. Every disk file that leaves a VM or a volume gets an item here, and a node touches no such file without one.
//!
//! ```text
//!                       the node has moved the files        expired, or emptied
//!   (none) ─► Pending ──────────────────────────► Stored ─────────────────────► Deleting ─► (none)
//!                │                                 ▲  │ RestoreTrash               ▲
//!                │ not kept, or no files    failed │  ▼                            │ succeeded
//!                ▼                               Restoring ────────────────────────┘
//!              (none)
//! ```
//!
//! Items count against no quota and no node. A node whose guests or log run out of space deletes stored items, and reports
//! them as gone.

use serde::{Deserialize, Serialize};

use crate::records::description::VmDescription;
use crate::records::disk_snapshot::Snapshot;
use crate::records::operation::Operation;
use crate::records::vm::DiskLoss;
use crate::values::id::{DiskId, Epoch, NodeId, OperationId, Revision, SnapshotId, Timestamp, TrashId, VmId};

/// How long the trash keeps an item, unless the policy sets another time.
pub const DEFAULT_TRASH_MS: u64 = 24 * 3_600_000;
pub const TRASH_MS_MAX: u64 = 365 * DEFAULT_TRASH_MS;
/// Most stored items. Beyond that, the oldest are deleted.
pub const ITEMS_MAX: usize = 1_000;
/// Most user data and SSH keys in all stored items, in bytes.
pub const SEED_BYTES_MAX: u64 = 8 << 20;

/// Files on one node that were removed together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrashItem {
    pub id: TrashId,
    /// Empty if the owner of the files is unknown. Only administrators see such an item.
    pub project: String,
    /// The name of the VM or the volume.
    pub name: String,
    pub node: NodeId,
    pub cause: Cause,
    pub source: Source,
    pub stage: Stage,
    /// False if the node deletes the files at once. Users do not see such an item.
    pub keeps: bool,
    /// The settings of the VM that had the disks.
    pub vm: Option<Box<VmDescription>>,
    pub disks: Vec<TrashedDisk>,
    pub snapshots: Vec<Snapshot>,
    /// When the item was recorded, and from `Stored` on when its files arrived.
    pub since: Timestamp,
    /// The revision that recorded the item. It orders the items, whatever the clocks showed.
    pub began: Revision,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold: Option<Hold>,
    /// Whether the VM counted against the quota of the top, and not against a lent share.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub from_top: bool,
    /// Set if a downtime or a new policy would have ended the item's time, which then counts from here. From cluster version 11.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub counts_from: Option<Timestamp>,
    /// Whether these are the latest disks that remain of a lost VM, and may be newer than any backup. From cluster version 11.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_newer: bool,
}

/// The items that one node has recently lost before their time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evictions {
    pub last_at: Timestamp,
    /// The qualified names of the first items.
    pub names: Vec<String>,
    pub count: usize,
}

impl Evictions {
    pub const NAMES_MAX: usize = 10;
    /// How long the loss is reported.
    const REPORTED_MS: u64 = 24 * 3_600_000;

    pub fn is_recent(&self, now: Timestamp) -> bool {
        now.since_ms(self.last_at) < Self::REPORTED_MS
    }
}

/// Delays the expiry of the disks that a rollout or its undo has removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Hold {
    /// The rollout with this number is open.
    Open(u32),
    /// The rollout ended at this time. Before the item expires, the top must confirm that no undo has begun since.
    Undoable(Timestamp),
    Ended(Timestamp),
}

/// Why files are in the trash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = TrashCause))]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    /// The VM or the volume was deleted.
    Deleted,
    /// A rebuild replaced the root disk.
    Rebuilt,
    /// A snapshot, a backup or another item was restored over the disks.
    Restored,
    /// The VM migrated to another node.
    Migrated,
    /// The VM left the node without these files, for example in an evacuation.
    Left,
    /// An administrator deleted an orphan.
    Orphan,
    /// The node has files in its trash that the cluster had no record of. Only a request deletes them.
    Lost,
}

/// Where the node finds the files of a pending item.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Source {
    /// The directory of a claim or a reservation, and the listed volumes.
    Placement { vm: VmId, epoch: Epoch },
    /// One of two copies, and the listed volumes. `began` identifies the mirror.
    Copy { vm: VmId, began: Revision },
    /// The disks that this operation replaces.
    Replaced(OperationId),
    /// Only the listed volumes.
    Volumes,
    /// A snapshot without a record.
    Snapshot { vm: VmId, snapshot: SnapshotId },
    /// The files were found in the trash.
    Trash,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = TrashStatus))]
#[serde(rename_all = "kebab-case")]
pub enum Stage {
    /// The node has not moved the files yet.
    Pending,
    Stored,
    Restoring,
    Deleting,
}

/// A root disk or a volume in an item.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrashedDisk {
    pub id: DiskId,
    pub size_gib: u64,
    /// None for a root disk.
    pub volume: Option<TrashedVolume>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrashedVolume {
    pub name: String,
    pub serial: String,
    /// From cluster version 10.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_backup: bool,
}

impl TrashedDisk {
    /// Whether it is a volume that backups left out.
    pub fn has_no_backup(&self) -> bool {
        self.volume.as_ref().is_some_and(|volume| volume.no_backup)
    }
}

impl TrashItem {
    /// The id of the item for the files that `epoch` of `vm` has on `node`.
    pub fn id_of_placement(vm: VmId, node: NodeId, epoch: Epoch) -> TrashId {
        let on_node = Operation::id_for(vm.0, Revision(node.0));
        TrashId(Operation::id_for(on_node.0, epoch.0).0)
    }

    /// The id of the item for the copy that the mirror of `vm` has on `node`.
    pub fn id_of_copy(vm: VmId, node: NodeId, began: Revision) -> TrashId {
        TrashId(Operation::id_for(Self::id_of_placement(vm, node, Epoch(began)).0, began).0)
    }

    pub fn root(&self) -> Option<&TrashedDisk> {
        self.disks.iter().find(|disk| disk.volume.is_none())
    }

    pub fn volumes(&self) -> impl Iterator<Item = (&TrashedDisk, &TrashedVolume)> {
        self.disks.iter().filter_map(|disk| Some((disk, disk.volume.as_ref()?)))
    }

    /// Whether the file of the volume `disk` leaves its place for this item. A replacement leaves a new file there.
    pub fn removes_volume(&self, disk: DiskId) -> bool {
        !matches!(self.source, Source::Replaced(_)) && self.volumes().any(|(volume, _)| volume.id == disk)
    }

    /// Whether the item is for the files that an unfinished migration has received. Of its volumes, it covers only those
    /// that this transfer has created.
    pub fn is_abandoned_transfer(&self) -> bool {
        !self.keeps && self.cause == Cause::Left && matches!(self.source, Source::Placement { .. })
    }

    /// Whether a VM has left these disks on its former node, and does not recreate them.
    pub fn is_left_behind(&self) -> bool {
        self.cause == Cause::Left
            && self.vm.as_ref().is_some_and(|vm| vm.spec.policies.disk_loss != DiskLoss::Recreate)
    }

    /// The time from which the item's time in the trash counts.
    pub fn kept_since(&self) -> Timestamp {
        let released = match self.hold {
            Some(Hold::Undoable(at) | Hold::Ended(at)) => Some(at),
            Some(Hold::Open(_)) | None => None,
        };
        released.into_iter().chain(self.counts_from).fold(self.since, Ord::max)
    }

    /// Whether Holm may evict the item to keep guests and the log writable. Every other deletion asks `trash_removal::obstacle`.
    pub fn gives_way(&self) -> bool {
        self.stage == Stage::Stored && self.cause != Cause::Lost
    }

    /// The lowest item gives way first: the oldest one, then those of rollouts, and the disks of evacuated VMs last.
    pub fn rank(&self) -> (u8, Revision) {
        let held = self.hold.map_or(0, |hold| if matches!(hold, Hold::Open(_)) { 2 } else { 1 });
        (if self.is_newer { 3 } else { held }, self.began)
    }
}

impl Source {
    /// The epoch, if the files are in a directory of `of`.
    pub fn epoch_of(self, of: VmId) -> Option<Epoch> {
        match self {
            Self::Placement { vm, epoch } if vm == of => Some(epoch),
            _ => None,
        }
    }
}

impl Cause {
    /// The cause as users read it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Deleted => "deleted",
            Self::Rebuilt => "rebuilt",
            Self::Restored => "restored",
            Self::Migrated => "migrated",
            Self::Left => "left",
            Self::Orphan => "orphan",
            Self::Lost => "lost",
        }
    }
}

impl Stage {
    /// The stage as users read it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Stored => "stored",
            Self::Restoring => "restoring",
            Self::Deleting => "deleting",
        }
    }
}
