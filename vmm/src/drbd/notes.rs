//! The facts about a resource that `/proc/drbd` does not show, in `<run dir>/drbd/<vm>.json`.
//!
//! The file exists from before the resource is created until after it is removed, and is valid for one boot. A step of
//! several commands is noted before its first command, so that the next caller recognises an interruption.

use std::io;
use std::path::{Path, PathBuf};

use holm_model::{BootId, DiskId, Revision, VmId};
use serde::{Deserialize, Serialize};

use super::{Home, Peer};
use crate::storage::files;
use crate::{durable, host};

/// Shims outlive upgrades of the daemon and read this file, so fields can only be added, with defaults.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Notes {
    pub boot_id: BootId,
    /// None until the resource is created.
    pub slot: Option<u16>,
    /// The minors that were created in the resource.
    pub volumes: Vec<Volume>,
    /// None while the minors are being changed.
    pub attachment: Option<u64>,
    /// The peer of the latest `connect`.
    pub peer: Option<Peer>,
    pub fencing: Fencing,
    pub is_resuming: bool,
    /// Whether the latest verification was given an earlier end.
    pub is_stopping_verification: bool,
    /// Whether this node has allowed two primaries. The peer can withdraw that for both nodes.
    pub has_allowed_two_primaries: bool,
    /// 0 while the rate is being changed.
    pub resync_rate_bytes_per_s: u64,
    /// The size of the running resynchronisation or verification, including the disks that have finished.
    pub work_bytes: u64,
    /// The record in the copy directory. Observing an attached resource therefore does not depend on the storage.
    pub home: Option<Home>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Volume {
    pub id: DiskId,
    pub number: u8,
    pub minor: u32,
    pub lineage: Revision,
    pub is_pristine: bool,
    /// The loop device of the data file, while the minor has its disk.
    pub data_loop: u32,
    pub backing_gib: u64,
}

/// The fencing policy of the attached minors.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fencing {
    #[default]
    On,
    Off,
    Mixed,
}

pub fn dir(run_dir: &Path) -> PathBuf {
    run_dir.join("drbd")
}

pub fn path(run_dir: &Path, vm: VmId) -> PathBuf {
    dir(run_dir).join(format!("{vm}.json"))
}

/// The notes of this boot.
pub fn read(run_dir: &Path, vm: VmId) -> io::Result<Option<Notes>> {
    match durable::read_json::<Notes>(&path(run_dir, vm)) {
        Ok(Some(notes)) => Ok((notes.boot_id == host::boot_id()?).then_some(notes)),
        // If the run directory is not on tmpfs, a power cut can leave a part of the file.
        Err(error) if error.kind() == io::ErrorKind::InvalidData => Ok(None),
        other => other,
    }
}

/// The notes of all resources.
pub fn all(run_dir: &Path) -> io::Result<Vec<(VmId, Notes)>> {
    let mut all = Vec::new();
    for vm in files::list_ids(&dir(run_dir), ".json")? {
        all.extend(read(run_dir, vm)?.map(|notes| (vm, notes)));
    }
    Ok(all)
}
