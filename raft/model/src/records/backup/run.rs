//! The operations on a repository. They advance in turns, and a repository has one turn at a time. Drills only read and
//! can take days, so they have a turn of their own.
//!
//! A turn is one node's attempt at one step, such as the backup of one VM. Only reports with the turn's sequence number
//! count, which fences a node that has lost its turn.

use imbl::{OrdSet, Vector};
use serde::{Deserialize, Serialize};

use super::{Date, VolumeRestore};
use crate::values::defaults::is_default;
use crate::values::id::{NodeId, RepositoryId, Timestamp, VmId, VolumeId, WriterId};
use crate::values::message::Message;
use crate::values::secret::Digest;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    pub repository: RepositoryId,
    /// The schedule that the work belongs to.
    pub schedule: Option<String>,
    /// Work on request goes first, and ignores the time window.
    pub is_requested: bool,
    /// Whether it concerns several projects, so that callers who are limited to one do not see it.
    pub is_cluster_wide: bool,
    pub task: Task,
    pub turn: Option<Turn>,
    /// The node's description of the result.
    pub summary: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Turn {
    pub node: NodeId,
    pub sequence: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::large_enum_variant, reason = "a run is stored in a box")]
pub enum Task {
    Save(Save),
    /// Reads `read_bytes` of data, and also the pack `suspect`.
    Check {
        read_bytes: u64,
        suspect: Option<Digest>,
    },
    Prune,
    Drill(Drill),
    /// Adds the backups that the catalogue lacks. With `writer`, the cluster then takes the repository over.
    Scan {
        writer: Option<WriterId>,
    },
    RestoreVolume(Box<VolumeRestore>),
}

/// Backs up VMs, detached volumes and the cluster state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Save {
    /// The first one is next.
    pub pending: Vector<Item>,
    pub date: Option<Date>,
    pub max_pause_s: u32,
    pub saved_vms: u32,
    pub has_saved_state: bool,
    pub uploaded_bytes: u64,
    pub failed: Vector<VmId>,
    /// Why a node could not use the store, or why the cluster state was not saved.
    pub problem: Option<String>,
    pub omissions: Vector<Omission>,
    /// The omissions beyond [`super::OMISSIONS_MAX`].
    pub more_omissions: u32,
    /// The failed runs of the schedule before this one, if it repeats them.
    pub earlier_failures: u32,
    /// The backups whose grace period ended early, because the store was full.
    #[serde(default, skip_serializing_if = "is_default")]
    pub released_backups: u32,
    /// When the run found the store full, and began a check for that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub full_at: Option<Timestamp>,
    /// The detached volumes that have got an item. It needs `Feature::DetachedBackups`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub volumes: OrdSet<VolumeId>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub saved_volumes: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Item {
    /// None for the cluster state. A detached volume takes the place of a VM with its UUID, also in failures, retries and uploads.
    pub vm: Option<VmId>,
    /// How often the VM was not ready, for example because it was migrating.
    pub deferrals: u32,
}

/// Something that a run did not save.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Omission {
    pub message: Message,
    /// False if the omission is by design, such as a shared volume.
    pub is_failure: bool,
}

/// Restores a backup to a temporary VM, and boots it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drill {
    pub backup: Digest,
    /// The VM of the backup.
    pub source: VmId,
    pub source_name: String,
    /// The temporary VM.
    pub vm: VmId,
}

impl Task {
    /// The name of the operation's kind.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Save(_) => "backup",
            Self::Check { .. } => "backup-check",
            Self::Prune => "backup-prune",
            Self::Drill(_) => "backup-drill",
            Self::Scan { .. } => "backup-scan",
            Self::RestoreVolume(_) => "volume-restore",
        }
    }

    pub fn is_drill(&self) -> bool {
        matches!(self, Self::Drill(_))
    }

    pub fn needs_writer(&self) -> bool {
        matches!(self, Self::Save(_) | Self::Prune)
    }
}

impl Drill {
    /// The name of the temporary VM `vm`. The names of its volumes begin with it.
    pub fn name_of(vm: VmId) -> String {
        format!("drill-{}", &vm.to_string()[..8])
    }
}
