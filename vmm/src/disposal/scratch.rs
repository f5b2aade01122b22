//! Removes the files that need no record, because they are not the only copy of any data of a guest.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use super::layout::{is_guest_data, unlink, volumes_dir};

/// Removes a file or a directory if it exists, and returns whether it did. The removal is not synced.
///
/// # Errors
/// The path is a disk or a snapshot, or contains one.
pub fn remove_scratch(path: &Path) -> io::Result<bool> {
    if path.exists() && is_guest_data(path) { Err(super::not_permitted(path)) } else { unlink(path) }
}

/// Removes a file that a migration has created on this node before its hand-over. The source still has the data.
pub fn remove_received(path: &Path) -> io::Result<()> {
    super::remove(path)
}

/// Removes a directory that has no entries.
pub fn remove_if_empty(dir: &Path) -> io::Result<()> {
    match std::fs::remove_dir(dir) {
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::DirectoryNotEmpty) => {
            Ok(())
        }
        removed => removed,
    }
}

/// Removes the link through which a VMM opened a volume. If the volume has lost its own name meanwhile, the link becomes
/// the volume again.
pub fn remove_volume_link(root: &Path, link: &Path) -> io::Result<()> {
    let volume = volumes_dir(root).join(link.file_name().unwrap_or_default());
    if link.metadata().is_ok_and(|file| file.nlink() == 1) && !volume.try_exists()? {
        return super::move_to(link, &volume);
    }
    unlink(link).map(drop)
}
