//! The path of a Unix socket has at most 107 bytes, so tests cannot put sockets below a deep `TMPDIR`.

use std::path::PathBuf;

/// Leaves space for the directories of a test, a node and a VM.
const MAX_BYTES: usize = 24;

/// The temporary directory, or `/tmp` if its path is too long for the sockets of a test.
pub fn short_temp_dir() -> PathBuf {
    let dir = std::env::temp_dir().canonicalize().ok();
    dir.filter(|dir| dir.as_os_str().len() <= MAX_BYTES).unwrap_or_else(|| "/tmp".into())
}
