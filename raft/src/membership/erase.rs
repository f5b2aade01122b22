//! Takes a node out of its data directory, so that the host can join a cluster anew.

use std::io;
use std::path::Path;

use crate::data_dir::Error;
use crate::generation::{plan, rivals, superseded};
use crate::host::{files, reserve};
use crate::identity::{self, FILE};
use crate::membership::{address_overrides, credentials, join, other_host};
use crate::{snapshot, store};

/// Files of a node beside its log and its snapshot.
const FILES: [&str; 12] = [
    credentials::NEWER_KEYS_FILE,
    credentials::KEY_FILE,
    credentials::MEMBERS_FILE,
    join::REQUEST_FILE,
    other_host::FILE,
    superseded::FILE,
    plan::FILE,
    rivals::FILE,
    rivals::KNOWN_FILE,
    address_overrides::FILE,
    store::PROBE_FILE,
    reserve::FILE,
];
/// Directories beside the log: the snapshot, the reserve, and what a recovery of the cluster makes and keeps.
const DIRS: [&str; 4] = [snapshot::DIR, reserve::INODES_DIR, plan::NEXT, plan::BEFORE];

/// Removes log, snapshot, key and identity of the node in `data_dir`; other files stay. The identity goes last, so that an
/// interrupted removal can be repeated. `first` runs before, while no other process can use the node.
///
/// # Errors
/// If a process uses the node, `first` fails, or a file cannot be removed.
pub fn erase_node(data_dir: &Path, first: impl FnOnce() -> io::Result<()>) -> Result<(), Error> {
    store::erase(data_dir, first)?;
    for name in DIRS {
        let path = data_dir.join(name);
        match files::remove_dir_all(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(identity::Error::Write(path, error).into());
            }
            _ => {}
        }
    }
    for name in FILES.into_iter().chain([FILE]) {
        let path = data_dir.join(name);
        match files::remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(identity::Error::Write(path, error).into());
            }
            _ => {}
        }
    }
    Ok(())
}
