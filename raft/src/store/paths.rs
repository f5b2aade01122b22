//! Where the log is in a data directory.

use std::io;
use std::path::{Path, PathBuf};

use holm_model::version::Feature;

use crate::host::files;

/// Directory of the log within the data directory.
pub(crate) const DIR: &str = "wal";
/// Directory of the first release's log.
pub(crate) const FIRST_DIR: &str = "log";

/// Whether the log of a node is in segments that `node.json` marks with cluster `version`.
pub(super) const fn is_in_segments(version: u32) -> bool {
    version >= Feature::LogSegments.version()
}

/// The directory of the segments in `data_dir`.
pub(crate) fn segments_dir(data_dir: &Path) -> PathBuf {
    data_dir.join(DIR)
}

/// Removes the log of the first release once it is taken over. Files that cannot be removed go at the next start.
pub(super) fn remove_first(data_dir: &Path) {
    if let Err(error) = remove(&data_dir.join(FIRST_DIR)) {
        tracing::info!(%error, "cannot remove the log in the old format yet");
    }
}

pub(super) fn remove(dir: &Path) -> io::Result<()> {
    if files::exists(dir)? { files::remove_dir_all(dir) } else { Ok(()) }
}
