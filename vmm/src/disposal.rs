//! The only module that removes or replaces guest data: root disks, volumes and snapshots. `cargo xtask check-deps` keeps
//! other code from removing or renaming files.
//!
//! Each call needs a [`Disposal`], which only the cluster state gives, or proves that its file holds no data of a guest.
//! Files that the disposal does not cover stay where they are, or move to a directory of the trash that never expires.
//!
//! ```text
//! <root>/trash/<item>/<disk>.img                        a root disk or a volume
//! <root>/trash/<item>/snapshots/<snapshot>/<disk>.img
//! ```
//!
//! All calls can be repeated. A file that should move to the trash is never deleted for lack of space.

mod layout;
mod scratch;
mod space;

use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};

use holm_model::{DiskId, Disposal, SnapshotId, TrashId, VmId};

pub use self::layout::{
    ROOT_DISK, SNAPSHOTS, UNFINISHED, file_name, has_guest_data, item_dir, names, trash_dir, volume_path,
    volumes_dir,
};
pub use self::scratch::{remove_if_empty, remove_received, remove_scratch, remove_volume_link};
pub use self::space::{Need, give_way, keep_ballast, offer, offered_bytes, shares_file_system};
use crate::{durable, vm_group};

/// Removes the root disk and the snapshots in `home`, which is the directory of a VM or of its copy.
pub fn dispose_of_home(root: &Path, home: &Path, vm: VmId, disposal: &Disposal) -> io::Result<()> {
    for name in names(&home.join(SNAPSHOTS))? {
        let path = home.join(SNAPSHOTS).join(&name);
        match name.parse::<SnapshotId>() {
            Ok(id) if disposal.covers_snapshot(id) => {
                dispose(root, &path, &Path::new(SNAPSHOTS).join(name), disposal)?
            }
            Ok(id) if *disposal != Disposal::NOTHING => keep_apart(root, &path, id)?,
            Err(_) if name.ends_with(UNFINISHED) => remove(&path)?,
            Ok(_) | Err(_) => {}
        }
    }
    dispose_of_disk(root, &home.join(ROOT_DISK), vm.into(), disposal)
}

/// Removes the file of one disk, if `disposal` covers it.
pub fn dispose_of_disk(root: &Path, path: &Path, disk: DiskId, disposal: &Disposal) -> io::Result<()> {
    match disposal.covers_disk(disk) {
        true => dispose(root, path, Path::new(&file_name(disk)), disposal),
        false => Ok(()),
    }
}

/// Deletes the snapshot in the directory `path`. It loses its name first, so that it is complete or absent.
pub fn delete_snapshot(path: &Path, snapshot: SnapshotId, disposal: &Disposal) -> io::Result<()> {
    if !disposal.covers_snapshot(snapshot) {
        return Err(not_permitted(path));
    }
    let unfinished = layout::unfinished(path);
    remove(&unfinished)?;
    match std::fs::rename(path, &unfinished) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) if is_full(&error) => remove(path),
        renamed => renamed.and_then(|()| durable::sync_parent(path)).and_then(|()| remove(&unfinished)),
    }
}

/// Replaces the disk at `target` by the file `new`. With `trash`, that item keeps the former file.
pub(crate) fn replace_disk(
    root: &Path,
    new: &Path,
    target: &Path,
    disk: DiskId,
    trash: Option<TrashId>,
) -> io::Result<()> {
    if let Some(item) = trash.filter(|_| target.exists()) {
        leave_vm(target)?;
        let kept = item_dir(root, item).join(file_name(disk));
        let link = || create_parents(&kept).and_then(|()| std::fs::hard_link(target, &kept));
        match with_space(root, link) {
            // An earlier attempt has kept the former file, and `target` may already be a new one.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => durable::sync_parent(&kept)?,
            linked => linked.and_then(|()| durable::sync_parent(&kept))?,
        }
    }
    // An earlier release put an empty file into the journal to remove a root disk.
    match new.metadata()?.len() {
        0 if target.ends_with(ROOT_DISK) => remove(target),
        _ => std::fs::rename(new, target).and_then(|()| durable::sync_parent(target)),
    }
}

