//! The files of a VM's snapshot, and the description that every snapshot carries. These are stored formats.

use holm_api::VmBackup;
use holm_model::VmId;
use holm_model::backup::Content;
use serde::{Deserialize, Serialize};

/// The VM's settings, as `holm vm backup` writes them.
pub const RECORD: &str = "vm.json";
/// The settings of a detached volume, whose data is the first volume of its snapshot.
pub const VOLUME_RECORD: &str = "volume.json";

/// The root disk, or the local volume at this position in the record. A volume that was never used is an empty file.
pub fn disk(volume: Option<usize>) -> String {
    volume.map_or_else(|| "disks/root.raw".to_owned(), |at| format!("disks/volume-{}.raw", at + 1))
}

/// The contents of [`RECORD`].
pub fn record(record: &VmBackup) -> Vec<u8> {
    serde_json::to_vec_pretty(record).expect("a record is JSON")
}

pub fn image(sha256: &str) -> String {
    format!("images/{sha256}")
}

/// It is in the snapshot file itself, so that reading it needs no index.
#[derive(Serialize, Deserialize)]
pub struct Description {
    #[serde(alias = "detached")]
    pub content: Content,
    /// A copy of [`RECORD`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub record: Option<VmBackup>,
    /// With the cluster state, the VMs and volumes that existed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub vms: Vec<VmId>,
}

impl Description {
    pub fn to_json(&self) -> serde_json::Value {
        // Earlier releases would take a `content` without a VM for a cluster state in which all VMs are deleted.
        match self.content.volume {
            Some(_) => serde_json::json!({ "detached": self.content }),
            None => serde_json::to_value(self).expect("a description is JSON"),
        }
    }
}
