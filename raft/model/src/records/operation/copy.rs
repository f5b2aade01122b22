//! The data of the jobs that make new disks from another VM or from an image, or an image from a disk.
//!
//! Each job also stores the names of its records, which may be deleted before the operation's record is.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::records::vm::Origin;
use crate::values::id::{DiskId, ImageId, SnapshotId, TrashId, VmId};
use crate::values::message::Message;

/// The job that gives a new VM copies of the disks of another VM on its node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CloneDisks {
    pub source: VmId,
    pub source_name: String,
    pub snapshot: Option<SourceSnapshot>,
    pub disks: Vec<CopiedDisk>,
}

/// The snapshot that a job reads in place of a VM's present disks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceSnapshot {
    pub id: SnapshotId,
    pub name: String,
}

/// One disk of a clone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopiedDisk {
    pub from: DiskId,
    pub to: DiskId,
    pub size_gib: u64,
}

/// The job that replaces a VM's root disk with a new one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RebuildRoot {
    pub image: ImageId,
    pub image_name: String,
}

/// The job that stores a VM's root disk as a new image. It reserves the image's id and name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaptureImage {
    pub image: ImageId,
    pub image_name: String,
    pub snapshot: Option<SourceSnapshot>,
    /// Properties in addition to those of the VM's image.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub properties: BTreeMap<String, String>,
}

/// The job that gives a VM the disks of an item in the trash.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreDisks {
    pub item: TrashId,
    pub disks: Vec<CopiedDisk>,
    /// The VM's snapshots whose files come from the item.
    pub snapshots: Vec<SnapshotId>,
    pub creates_vm: bool,
    /// Set if the job replaces the root disk of an existing VM.
    pub former: Option<GuestOrigin>,
    /// The settings, volumes and snapshots that the VM does not get back.
    pub notes: Vec<Message>,
}

/// The image that a root disk was made from, and the identity that cloud-init has recorded on it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GuestOrigin {
    pub image: ImageId,
    pub origin: Option<Box<Origin>>,
}
