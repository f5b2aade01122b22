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

use holm_model::{DiskId, Disposal, TrashId};
use parking_lot::Mutex;

use crate::disposal::{self, ROOT_DISK, remove_scratch};
use crate::durable::{self, Sync};
use crate::vm_dir::VmDir;

/// The file in the journal that names the item for the former disks.
const TRASH: &str = "trash.json";
const STAGED: &str = "staged";
const COMMITTED: &str = "committed";

/// Held while the journal of a copy is used. Only the daemon uses it, and the VM may have no directory to lock.
static COPY_JOURNALS: Mutex<()> = Mutex::new(());

/// Replaces disks by the durable files that `fill` puts into the given directory. The caller holds the VM's lock.
pub fn replace(
    dir: &VmDir,
    disposal: &Disposal,
    fill: impl FnOnce(&Path) -> io::Result<()>,
) -> io::Result<()> {
    let fill = |journal: &Path| {
        disposal
            .trash()
            .map_or(Ok(()), |item| durable::write_json(&journal.join(TRASH), &item, Sync::Yes))?;
        fill(journal)
    };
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
    /// The directory that contains the directories of VMs.
    root: PathBuf,
}

impl Journal {
    fn plain(dir: &VmDir) -> Self {
        Self { home: dir.path().to_owned(), root: dir.root().to_owned() }
    }

    fn of_copy(dir: &VmDir) -> Self {
        Self { home: dir.copy_dir(), root: dir.root().to_owned() }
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
        remove_scratch(&self.home.join(STAGED))?;
        let committed = self.home.join(COMMITTED);
        if !committed.try_exists()? {
            return Ok(());
        }
        // The decision must be durable before the first disk is replaced.
        durable::sync_parent(&committed)?;
        let trash: Option<TrashId> = durable::read_json(&committed.join(TRASH))?;
        for name in disposal::names(&committed)? {
            let (id, target) = match name.as_str() {
                ROOT_DISK => (self.home.file_name().and_then(|vm| vm.to_str()), self.home.join(ROOT_DISK)),
                _ => (name.strip_suffix(".img"), disposal::volumes_dir(&self.root).join(&name)),
            };
            if let Some(disk) = id.and_then(|id| id.parse::<DiskId>().ok()) {
                disposal::replace_disk(&self.root, &committed.join(&name), &target, disk, trash)?;
            }
        }
        remove_scratch(&committed)?;
        // A journal that came back after a power cut would replace the disks again.
        durable::sync_parent(&committed)
    }
}
