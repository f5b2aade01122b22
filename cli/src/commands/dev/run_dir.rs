//! The directory for a node's sockets. It is inside the node's directory if that path is short enough for a Unix socket.
//! Otherwise it is a private directory with a random name in the temporary directory.
//!
//! A reboot may empty the temporary directory, and another user can then take the recorded name. Such a directory is
//! neither used nor removed.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};

use nix::unistd::geteuid;

/// The path of a Unix socket has at most 107 bytes, and the console of a real guest has the longest one.
const MAX_BYTES: usize = 107 - "/00000000-0000-0000-0000-000000000000/console.sock".len();

/// Whether the sockets of real guests fit below `run_dir`.
pub fn is_short(run_dir: &Path) -> bool {
    run_dir.as_os_str().len() <= MAX_BYTES
}

/// Chooses a path for the node in `node_dir`, without creating it.
pub fn choose(node_dir: &Path) -> PathBuf {
    let inside = node_dir.join("run");
    if is_short(&inside) {
        return inside;
    }
    let name = format!("holm-{}", &uuid::Uuid::new_v4().simple().to_string()[..12]);
    let temporary = std::env::temp_dir();
    let is_usable = temporary.is_absolute() && temporary.is_dir() && is_short(&temporary.join(&name));
    if is_usable { temporary.join(name) } else { Path::new("/tmp").join(name) }
}

/// Creates `run_dir`, unless the node in `node_dir` already has it.
pub fn create(run_dir: &Path, node_dir: &Path) -> io::Result<()> {
    if is_own(run_dir, node_dir)? {
        return Ok(());
    }
    // This fails if the name is taken, even by a symbolic link.
    DirBuilder::new().mode(0o700).create(run_dir)
}

/// Whether `run_dir` exists and belongs to the node in `node_dir`.
pub fn is_own(run_dir: &Path, node_dir: &Path) -> io::Result<bool> {
    if run_dir.starts_with(node_dir) {
        return run_dir.try_exists();
    }
    // Root may work on the cluster of another user.
    let is_trusted =
        |uid: u32| uid == geteuid().as_raw() || fs::metadata(node_dir).is_ok_and(|node| node.uid() == uid);
    match fs::symlink_metadata(run_dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        found => found.map(|found| found.is_dir() && is_trusted(found.uid())),
    }
}
