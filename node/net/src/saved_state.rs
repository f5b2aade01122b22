//! The daemon's memory of the networks it made, in its run directory: like the networks, it ends with the boot of the
//! host. After a restart the replica may be older than the state of the networks; then the memory counts.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use nix::fcntl::{AT_FDCWD, RenameFlags, renameat2};
use serde::{Deserialize, Serialize};

use crate::desired::DesiredState;

/// The latest state of the cluster that was applied to this host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedState {
    /// Id of the cluster: revisions of another cluster do not matter.
    #[serde(default)]
    pub cluster: String,
    /// Revision of the cluster's state.
    pub revision: u64,
    pub wanted: DesiredState,
    /// Interfaces that did not route before Holm needed them to.
    #[serde(default)]
    pub routing_for_us: BTreeSet<String>,
}

const FILE: &str = "networks.json";

impl SavedState {
    /// Reads the memory for this cluster; empty after a boot, or if the file cannot be read.
    pub fn read(run_dir: &Path, cluster: &str) -> Self {
        let nothing = Self { cluster: cluster.to_owned(), ..Self::default() };
        Self::last(run_dir).filter(|last| last.cluster == cluster).unwrap_or(nothing)
    }

    fn last(run_dir: &Path) -> Option<Self> {
        let path = run_dir.join(FILE);
        let bytes = match std::fs::read(&path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return None,
            Err(error) => {
                tracing::warn!(path = %path.display(), %error, "cannot read the saved list of this node's networks");
                return None;
            }
        };
        let memory = serde_json::from_slice(&bytes);
        memory
            .inspect_err(|error| {
                tracing::warn!(path = %path.display(), %error, "cannot parse the saved list of this node's networks");
            })
            .ok()
    }

    /// Replaces the file as a whole.
    ///
    /// # Errors
    /// When the file cannot be written to the run directory.
    pub fn write(&self, run_dir: &Path) -> io::Result<()> {
        let (path, new) = (run_dir.join(FILE), run_dir.join("networks.json.new"));
        let mut file = File::options().write(true).create(true).truncate(true).mode(0o600).open(&new)?;
        file.write_all(&serde_json::to_vec(self)?)?;
        // A rename over a file makes ext4 write to the disk, where a starting VM would wait behind the copy of its image.
        match renameat2(AT_FDCWD, &new, AT_FDCWD, &path, RenameFlags::RENAME_EXCHANGE) {
            Ok(()) => std::fs::remove_file(new),
            Err(_) => std::fs::rename(new, path),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_broken_or_foreign_memory_is_read_as_empty() {
        let dir = tempfile::tempdir().unwrap();
        let nothing = SavedState { cluster: "one".into(), ..SavedState::default() };
        assert_eq!(SavedState::read(dir.path(), "one"), nothing);
        let memory =
            SavedState { revision: 7, routing_for_us: ["eth0".to_owned()].into(), ..nothing.clone() };
        nothing.write(dir.path()).unwrap();
        memory.write(dir.path()).unwrap();
        assert_eq!(SavedState::read(dir.path(), "one"), memory);
        assert_eq!(SavedState::read(dir.path(), "other").revision, 0);
        std::fs::write(dir.path().join(FILE), "{").unwrap();
        assert_eq!(SavedState::read(dir.path(), "one"), nothing);
    }
}
