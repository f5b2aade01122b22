//! The backup of a volume that no VM has, and its restore. They need `Feature::DetachedBackups`.

use serde::{Deserialize, Serialize};

use crate::values::id::{DiskId, NodeId, VolumeId};
use crate::values::secret::Digest;

/// It marks the name of a volume where the name of a VM is expected. No name contains a colon.
pub const VOLUME_PREFIX: &str = "volume:";

/// A detached volume as it was in a backup. Its snapshot holds a copy in JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedVolume {
    pub id: VolumeId,
    pub name: String,
    pub project: String,
    pub size_gib: u64,
    pub serial: String,
    pub node: NodeId,
    /// Its [series](crate::disk_series), which also identifies it after a restore under another id.
    pub series: DiskId,
}

/// Gives a volume the data of a backup. The records change only when the file is complete, so a failure leaves them as they were.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeRestore {
    pub backup: Digest,
    /// The position among the volumes of the backup, which can be that of a VM.
    pub position: u32,
    /// The result. It is a new volume, or an existing one without data.
    pub volume: SavedVolume,
}
