//! A file that only reserves disk space. When the disk is full it is deleted, so that the node can be started again,
//! finish its log and purge it; it is created again when there is plenty of space.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::path::Path;

use nix::fcntl::{FallocateFlags, fallocate};
use nix::sys::statvfs::statvfs;

use crate::simulated;

pub(crate) const FILE: &str = "reserve";
const BYTES: u64 = 32 << 20;
/// Free space below this, in bytes, counts as a full disk.
const SCARCE: u64 = BYTES / 4;
/// With less free space than this, in bytes, the reserve would do more harm than good.
const PLENTY: u64 = 2 * BYTES;

/// Creates or deletes the reserve, depending on free space. Errors are ignored: the caller has more urgent things to
/// do.
pub(crate) fn adjust(data_dir: &Path) {
    if simulated::is_on() {
        return;
    }
    let path = data_dir.join(FILE);
    let adjusted = room(data_dir).and_then(|room| match path.exists() {
        true if room < SCARCE => fs::remove_file(&path).inspect(|()| warn(data_dir)),
        false if room >= PLENTY => take(&path),
        _ => Ok(()),
    });
    if let Err(error) = adjusted {
        tracing::warn!(%error, path = %path.display(), "cannot reserve emergency disk space for the log");
    }
}

fn warn(data_dir: &Path) {
    tracing::error!(
        data_dir = %data_dir.display(),
        "the disk is full. Holm released its reserve of {} MiB for the log. Free some disk space",
        BYTES >> 20
    );
}

fn room(data_dir: &Path) -> io::Result<u64> {
    let disk = statvfs(data_dir)?;
    Ok(disk.blocks_available() * disk.fragment_size())
}

fn take(path: &Path) -> io::Result<()> {
    let file: File = OpenOptions::new().create_new(true).write(true).open(path)?;
    let bytes = i64::try_from(BYTES).expect("a few megabytes");
    let taken = fallocate(&file, FallocateFlags::empty(), 0, bytes);
    if taken.is_err() {
        fs::remove_file(path)?;
    }
    Ok(taken?)
}
