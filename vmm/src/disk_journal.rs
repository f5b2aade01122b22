//! Replaces several disks of a VM at once. The journal is a directory of the new files, and its rename is the decision.
//!
//! ```text
//! fill <vm>/staged/ ─► rename it to committed/ ─► move each file to its place ─► remove committed/
//! ```
//!
//! Settling discards `staged/` and completes `committed/`. It happens before the disks are used or deleted.
//!
//! The journal of a replicated VM is in its copy directory. It therefore outlives the epoch, as the disks do.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use holm_model::DiskId;
use parking_lot::Mutex;

use crate::durable;
use crate::vm_dir::VmDir;

/// The name of the root disk in the journal. An empty file removes the root disk.
pub const ROOT: &str = "root.img";
const STAGED: &str = "staged";
const COMMITTED: &str = "committed";

/// The name of a local volume in the journal and in the directory of volumes, and of any disk in a snapshot.
pub fn file_name(disk: DiskId) -> String {
    format!("{disk}.img")
}

/// The directory of local volumes, which is next to the directories of VMs in `root`.
pub fn volumes_dir(root: &Path) -> PathBuf {
    root.join("volumes")
}

pub fn volume_path(root: &Path, disk: DiskId) -> PathBuf {
    volumes_dir(root).join(file_name(disk))
}

/// Held while the journal of a copy is used. Only the daemon uses it, and the VM may have no directory to lock.
static COPY_JOURNALS: Mutex<()> = Mutex::new(());

/// Replaces disks by the durable files that `fill` puts into the given directory. The caller holds the VM's lock.
pub fn replace(dir: &VmDir, fill: impl FnOnce(&Path) -> io::Result<()>) -> io::Result<()> {
    settle_plain(dir)?;
    if dir.uses_copy() {
        let _changing = COPY_JOURNALS.lock();
        Journal::of_copy(dir).replace(fill)
    } else {
        Journal::plain(dir).replace(fill)
    }
}

/// Whether a replacement was interrupted or is in progress.
pub fn is_unsettled(dir: &VmDir) -> io::Result<bool> {
    Ok(is_plain_unsettled(dir)? || Journal::of_copy(dir).is_unsettled()?)
}

/// As [`is_unsettled`], for the journal in the VM's directory alone.
pub fn is_plain_unsettled(dir: &VmDir) -> io::Result<bool> {
    Journal::plain(dir).is_unsettled()
}

/// Settles the journal in the VM's directory. The caller holds the VM's lock.
pub fn settle_plain(dir: &VmDir) -> io::Result<()> {
    Journal::plain(dir).settle()
}

/// Settles the journal in the copy directory.
pub fn settle_copy(dir: &VmDir) -> io::Result<()> {
    let journal = Journal::of_copy(dir);
    if !journal.is_unsettled()? {
        return Ok(());
    }
    let _changing = COPY_JOURNALS.lock();
    journal.settle()
}

struct Journal {
    /// The directory that contains the journal and the root disk.
    home: PathBuf,
    volumes: PathBuf,
}

impl Journal {
    fn plain(dir: &VmDir) -> Self {
        Self { home: dir.path().to_owned(), volumes: volumes_dir(dir.root()) }
    }

    fn of_copy(dir: &VmDir) -> Self {
        Self { home: dir.copy_dir(), volumes: volumes_dir(dir.root()) }
    }

    fn replace(&self, fill: impl FnOnce(&Path) -> io::Result<()>) -> io::Result<()> {
        self.settle()?;
        let staged = self.home.join(STAGED);
        std::fs::create_dir(&staged)?;
        let decided = fill(&staged)
            .and_then(|()| File::open(&staged)?.sync_all())
            .and_then(|()| std::fs::rename(&staged, self.home.join(COMMITTED)));
        let settled = self.settle();
        decided.and(settled)
    }

    fn is_unsettled(&self) -> io::Result<bool> {
        Ok(self.home.join(STAGED).try_exists()? || self.home.join(COMMITTED).try_exists()?)
    }

    /// Discards a replacement that was not decided, and completes one that was.
    fn settle(&self) -> io::Result<()> {
        remove_dir(&self.home.join(STAGED))?;
        let committed = self.home.join(COMMITTED);
        if !committed.try_exists()? {
            return Ok(());
        }
        // The decision must be durable before the first disk is replaced.
        durable::sync_parent(&committed)?;
        for entry in std::fs::read_dir(&committed)?.collect::<io::Result<Vec<_>>>()? {
            let is_root = entry.file_name() == ROOT;
            let parent = if is_root { &self.home } else { &self.volumes };
            let target = parent.join(entry.file_name());
            if is_root && entry.metadata()?.len() == 0 {
                ignore_missing(std::fs::remove_file(&target))?;
            } else {
                std::fs::rename(entry.path(), &target)?;
            }
            durable::sync_parent(&target)?;
        }
        remove_dir(&committed)?;
        // A journal that came back after a power cut would remove the root disk again.
        durable::sync_parent(&committed)
    }
}

/// Removes a directory with its content, if it exists.
pub fn remove_dir(path: &Path) -> io::Result<()> {
    ignore_missing(std::fs::remove_dir_all(path))
}

fn ignore_missing(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}
