//! A volume: a disk that exists independently of VMs.
//!
//! A local volume is a file on one node. Its size and its node are in its [`Disk`](crate::records::disk::Disk) record.
//!
//! A shared volume is storage outside the cluster, at a path that is the same on every node. Holm never touches its data.
//! Failover with a volume is safe only by a lock that the storage itself enforces (FENCING.md, rule 22). Advisory locks
//! on files fence nothing and are not offered.

use serde::{Deserialize, Serialize};
use std::fmt;

use crate::values::codes;
use crate::values::defaults::is_default;
use crate::values::id::{DiskId, ImageId, Revision, Timestamp, TrashId, VolumeId};
use crate::values::message::Message;

/// The length of a virtio disk's serial number.
pub const SERIAL_MAX: usize = 20;
/// The name of the root disk in a choice of disks.
const ROOT: &str = "root";

/// One volume.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Volume {
    pub id: VolumeId,
    pub project: String,
    /// Unique within the project.
    pub name: String,
    /// Absolute path that leads to the same storage on every node: `/dev/disk/by-id/…`. Empty for a local volume.
    pub path: String,
    /// Whether no VM writes to the volume; then any number of VMs may use it, and it needs no lock.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub read_only: bool,
    #[serde(default)]
    pub lock: VolumeLock,
    /// The state of a local volume's file.
    #[serde(default, skip_serializing_if = "is_default")]
    pub file: VolumeFile,
    /// The serial number from a backup or from the source of a clone, if it differs from the one that the name and the id give.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kept_serial: Option<String>,
    /// Whether the backups of its VM leave this local volume out. From cluster version 10.
    #[serde(default, skip_serializing_if = "is_default")]
    pub no_backup: bool,
    pub created_at: Timestamp,
    pub revision: Revision,
}

impl Volume {
    pub fn is_local(&self) -> bool {
        self.path.is_empty()
    }

    /// The serial number that guests see.
    pub fn serial(&self) -> String {
        self.kept_serial.clone().unwrap_or_else(|| serial(self.id, &self.name))
    }

    /// Whether a node that lost the VM and does not know it yet could still write to the volume.
    pub fn is_unguarded(&self) -> bool {
        !self.read_only && self.lock == VolumeLock::None
    }

    /// Whether the volume's node was removed. A lost volume can only be detached and deleted.
    pub fn is_lost(&self) -> bool {
        matches!(self.file.problem, Some(FileProblem::Lost(_)))
    }

    /// Whether the volume may have data that exists in no backup, which a restore must therefore not overwrite.
    pub fn refuses_restore(&self) -> bool {
        self.no_backup && !self.is_lost() && !self.file.lacks_data
    }

    /// Checks that the volume can be attached or grown.
    ///
    /// # Errors
    /// The volume is lost, or is being deleted.
    pub fn check_usable(&self) -> Result<(), Message> {
        match &self.file.problem {
            _ if self.file.is_deleting => Err(codes::volume_being_deleted(&self.name)),
            _ if self.file.from_trash.is_some() => Err(codes::volume_being_restored(&self.name)),
            Some(FileProblem::Lost(node)) => Err(codes::volume_lost(&self.name, node)),
            _ => Ok(()),
        }
    }

    /// Describes the problem of the volume's file, if it has one. `node` is the name of the volume's node.
    pub fn problem(&self, node: &str) -> Option<Message> {
        self.file.problem.as_ref().map(|problem| match problem {
            FileProblem::Lost(node) => codes::volume_lost(&self.name, node),
            FileProblem::Missing => codes::volume_file_missing(&self.name, &node),
            FileProblem::Failed(reason) => codes::volume_file_failed(&self.name, &node, reason),
        })
    }
}

/// The serial number that guests see: the volume's name, or the beginning of a long name and the end of the id.
pub fn serial(id: VolumeId, name: &str) -> String {
    if name.len() <= SERIAL_MAX {
        return name.to_owned();
    }
    let id = format!("{:06x}", id.0.as_u128() & 0xff_ffff);
    name.chars().take(SERIAL_MAX - id.len()).chain(id.chars()).collect()
}

/// The word with which a user chooses a volume for a restore, or the root disk if there is no `volume`.
pub fn choice_of(volume: Option<&str>) -> String {
    match volume {
        Some(ROOT) => format!("volume:{ROOT}"),
        other => other.unwrap_or(ROOT).to_owned(),
    }
}

/// The state of a local volume's file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct VolumeFile {
    /// The size that the node last reported, or 0 until it has created the file. From then on the file may hold data, and
    /// is never created again. Growth of an attached volume is confirmed with the VM's hardware instead.
    pub confirmed_gib: u64,
    /// Whether the node must delete the file. The record ends with the node's report.
    pub is_deleting: bool,
    pub problem: Option<FileProblem>,
    /// The image from which the node creates the file, until it has done so.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<ImageId>,
    /// Whether a restore or a clone has created the volume and not filled it yet. Such a volume is deleted with its VM.
    #[serde(skip_serializing_if = "is_default")]
    pub awaits_restore: bool,
    /// The file in the trash that becomes this volume, until the node has moved it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from_trash: Option<TrashedFile>,
    /// Whether this empty file replaces a lost one, until a restore fills it or a guest runs with it. From cluster version 8.
    #[serde(skip_serializing_if = "is_default")]
    pub lacks_data: bool,
}

/// One disk of an item in the trash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrashedFile {
    pub item: TrashId,
    pub disk: DiskId,
}

/// Why the file of a local volume is not as its record describes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FileProblem {
    /// The node with this name was removed from the cluster.
    Lost(String),
    /// The node no longer finds the file. The problem ends if the file returns.
    Missing,
    /// The node could not grow or delete the file, for this reason.
    Failed(String),
}

/// The lock that keeps out a writer that lost the volume and does not know it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum VolumeLock {
    /// No lock. VMs with such a volume cannot have `availability: failover`, unless it is read-only.
    #[default]
    None,
    /// A SCSI-3 persistent reservation of the disk itself, held under the VM's epoch: the storage refuses writes under
    /// every earlier epoch.
    PersistentReservation,
}

impl VolumeLock {
    /// The lock as users write it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::PersistentReservation => "persistent-reservation",
        }
    }
}

impl fmt::Display for VolumeLock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}