/// Removes the file of one of two copies, because its mirror has begun a new lineage of `disk`. A file that the copy has no
/// record of moves to the trash, where the node reports it.
pub(crate) fn remove_outdated_copy(
    root: &Path,
    path: &Path,
    disk: DiskId,
    is_recorded: bool,
) -> io::Result<()> {
    match path.metadata() {
        Ok(file) if !is_recorded && file.blocks() > 0 => {
            let hash = blake3::hash(format!("{disk} {} {}", file.ino(), file.mtime()).as_bytes());
            let id = TrashId(uuid::Uuid::from_bytes(std::array::from_fn(|index| hash.as_bytes()[index])));
            move_to(path, &item_dir(root, id).join(file_name(disk)))
        }
        _ => remove(path),
    }
}

/// Moves a file or a directory durably, if it exists. It never replaces another one.
pub fn move_to(from: &Path, to: &Path) -> io::Result<()> {
    if !from.try_exists()? {
        return Ok(());
    }
    if to.try_exists()? {
        return Err(io::Error::new(io::ErrorKind::AlreadyExists, format!("{} exists already", to.display())));
    }
    create_parents(to)?;
    std::fs::rename(from, to)?;
    durable::sync_parent(to)?;
    durable::sync_parent(from)
}

/// Moves the snapshots in the directory `from` to `to`. A snapshot never changes, so one that `to` has already is deleted.
pub(crate) fn merge_snapshots(from: &Path, to: &Path) -> io::Result<()> {
    if !to.try_exists()? {
        return move_to(from, to);
    }
    for name in names(from)?.iter().filter(|name| !to.join(name).exists()) {
        move_to(&from.join(name), &to.join(name))?;
    }
    remove(from)
}

/// Deletes the directory of an item whose record no longer keeps it.
pub fn delete_item(root: &Path, item: TrashId, disposal: &Disposal) -> io::Result<()> {
    let path = item_dir(root, item);
    if disposal.trash().is_some() {
        return Err(not_permitted(&path));
    }
    for name in names(&path.join(SNAPSHOTS))? {
        if let Some(id) = name.parse().ok().filter(|id| !disposal.covers_snapshot(*id)) {
            keep_apart(root, &path.join(SNAPSHOTS).join(name), id)?;
        }
    }
    remove(&path)
}

/// Moves the disks of a snapshot that has no record to a directory of their own, which the node reports as a lost item.
fn keep_apart(root: &Path, path: &Path, snapshot: SnapshotId) -> io::Result<()> {
    with_space(root, || merge_snapshots(path, &item_dir(root, TrashId(snapshot.0))))
}

/// Moves `path` to `name` in the item of `disposal`, or deletes it if there is no item.
fn dispose(root: &Path, path: &Path, name: &Path, disposal: &Disposal) -> io::Result<()> {
    let Some(item) = disposal.trash() else { return remove(path) };
    leave_vm(path)?;
    with_space(root, || move_to(path, &item_dir(root, item).join(name)))
}

/// The id of the VM's group is reused, and must not come with a file in the trash.
fn leave_vm(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), |home| vm_group::withdraw(path, home))
}

/// Repeats `change` if it fails for lack of space, after it has freed the ballast.
fn with_space(root: &Path, change: impl Fn() -> io::Result<()>) -> io::Result<()> {
    match change() {
        Err(error) if is_full(&error) => {
            space::drop_ballast(root);
            change()
        }
        result => result,
    }
}

/// Creates the directories above `path` durably. The VMM's user may not enter them.
fn create_parents(path: &Path) -> io::Result<()> {
    let missing: Vec<PathBuf> =
        path.ancestors().skip(1).take_while(|dir| !dir.exists()).map(Path::to_owned).collect();
    for dir in missing.iter().rev() {
        match std::fs::DirBuilder::new().mode(0o700).create(dir) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            Ok(()) | Err(_) => durable::sync_parent(dir)?,
        }
    }
    Ok(())
}

/// Deletes a file or a directory durably, if it exists.
fn remove(path: &Path) -> io::Result<()> {
    if layout::unlink(path)? { durable::sync_parent(path) } else { Ok(()) }
}

fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

fn not_permitted(path: &Path) -> io::Error {
    let reason =
        format!("{} may hold the data of a guest, and no record permits its removal", path.display());
    io::Error::new(io::ErrorKind::PermissionDenied, reason)
}

#[cfg(test)]
pub(crate) mod tests;
