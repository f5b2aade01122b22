//! The space that images and root disks must leave free. They share a file system with the log of the
//! cluster: a full one ends the daemon, and an image goes to every node. So every write of a user's data is
//! checked here first, and refused while the log still has room.

use std::path::Path;

use crate::disposal;
use crate::host::{self, DiskSpace};

/// Bytes that are kept free, unless [`SHARE`] of the file system is less.
const FLOOR_BYTES: u64 = 10 << 30;
/// Of a small file system, one part in this many is kept free.
const SHARE: u64 = 10;

/// There is less free space than is needed above the floor. In bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "no space left: {needed_bytes} bytes are needed and {free_bytes} are free, of which {floor_bytes} are \
     reserved for the cluster's log. Delete VMs or images on this node, or enlarge its disk"
)]
pub struct Shortage {
    pub needed_bytes: u64,
    pub free_bytes: u64,
    pub floor_bytes: u64,
}

impl Shortage {
    /// The file system of `dir` turned out to be full.
    pub(crate) fn found(dir: &Path) -> Self {
        let space = host::disk_space(dir).unwrap_or(DiskSpace { total_bytes: 0, free_bytes: 0 });
        Self { needed_bytes: 0, free_bytes: space.free_bytes, floor_bytes: floor(space) }
    }
}

/// Checks that `needed_bytes` more leave enough free space on the file system of `dir`. The trash gives way first. If the
/// free space cannot be read, the write goes ahead and fails by itself when the disk is full.
pub(crate) fn admit(dir: &Path, needed_bytes: u64) -> Result<(), Shortage> {
    loop {
        let Err(shortage) = host::disk_space(dir).map_or(Ok(()), |space| judge(space, needed_bytes)) else {
            return Ok(());
        };
        let lacking_bytes = needed_bytes.saturating_add(shortage.floor_bytes) - shortage.free_bytes;
        if !disposal::give_way(dir, lacking_bytes, needed_bytes == 0) {
            return Err(shortage);
        }
    }
}

/// Whether the file system of `dir` has free space above the floor.
pub fn has_space(dir: &Path) -> bool {
    admit(dir, 0).is_ok()
}

/// Whether the trash below `root` has items, and `needed_bytes` more do not fit next to them. Deletes nothing.
pub(crate) fn endangers_trash(root: &Path, needed_bytes: u64) -> bool {
    !host::disk_space(root).is_ok_and(|space| judge(space, needed_bytes).is_ok())
        && disposal::offered_bytes(root, None) > 0
}

fn judge(space: DiskSpace, needed_bytes: u64) -> Result<(), Shortage> {
    let (free_bytes, floor_bytes) = (space.free_bytes, floor(space));
    match free_bytes.checked_sub(needed_bytes) {
        Some(rest) if rest >= floor_bytes => Ok(()),
        _ => Err(Shortage { needed_bytes, free_bytes, floor_bytes }),
    }
}

pub(crate) fn floor(space: DiskSpace) -> u64 {
    FLOOR_BYTES.min(space.total_bytes / SHARE)
}

#[cfg(test)]
mod tests {
    use holm_model::trash::{Cause, Stage, TrashItem};

    use super::*;
    use crate::disposal::tests::{item, write};
    use crate::disposal::{give_way, item_dir, offer};

    #[test]
    fn the_oldest_stored_items_give_way_first() {
        let root = tempfile::tempdir().unwrap();
        let lost = TrashItem { cause: Cause::Lost, ..item(0, Stage::Stored) };
        let items = [item(3, Stage::Stored), item(2, Stage::Stored), item(1, Stage::Restoring), lost];
        let left = || items.each_ref().map(|item| item_dir(root.path(), item.id).exists());
        items
            .iter()
            .for_each(|item| write(&item_dir(root.path(), item.id).join("disk"), &"x".repeat(100_000)));
        offer(root.path(), items.iter());

        assert!(endangers_trash(root.path(), u64::MAX));
        assert!(!endangers_trash(root.path(), 0));
        assert!(!give_way(root.path(), 1 << 40, false), "deleting everything would not help");
        assert!(give_way(root.path(), 1, false));
        assert_eq!(left(), [true, false, true, true]);
        assert!(give_way(root.path(), 1 << 40, true));
        assert!(!endangers_trash(root.path(), u64::MAX), "no offered item remains");
        assert_eq!(left(), [false, false, true, true]);

        let held = TrashItem { hold: Some(holm_model::trash::Hold::Open(1)), ..items[1].clone() };
        items[..2].iter().for_each(|item| write(&item_dir(root.path(), item.id).join("disk"), "x"));
        offer(root.path(), [&items[0], &held].into_iter());
        assert!(give_way(root.path(), 1, false));
        assert_eq!(left(), [false, true, true, true], "the disks of a rollout go last");
    }

    #[test]
    fn the_floor_is_ten_gib_or_a_tenth_of_a_small_file_system() {
        let gib = |n: u64| n << 30;
        let space = |total_bytes, free_bytes| DiskSpace { total_bytes, free_bytes };
        for (space, needed_bytes, floor_bytes, fits) in [
            (space(gib(200), gib(100)), gib(90), gib(10), true),
            (space(gib(200), gib(100)), gib(90) + 1, gib(10), false),
            (space(gib(200), gib(100)), gib(500), gib(10), false),
            (space(gib(200), gib(9)), 0, gib(10), false),
            (space(1000, 500), 400, 100, true),
            (space(1000, 500), 401, 100, false),
        ] {
            let refused = Shortage { needed_bytes, free_bytes: space.free_bytes, floor_bytes };
            let expected = if fits { Ok(()) } else { Err(refused) };
            assert_eq!(judge(space, needed_bytes), expected);
        }
    }
}
