//! A file that only reserves disk space. When the disk is full it is deleted, so that the node can be started again,
//! finish its log and purge it; it is created again when there is plenty of space. Empty files reserve inodes in the same way.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io;
use std::os::unix::fs::DirBuilderExt;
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
pub(crate) const INODES_DIR: &str = "reserve-inodes";
const INODES: u64 = 96;
/// A shortage releases only so many, because the program that has used up the others may take these too.
const INODES_NEEDED: u64 = 32;

/// Takes or releases the reserves, and returns whether any was released. Errors are only logged, because the caller has more
/// urgent work.
pub(crate) fn adjust(data_dir: &Path) -> bool {
    if simulated::is_on() {
        return false;
    }
    let has_freed_inodes = adjust_inodes(data_dir).unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot reserve emergency inodes for the log");
        false
    });
    let path = data_dir.join(FILE);
    let had_space = path.exists();
    let adjusted = room(data_dir).and_then(|room| match had_space {
        true if room < SCARCE => fs::remove_file(&path).inspect(|()| warn(data_dir)),
        false if room >= PLENTY => take(&path),
        _ => Ok(()),
    });
    if let Err(error) = adjusted {
        tracing::warn!(%error, path = %path.display(), "cannot reserve emergency disk space for the log");
    }
    has_freed_inodes || had_space && !path.exists()
}

fn adjust_inodes(data_dir: &Path) -> io::Result<bool> {
    let (disk, dir) = (statvfs(data_dir)?, data_dir.join(INODES_DIR));
    let (free, files) = (disk.files_available(), (0..INODES).map(|number| dir.join(number.to_string())));
    if free > 2 * INODES_NEEDED {
        let mut missing = files.filter(|file| !file.exists()).take((free - 2 * INODES_NEEDED) as usize);
        DirBuilder::new().recursive(true).mode(0o700).create(&dir)?;
        missing.try_for_each(|file| File::create(file).map(drop))?;
    }
    // A file system without a number of inodes makes them as needed.
    if free >= INODES_NEEDED || disk.files() == 0 || !dir.exists() {
        return Ok(false);
    }
    let released = Vec::from_iter(fs::read_dir(&dir)?.flatten().take((INODES_NEEDED - free) as usize));
    released.iter().try_for_each(|file| fs::remove_file(file.path()))?;
    tracing::error!(
        released = released.len(),
        "the disk has no free inodes, so Holm uses its reserve. Delete small files"
    );
    Ok(!released.is_empty())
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
