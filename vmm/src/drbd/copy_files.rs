//! The files of this node's copy, and the record that says which of them are complete.
//!
//! ```text
//! <root>/copies/<vm>/copy.json     the cluster, and the lineage of each disk. Durable
//! <root>/copies/<vm>/<disk>.md     DRBD's metadata
//! <root>/copies/<vm>/root.img
//! <root>/copies/<vm>/snapshots/
//! <root>/copies/<vm>/overwritten/  the blocks that repairs have replaced
//! <root>/volumes/<disk>.img
//! ```

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use holm_model::{ClusterId, DiskId, Disposal, Revision, VmId};
use serde::{Deserialize, Serialize};

use crate::storage::{Storage, files};
use crate::vm_dir::{VmDir, copies_dir};
use crate::{disposal, durable, host};

/// The free space below which a failed disk is not attached again. The floor for new disks would be too high here, because
/// a guest may be waiting for its last copy.
pub const USABLE_BYTES: u64 = 64 << 20;

/// The content of a copy directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Home {
    pub cluster: ClusterId,
    /// The revision that created the mirror.
    pub began: Revision,
    /// The disks whose files were created completely, with their lineage. DRBD may still regard them as `Inconsistent`.
    pub disks: Vec<(DiskId, Revision)>,
}

/// `copy.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    pub version: u32,
    pub cluster: ClusterId,
    pub began: Revision,
    pub disks: BTreeMap<DiskId, Entry>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub lineage: Revision,
    /// Whether the lineage began here with content that the other node can create too.
    pub is_pristine: bool,
    /// False while the files are being replaced.
    pub is_finished: bool,
}

impl Record {
    pub fn home(&self) -> Home {
        let finished = self.disks.iter().filter(|(_, entry)| entry.is_finished);
        let disks = finished.map(|(disk, entry)| (*disk, entry.lineage)).collect();
        Home { cluster: self.cluster, began: self.began, disks }
    }
}

/// The paths of one VM's copy. They need not exist.
#[derive(Clone, Debug)]
pub struct CopyFiles {
    pub storage: Storage,
    vm: VmId,
}

/// The VMs that have a copy directory.
pub fn list(root: &Path) -> io::Result<Vec<VmId>> {
    files::list_ids(&copies_dir(root), "")
}

impl CopyFiles {
    pub fn new(root: &Path, vm: VmId) -> Self {
        Self { storage: Storage::new(root), vm }
    }

    pub fn dir(&self) -> PathBuf {
        self.vm_dir().copy_dir()
    }

    pub fn vm_dir(&self) -> VmDir {
        self.storage.dir(self.vm)
    }

    pub fn root_id(&self) -> DiskId {
        DiskId(self.vm.0)
    }

    pub fn data(&self, disk: DiskId) -> PathBuf {
        if disk == self.root_id() { self.vm_dir().copied_root_disk() } else { self.storage.volume_path(disk) }
    }

    pub fn metadata(&self, disk: DiskId) -> PathBuf {
        self.dir().join(format!("{disk}.md"))
    }

    pub fn snapshots(&self) -> PathBuf {
        self.vm_dir().copied_snapshots()
    }

    pub fn overwritten(&self) -> PathBuf {
        self.dir().join("overwritten")
    }

    pub fn read(&self) -> io::Result<Option<Record>> {
        durable::read_json(&self.record_path())
    }

    pub fn write(&self, record: &Record) -> io::Result<()> {
        durable::write_json(&self.record_path(), record, durable::Sync::Yes)
    }

    /// Whether the copy of another VM has the file of a volume, which was attached to that VM meanwhile.
    pub fn is_in_other_copy(&self, disk: DiskId) -> io::Result<bool> {
        for vm in list(self.storage.root())?.into_iter().filter(|vm| *vm != self.vm) {
            if Self::new(self.storage.root(), vm)
                .read()?
                .is_some_and(|record| record.disks.contains_key(&disk))
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub fn create_dir(&self) -> io::Result<()> {
        std::fs::create_dir_all(self.storage.root())?;
        files::create_dir(&copies_dir(self.storage.root()), 0o700)?;
        files::create_dir(&self.dir(), 0o700)
    }

    /// Removes the directory, with the root disk and the snapshots that `disposal` covers. The record goes last, so that an
    /// interrupted removal is still recognised as a copy.
    pub fn remove_dir(&self, disposal: &Disposal) -> io::Result<()> {
        disposal::dispose_of_home(self.storage.root(), &self.dir(), self.vm, disposal)?;
        remove_file(&self.dir())
    }

    /// Whether the storage has some free space and accepts a synchronous write.
    pub fn is_storage_usable(&self) -> bool {
        let dir = if self.dir().exists() { self.dir() } else { self.storage.root().to_owned() };
        let write = |mut file: File| file.write_all(&[1; 4096]).and_then(|()| file.sync_data());
        host::disk_space(&dir).is_ok_and(|space| space.free_bytes >= USABLE_BYTES)
            && files::nameless(&dir).and_then(write).is_ok()
    }

    fn record_path(&self) -> PathBuf {
        self.dir().join("copy.json")
    }
}

pub fn open(path: &Path) -> io::Result<File> {
    File::options().read(true).write(true).open(path)
}

/// The length of a file, or None if it does not exist.
pub fn length(path: &Path) -> io::Result<Option<u64>> {
    files::open_existing(path)?.map(|file| Ok(file.metadata()?.len())).transpose()
}

/// Removes a file or a directory that holds no guest data durably, if it exists.
pub fn remove_file(path: &Path) -> io::Result<()> {
    if disposal::remove_scratch(path)? { durable::sync_parent(path) } else { Ok(()) }
}
