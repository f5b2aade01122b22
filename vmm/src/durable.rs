//! Small files that must survive a power cut: written under a temporary name, fsynced, renamed, and the
//! directory fsynced. A reader sees the old content or the new, never a part.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// Version written into every file that [`write_json`] makes. Readers accept every version up to theirs.
pub const FORMAT: u32 = 1;

/// Whether a write waits for the disk.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Sync {
    /// The write waits: the content survives a power cut.
    Yes,
    /// The write does not wait: the content survives the death of this process only. A power cut can lose both the old and
    /// the new content, so read such a file with [`read_unsynced_json`].
    No,
}

/// Replaces the content of `path` by `record` as JSON.
pub fn write_json<T: Serialize>(path: &Path, record: &T, sync: Sync) -> io::Result<()> {
    let mut bytes = serde_json::to_vec_pretty(record).map_err(io::Error::other)?;
    bytes.push(b'\n');
    replace(path, &bytes, 0o600, sync)
}

/// As [`write_json`] with a sync, but on a full file system it overwrites the existing file. That needs no new block on ext4
/// and XFS. It is atomic for a record that fits into one sector.
pub fn write_json_even_if_full<T: Serialize>(path: &Path, record: &T) -> io::Result<()> {
    let full = match write_json(path, record, Sync::Yes) {
        Err(error) if matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) => {
            error
        }
        written => return written,
    };
    let Ok(mut file) = OpenOptions::new().write(true).open(path) else { return Err(full) };
    let mut bytes = serde_json::to_vec(record).map_err(io::Error::other)?;
    bytes.resize(bytes.len().max(file.metadata()?.len() as usize), b' ');
    file.write_all(&bytes)?;
    file.sync_data()
}

/// Replaces `path` by a file with these bytes and the permissions `mode`.
pub fn replace(path: &Path, bytes: &[u8], mode: u32, sync: Sync) -> io::Result<()> {
    let temporary = path.with_extension("tmp");
    let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(mode).open(&temporary)?;
    file.write_all(bytes)?;
    if sync == Sync::Yes {
        file.sync_all()?;
    }
    std::fs::rename(&temporary, path)?;
    if sync == Sync::Yes {
        sync_parent(path)?;
    }
    Ok(())
}

/// Reads what [`write_json`] wrote; `None` when there is no such file.
pub fn read_json<T: DeserializeOwned>(path: &Path) -> io::Result<Option<T>> {
    match std::fs::read(path) {
        Ok(bytes) => serde_json::from_slice(&bytes)
            .map(Some)
            .map_err(|e| io::Error::new(io::ErrorKind::InvalidData, e)),
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(e) => Err(e),
    }
}

/// Reads a file that may have been written with [`Sync::No`]. After a power cut, XFS leaves such a file empty or filled with
/// zeros, which counts as missing.
pub fn read_unsynced_json<T: DeserializeOwned>(path: &Path) -> io::Result<Option<T>> {
    match read_json(path) {
        Err(error) if error.kind() == io::ErrorKind::InvalidData && is_blank(path) => Ok(None),
        result => result,
    }
}

fn is_blank(path: &Path) -> bool {
    std::fs::read(path).is_ok_and(|bytes| bytes.iter().all(|byte| *byte == 0))
}

/// Makes entries of the directory that holds `path` durable.
pub fn sync_parent(path: &Path) -> io::Result<()> {
    match path.parent() {
        Some(parent) => File::open(parent)?.sync_all(),
        None => Ok(()),
    }
}
