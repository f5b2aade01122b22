//! Local copies of a repository's metadata, still encrypted. Readers verify them, so a failure here only costs a download.
//!
//! A full folder accepts no new files. Each backup reads all index files in the same order, so replacing the oldest one
//! would remove every file just before it is needed. Files leave when they are obsolete or unused, or when space is short.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use nix::sys::statvfs::statvfs;

use crate::id::Id;

/// The folder of tree blobs.
pub const TREES: &str = "trees";
/// The size of each folder, 1 GiB in total. They give way in this order.
const LIMITS: [(&str, u64); 3] = [(TREES, 192 << 20), ("index", 768 << 20), ("snapshots", 64 << 20)];
/// The cache leaves this much free, or a tenth of the file system if that is less.
const RESERVE_BYTES: u64 = 4 << 30;
const UNUSED_MAX: Duration = Duration::from_secs(30 * 24 * 3600);
const RECOUNT_AFTER: Duration = Duration::from_secs(60);
const BLOCK_BYTES: u64 = 4096;

/// For each folder, when it was counted and how many more bytes it may take. All users of a repository share this.
type Allowances = BTreeMap<PathBuf, (Instant, u64)>;

#[derive(Clone, Default)]
pub struct Cache(pub Option<PathBuf>);

impl Cache {
    pub fn get(&self, folder: &str, id: Id) -> Option<Vec<u8>> {
        let path = self.0.as_ref()?.join(folder).join(id.to_string());
        let _ = File::open(&path).ok()?.set_modified(SystemTime::now());
        fs::read(path).ok()
    }

    pub fn put(&self, folder: &str, id: Id, bytes: &[u8]) {
        if let Some((root, (_, limit_bytes))) =
            self.0.as_ref().zip(LIMITS.iter().find(|(name, _)| *name == folder))
        {
            put_within(&root.join(folder), *limit_bytes, id, bytes);
        }
    }

    pub fn retain(&self, folder: &str, is_needed: impl Fn(Id) -> bool) {
        let Some(folder) = self.0.as_ref().map(|root| root.join(folder)) else { return };
        for entry in fs::read_dir(&folder).into_iter().flatten().flatten() {
            if !entry.file_name().to_string_lossy().parse().is_ok_and(&is_needed) {
                let _ = fs::remove_file(entry.path());
                allowances().remove(&folder);
            }
        }
    }
}

/// Shrinks the cache of one repository to its limits. It reads the directory at most once per minute.
pub fn trim_cache(dir: &Path) {
    for (folder, limit_bytes) in LIMITS {
        reserve(&dir.join(folder), limit_bytes, 0);
    }
}

fn put_within(folder: &Path, limit_bytes: u64, id: Id, bytes: &[u8]) {
    let (path, size) = (folder.join(id.to_string()), (bytes.len() as u64).next_multiple_of(BLOCK_BYTES));
    let fits = fs::DirBuilder::new().recursive(true).mode(0o700).create(folder).is_ok()
        && spare_bytes(folder) >= size.cast_signed()
        && reserve(folder, limit_bytes, size);
    if fits && fs::write(&path, bytes).is_err() {
        let _ = fs::remove_file(path);
    }
}

fn allowances() -> MutexGuard<'static, Allowances> {
    static ALLOWANCES: Mutex<Allowances> = Mutex::new(BTreeMap::new());
    ALLOWANCES.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Counts `bytes` against the limit of a folder, if they fit.
fn reserve(folder: &Path, limit_bytes: u64, bytes: u64) -> bool {
    let mut allowances = allowances();
    allowances.retain(|_, (counted, _)| counted.elapsed() < RECOUNT_AFTER);
    let count = || (Instant::now(), limit_bytes - shrink(folder, limit_bytes, spare_bytes(folder)));
    let (_, left_bytes) = allowances.entry(folder.to_owned()).or_insert_with(count);
    left_bytes.checked_sub(bytes).map(|rest| *left_bytes = rest).is_some()
}

/// The free space beyond the reserve. It is negative if space is short, and 0 if it is unknown.
fn spare_bytes(folder: &Path) -> i64 {
    statvfs(folder).map_or(0, |disk| {
        let reserve = RESERVE_BYTES.min(disk.blocks().saturating_mul(disk.fragment_size()) / 10);
        let free = disk.blocks_available().saturating_mul(disk.fragment_size());
        (-reserve.cast_signed()).saturating_add_unsigned(free)
    })
}

/// Keeps the most recently used files that fit, and returns their size.
fn shrink(folder: &Path, limit_bytes: u64, spare_bytes: i64) -> u64 {
    let describe = |entry: fs::DirEntry| {
        let meta = entry.metadata().ok()?;
        Some((Reverse(meta.modified().ok()?), meta.len().next_multiple_of(BLOCK_BYTES), entry.path()))
    };
    let mut files: Vec<_> =
        fs::read_dir(folder).into_iter().flatten().flatten().filter_map(describe).collect();
    files.sort_unstable();
    let total_bytes: u64 = files.iter().map(|(_, bytes, _)| bytes).sum();
    let (limit_bytes, mut kept_bytes) = (limit_bytes.min(total_bytes.saturating_add_signed(spare_bytes)), 0);
    for (Reverse(used), bytes, path) in files {
        if kept_bytes + bytes <= limit_bytes && used.elapsed().unwrap_or_default() < UNUSED_MAX {
            kept_bytes += bytes;
        } else {
            let _ = fs::remove_file(path);
        }
    }
    kept_bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_cache_still_serves_cyclic_reads() {
        let dir = tempfile::tempdir().unwrap();
        let (cache, mut misses) = (Cache(Some(dir.path().to_owned())), [0; 3]);
        for round in &mut misses {
            for id in (0..5).map(|byte| Id([byte; 32])).filter(|id| cache.get("index", *id).is_none()) {
                put_within(&dir.path().join("index"), 3 * BLOCK_BYTES, id, b"index");
                *round += 1;
            }
        }
        assert_eq!(misses, [5, 2, 2]);
    }

    #[test]
    fn unused_files_leave_and_the_rest_shrinks_to_fit() {
        let dir = tempfile::tempdir().unwrap();
        let folder = dir.path().join("index");
        fs::create_dir(&folder).unwrap();
        let path = |days: u64| folder.join(days.to_string());
        for (days, mib) in [(1, 300), (2, 300), (3, 300), (31, 1)] {
            let file = File::create(path(days)).unwrap();
            file.set_len(mib << 20).unwrap();
            file.set_modified(SystemTime::now() - Duration::from_secs(days * 24 * 3600)).unwrap();
        }
        let kept = || [1, 2, 3, 31].map(|days| path(days).exists());
        trim_cache(dir.path());
        assert_eq!(kept(), [true, true, false, false]);
        shrink(&folder, u64::MAX, -1);
        assert_eq!(kept(), [true, false, false, false]);
    }
}
