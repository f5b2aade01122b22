//! Lets the trash give way before a write fails for lack of space.

use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use holm_model::TrashId;
use holm_model::trash::TrashItem;
use parking_lot::Mutex;

use super::layout::{item_dir, names, unlink};

/// The items that may give way below each directory of VMs, in their order. Images share the file system with these
/// directories and know nothing about them, so the list belongs to the process.
static OFFERED: Mutex<BTreeMap<PathBuf, Vec<TrashId>>> = Mutex::new(BTreeMap::new());

/// Replaces the list of the items below `root` that may give way, by those of `items` whose record permits that.
pub fn offer<'a>(root: &Path, items: impl Iterator<Item = &'a TrashItem>) {
    let mut items: Vec<_> =
        items.filter(|item| item.gives_way()).map(|item| (item.rank(), item.id)).collect();
    items.sort_unstable();
    OFFERED.lock().insert(root.to_owned(), items.into_iter().map(|(_, id)| id).collect());
}

/// Deletes the first items on the file system of `dir` until they amount to `bytes`, and returns whether it deleted any.
/// If all of them together are too small, it deletes them only with `takes_less`.
///
/// Files that share their blocks free less than their size, so the caller measures again.
pub fn give_way(dir: &Path, bytes: u64, takes_less: bool) -> bool {
    let device = |path: &Path| path.metadata().ok().map(|found| found.dev());
    let mut offered = OFFERED.lock();
    let Some((root, items)) =
        offered.iter_mut().find(|(root, items)| !items.is_empty() && device(root) == device(dir))
    else {
        return false;
    };
    let (mut count, mut freed_bytes) = (0, 0);
    while count < items.len() && freed_bytes < bytes {
        freed_bytes += occupied_bytes(&item_dir(root, items[count]));
        count += 1;
    }
    if freed_bytes < bytes && !takes_less {
        return false;
    }
    for item in items.drain(..count) {
        // The agent reports the item as gone. One that cannot be deleted is offered again.
        let _ = unlink(&item_dir(root, item));
    }
    // XFS and btrfs free the blocks of a deleted file in the background.
    let _ = File::open(root).and_then(|root| Ok(nix::unistd::syncfs(root)?));
    true
}

/// The most that the items below `root` can free, without the item `kept`.
pub fn offered_bytes(root: &Path, kept: Option<TrashId>) -> u64 {
    let items = OFFERED.lock().get(root).cloned().unwrap_or_default();
    items.into_iter().filter(|id| Some(*id) != kept).map(|id| occupied_bytes(&item_dir(root, id))).sum()
}

fn occupied_bytes(path: &Path) -> u64 {
    let Ok(found) = path.symlink_metadata() else { return 0 };
    let inside = if found.is_dir() { names(path).unwrap_or_default() } else { Vec::new() };
    found.blocks() * 512 + inside.iter().map(|name| occupied_bytes(&path.join(name))).sum::<u64>()
}
