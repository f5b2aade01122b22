//! Decides which items of the trash give way when space is short, and keeps the space that a move to the trash needs.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use holm_model::TrashId;
use holm_model::trash::TrashItem;
use nix::fcntl::{FallocateFlags, fallocate};
use parking_lot::Mutex;

use super::layout::{item_dir, names, unlink};
use crate::host;

/// A file that is deleted if a full file system cannot create the directory of an item.
const BALLAST: &str = ".ballast";
const BALLAST_BYTES: u64 = 2 << 20;

/// What the space is needed for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Need {
    /// Only spare items give way, and only if they are enough.
    Request,
    /// Running guests or the log. Every offered item gives way.
    Emergency,
}

/// The items that may give way below each directory of VMs, in their order, each with the least need that it gives way to. Images
/// share the file system with these directories and know nothing about them, so the list belongs to the process.
static OFFERED: Mutex<BTreeMap<PathBuf, Vec<(Need, TrashId)>>> = Mutex::new(BTreeMap::new());

/// Replaces the list of the items below `root` that may give way, by those of `items` whose record permits that.
pub fn offer<'a>(root: &Path, items: impl Iterator<Item = (Need, &'a TrashItem)>) {
    let mut items: Vec<_> = items.filter(|(_, item)| item.gives_way()).collect();
    items.sort_unstable_by_key(|(need, item)| (*need, item.rank()));
    OFFERED.lock().insert(root.to_owned(), items.into_iter().map(|(need, item)| (need, item.id)).collect());
}

/// Deletes the first items on the file system of `dir` until they amount to `bytes`, and returns whether it deleted any.
///
/// Files that share their blocks free less than their size, so the caller measures again.
pub fn give_way(dir: &Path, bytes: u64, need: Need) -> bool {
    let mut offered = OFFERED.lock();
    let Some((root, items)) =
        offered.iter_mut().find(|(root, items)| !items.is_empty() && shares_file_system(root, dir))
    else {
        return false;
    };
    let (mut count, mut freed_bytes) = (0, 0);
    while freed_bytes < bytes && items.get(count).is_some_and(|(least, _)| *least <= need) {
        freed_bytes += occupied_bytes(&item_dir(root, items[count].1));
        count += 1;
    }
    if freed_bytes < bytes && need == Need::Request {
        return false;
    }
    for (_, item) in items.drain(..count) {
        // The agent reports the item as gone. One that cannot be deleted is offered again.
        let _ = unlink(&item_dir(root, item));
    }
    await_freed_blocks(root);
    true
}

/// The most that the items below `root` can free for `need`, without the item `kept`.
pub fn offered_bytes(root: &Path, need: Need, kept: Option<TrashId>) -> u64 {
    let items = OFFERED.lock().get(root).cloned().unwrap_or_default();
    let offered = items.into_iter().filter(|(least, id)| *least <= need && Some(*id) != kept);
    offered.map(|(_, id)| occupied_bytes(&item_dir(root, id))).sum()
}

pub fn shares_file_system(one: &Path, other: &Path) -> bool {
    let device = |path: &Path| path.metadata().ok().map(|found| found.dev());
    device(one) == device(other)
}

/// Creates the ballast, unless it exists or would take the last space.
pub fn keep_ballast(root: &Path) -> io::Result<()> {
    let path = root.join(BALLAST);
    if path.metadata().is_ok_and(|file| file.blocks() * 512 >= BALLAST_BYTES)
        || host::disk_space(root)?.free_bytes < 4 * BALLAST_BYTES
    {
        return Ok(());
    }
    let file = File::options().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    Ok(fallocate(file, FallocateFlags::empty(), 0, BALLAST_BYTES.cast_signed())?)
}

pub(super) fn drop_ballast(root: &Path) {
    let _ = unlink(&root.join(BALLAST));
    await_freed_blocks(root);
}

/// XFS and btrfs free the blocks of a deleted file in the background.
fn await_freed_blocks(root: &Path) {
    let _ = File::open(root).and_then(|root| Ok(nix::unistd::syncfs(root)?));
}

fn occupied_bytes(path: &Path) -> u64 {
    let Ok(found) = path.symlink_metadata() else { return 0 };
    let inside = if found.is_dir() { names(path).unwrap_or_default() } else { Vec::new() };
    found.blocks() * 512 + inside.iter().map(|name| occupied_bytes(&path.join(name))).sum::<u64>()
}
