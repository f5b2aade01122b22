//! Commands about volumes.

use serde::{Deserialize, Serialize};

use crate::records::volume::VolumeLock;
use crate::values::id::{BootId, ImageId, NodeId, Revision, VmId, VolumeId};

/// Creates the record of a volume; the storage exists already.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateVolume {
    pub id: VolumeId,
    pub name: String,
    pub path: String,
    #[serde(default)]
    pub read_only: bool,
    #[serde(default)]
    pub lock: VolumeLock,
}

/// Deletes a volume that no VM uses. `Command::DeleteVolume` removes the record of a shared volume and keeps its data.
/// `Command::DeleteVolumeData` deletes a local volume with its data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteVolume {
    pub id: VolumeId,
    #[serde(default)]
    pub expected: Option<Revision>,
}

/// Creates an empty local volume. It has no node until it is attached.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateLocalVolume {
    pub id: VolumeId,
    pub name: String,
    pub size_gib: u64,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_backup: bool,
}

/// Creates a local volume that begins as a copy of an image. The node makes the copy when the volume is first used.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateVolumeFromImage {
    pub volume: CreateLocalVolume,
    pub image: ImageId,
}

/// Grows a local volume.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResizeVolume {
    pub id: VolumeId,
    pub size_gib: u64,
    /// The revision at which the proposer checked N+1.
    #[serde(default)]
    pub admitted: Option<Revision>,
    #[serde(default)]
    pub expected: Option<Revision>,
}

/// Leaves a local volume out of backups, or includes it again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetVolumeBackup {
    pub id: VolumeId,
    pub no_backup: bool,
    #[serde(default)]
    pub expected: Option<Revision>,
}

/// Adds a local or shared volume to a VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttachVolume {
    pub vm: VmId,
    pub volume: VolumeId,
    /// The revision at which the proposer checked N+1.
    #[serde(default)]
    pub admitted: Option<Revision>,
    /// The expected revision of the VM.
    #[serde(default)]
    pub expected: Option<Revision>,
}

/// Removes a volume from a VM, and keeps the volume.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DetachVolume {
    pub vm: VmId,
    pub volume: VolumeId,
    /// The expected revision of the VM.
    #[serde(default)]
    pub expected: Option<Revision>,
}

/// A node's report about the file of a local volume.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportVolume {
    pub node: NodeId,
    pub boot_id: BootId,
    pub volume: VolumeId,
    pub report: VolumeReport,
}

/// The state of a volume's file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum VolumeReport {
    /// The file exists durably, and has at least this size.
    Present { size_gib: u64 },
    /// The file existed earlier, and is gone although no record asked for that.
    Missing,
    /// The file is durably deleted, as the record asks.
    Deleted,
    /// Growing or deleting the file failed.
    Failed { reason: String },
}
