//! Keeps a reflink of each disk as it was in its latest backup, on XFS and btrfs. The next backup compares the addresses of
//! its blocks, and reads only those that have changed. Losing a baseline only costs one complete read.

use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use holm_model::{DiskId, VmId};

use crate::storage::extents::{Map, are_comparable};
use crate::storage::files;
use crate::{durable, host};

const FOLDER: &str = "backup-baselines";
/// A baseline holds the blocks that the guest has overwritten since. It gives way well before the trash does.
const FREE_PERCENT_MIN: u64 = 15;

/// Backups to several repositories can run at once, and a note must stay with its own data.
static IN_USE: Mutex<()> = Mutex::new(());

pub struct Baselines {
    root: PathBuf,
}

/// The difference between a disk and its baseline.
pub struct Difference {
    /// The bytes that were given to [`Baselines::keep`].
    pub note: Vec<u8>,
    /// In order.
    pub changed: Vec<Range<u64>>,
}

impl Baselines {
    /// `vm_root` contains the directories of VMs.
    pub fn new(vm_root: &Path) -> Self {
        Self { root: vm_root.join(FOLDER) }
    }

    /// Compares a captured disk with its baseline. None if that is not possible.
    pub fn compare(&self, vm: VmId, disk: DiskId, captured: &File) -> Option<Difference> {
        let (_guard, (data, note)) = (lock(), self.paths(vm, disk));
        let (note, old) = (fs::read(note).ok()?, File::open(data).ok()?);
        let (old_meta, new_meta) = (old.metadata().ok()?, captured.metadata().ok()?);
        if !is_reflink(captured) || old_meta.dev() != new_meta.dev() {
            return None;
        }
        let (before, after) = (Map::of(&old, old_meta.len()).ok()?, Map::of(captured, new_meta.len()).ok()?);
        if before.is_compressed || after.is_compressed {
            return None;
        }
        let changes = after.changes_since(&before, new_meta.len());
        let mut changed = [changes.written, changes.erased].concat();
        changed.sort_by_key(|range| range.start);
        Some(Difference { note, changed })
    }

    /// Makes a captured disk the baseline, if its file system allows that.
    pub fn keep(&self, vm: VmId, disk: DiskId, captured: &File, note: &[u8]) -> io::Result<()> {
        let (_guard, (data_path, note_path)) = (lock(), self.paths(vm, disk));
        if !is_reflink(captured) {
            return Ok(());
        }
        files::create_dir(&self.root, 0o700)?;
        files::create_dir(&self.root.join(vm.to_string()), 0o700)?;
        // After a power cut at any point, a note is beside its own data or absent.
        for path in [&note_path, &data_path] {
            match fs::remove_file(path) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                removed => removed.and_then(|()| durable::sync_parent(path))?,
            }
        }
        if self.is_short_of_space() {
            return Ok(());
        }
        files::link(captured, &data_path)?;
        durable::sync_parent(&data_path)?;
        fs::write(note_path, note)
    }

    /// Removes the baselines that are no longer wanted, and all of them when space is short.
    pub fn sweep(&self, is_wanted: impl Fn(VmId, DiskId) -> bool) {
        let (_guard, is_short) = (lock(), self.is_short_of_space());
        for vm in files::list_ids::<VmId>(&self.root, "").unwrap_or_default() {
            let dir = self.root.join(vm.to_string());
            for disk in files::list_ids::<DiskId>(&dir, ".raw").unwrap_or_default() {
                if is_short || !is_wanted(vm, disk) {
                    let (data, note) = self.paths(vm, disk);
                    let _ = fs::remove_file(note);
                    let _ = fs::remove_file(data);
                    let _ = fs::remove_dir(&dir);
                }
            }
        }
    }

    fn paths(&self, vm: VmId, disk: DiskId) -> (PathBuf, PathBuf) {
        let dir = self.root.join(vm.to_string());
        (dir.join(format!("{disk}.raw")), dir.join(format!("{disk}.chunks")))
    }

    fn is_short_of_space(&self) -> bool {
        host::disk_space(&self.root)
            .is_ok_and(|space| space.free_bytes < space.total_bytes / 100 * FREE_PERCENT_MIN)
    }
}

fn lock() -> MutexGuard<'static, ()> {
    IN_USE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A file with a name is the disk itself, which the guest will change.
fn is_reflink(captured: &File) -> bool {
    are_comparable(captured) && captured.metadata().is_ok_and(|meta| meta.nlink() == 0)
}
