//! A fault for tests that need a disk which exists, but cannot be copied.

use std::path::Path;

/// Replaces `disk` by a link to a directory. That happens in one step, because a node would otherwise report the disk as missing.
///
/// # Panics
/// If the folder of `disk` cannot be changed.
pub fn make_unreadable(disk: &Path) {
    let link = disk.with_extension("link");
    std::os::unix::fs::symlink(".", &link).expect("the folder of the disk exists");
    std::fs::rename(link, disk).expect("a link can replace a file");
}
