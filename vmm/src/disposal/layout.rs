//! The paths that hold guest data.

use std::io;
use std::path::{Path, PathBuf};

use holm_model::{DiskId, TrashId};

/// The names of the root disk and of the snapshots in the directory of a VM or of its copy.
pub const ROOT_DISK: &str = "root.img";
pub const SNAPSHOTS: &str = "snapshots";
/// The ending of a snapshot's directory while it is being filled or deleted.
pub const UNFINISHED: &str = ".tmp";
const VOLUMES: &str = "volumes";
const TRASH: &str = "trash";

/// The name of a local volume in the directory of volumes, and of any disk in a snapshot, a journal or the trash.
pub fn file_name(disk: DiskId) -> String {
    format!("{disk}.img")
}

/// The directory of local volumes, which is next to the directories of VMs in `root`.
pub fn volumes_dir(root: &Path) -> PathBuf {
    root.join(VOLUMES)
}

pub fn volume_path(root: &Path, disk: DiskId) -> PathBuf {
    volumes_dir(root).join(file_name(disk))
}

pub fn trash_dir(root: &Path) -> PathBuf {
    root.join(TRASH)
}

pub fn item_dir(root: &Path, item: TrashId) -> PathBuf {
    trash_dir(root).join(item.to_string())
}

pub(super) fn unfinished(snapshot: &Path) -> PathBuf {
    let mut name = snapshot.as_os_str().to_owned();
    name.push(UNFINISHED);
    name.into()
}

/// Whether `home`, the directory of a VM or of its copy, has a root disk, a snapshot or a decided replacement. True in doubt.
pub fn has_guest_data(home: &Path) -> bool {
    let is_complete = |name: &String| !name.ends_with(UNFINISHED);
    [ROOT_DISK, "committed"].iter().any(|name| home.join(name).try_exists().unwrap_or(true))
        || names(&home.join(SNAPSHOTS)).map_or(true, |names| names.iter().any(is_complete))
}

/// Whether removing `path` would remove a root disk, a volume, a snapshot or a part of the trash.
pub(super) fn is_guest_data(path: &Path) -> bool {
    let name = |up: usize| {
        path.ancestors().nth(up).and_then(Path::file_name).and_then(|it| it.to_str()).unwrap_or("")
    };
    let is_id = |name: &str| name.parse::<uuid::Uuid>().is_ok();
    let is_disk = name(0).strip_suffix(".img").is_some_and(is_id);
    match (name(2), name(1), name(0)) {
        (_, _, VOLUMES | TRASH | "copies") | (_, TRASH, _) => true,
        (_, home, ROOT_DISK) => is_id(home),
        (_, _, SNAPSHOTS) => names(path).map_or(true, |names| names.iter().any(|name| is_id(name))),
        (_, SNAPSHOTS, snapshot) => is_id(snapshot),
        (_, parent, _) if is_disk => parent == VOLUMES || is_id(parent),
        // The device node of a replicated disk is also named after an id.
        _ if path.metadata().is_ok_and(|it| !it.is_dir()) => false,
        (_, _, home) => is_id(home) && has_guest_data(path),
    }
}

/// The names in `dir`, or none if it does not exist.
pub fn names(dir: &Path) -> io::Result<Vec<String>> {
    match std::fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        entries => entries?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect(),
    }
}

/// Deletes a file, or a directory with its content. Returns whether it existed.
pub(super) fn unlink(path: &Path) -> io::Result<bool> {
    let remove = |file: std::fs::Metadata| match file.is_dir() {
        true => std::fs::remove_dir_all(path),
        false => std::fs::remove_file(path),
    };
    match path.symlink_metadata().and_then(remove) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        removed => removed.map(|()| true),
    }
}
