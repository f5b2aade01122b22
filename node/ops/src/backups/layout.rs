//! The files of a VM's snapshot, and the description that every snapshot carries. These are stored formats.

use holm_api::VmBackup;
use holm_model::VmId;
use holm_model::backup::Content;
use serde::{Deserialize, Serialize};

/// The VM's settings, as `holm vm backup` writes them.
pub const RECORD: &str = "vm.json";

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
    pub content: Content,
    /// A copy of [`RECORD`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub record: Option<VmBackup>,
    /// With the cluster state, the VMs that existed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub vms: Vec<VmId>,
}
