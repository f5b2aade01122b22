//! The space that images and root disks must leave free. They share a file system with the log of the
//! cluster: a full one ends the daemon, and an image goes to every node. So every write of a user's data is
//! checked here first, and refused while the log still has room.

use std::path::Path;

use crate::disposal::{self, Need};
use crate::host::{self, DiskSpace};

/// Bytes that are kept free, unless [`SHARE`] of the file system is less.
const FLOOR_BYTES: u64 = 10 << 30;
/// Of a small file system, one part in this many is kept free.
const SHARE: u64 = 10;
/// The free space that the trash leaves to the log of a node without guests.
const LOG_BYTES: u64 = 256 << 20;

/// There is less free space than is needed above the floor. In bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "no space left: {needed_bytes} bytes are needed and {free_bytes} are free, of which {floor_bytes} are \
     reserved for the cluster's log. To free space on this node, enlarge its disk, delete snapshots or images, or run \
     `holm trash empty` with the id of an item there, which `holm trash list --all-projects` shows"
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

/// Checks that `needed_bytes` more leave enough free space on the file system of `dir`. Only spare items of the trash give
/// way. If the free space cannot be read, the write goes ahead and fails by itself when the disk is full.
pub(crate) fn admit(dir: &Path, needed_bytes: u64) -> Result<(), Shortage> {
    loop {
        let Err(shortage) = host::disk_space(dir).map_or(Ok(()), |space| judge(space, needed_bytes)) else {
            return Ok(());
        };
        let lacking_bytes = needed_bytes.saturating_add(shortage.floor_bytes) - shortage.free_bytes;
        if !disposal::give_way(dir, lacking_bytes, Need::Request) {
            return Err(shortage);
        }
    }
}

/// Whether the file system of `dir` has free space above the floor.
pub fn has_space(dir: &Path) -> bool {
    admit(dir, 0).is_ok()
}

/// Who writes to a file system without being admitted.
#[derive(Clone, Copy, Debug)]
pub enum Writer {
    Guests,
    Log,
}

/// Deletes items of the trash below `root` while `writer` is about to run out of space. That is well below the floor, or a request
/// that fills the file system to the floor would cost the trash after all.
pub(crate) fn keep_writable(root: &Path, writer: Writer) {
    while let Ok(space) = host::disk_space(root) {
        let reserve_bytes = match writer {
            Writer::Guests => floor(space) / 2,
            Writer::Log => LOG_BYTES.min(floor(space) / 2),
        };
        let lacking_bytes = reserve_bytes.saturating_sub(space.free_bytes);
        if lacking_bytes == 0 || !disposal::give_way(root, lacking_bytes, Need::Emergency) {
            return;
        }
    }
}

/// Refuses `needed_bytes` more if the trash below `root` has items that stay, and they do not fit next to those. Deletes nothing.
pub(crate) fn check_beside_trash(root: &Path, needed_bytes: u64) -> Result<(), Shortage> {
    let Ok(space) = host::disk_space(root) else { return Ok(()) };
    let Err(shortage) = judge(space, needed_bytes) else { return Ok(()) };
    let [spare_bytes, all_bytes] =
        [Need::Request, Need::Emergency].map(|need| disposal::offered_bytes(root, need, None));
    let fits = judge(DiskSpace { free_bytes: space.free_bytes + spare_bytes, ..space }, needed_bytes).is_ok();
    if fits || all_bytes == spare_bytes { Ok(()) } else { Err(shortage) }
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
    use holm_model::trash::{Cause, Hold, Stage, TrashItem};

    use super::*;
    use crate::disposal::tests::{item, write};
    use crate::disposal::{give_way, item_dir, offer};

    #[test]
    fn request_takes_only_spare_items_and_an_emergency_the_oldest() {
        let root = tempfile::tempdir().unwrap();
        let lost = TrashItem { cause: Cause::Lost, ..item(0, Stage::Stored) };
        let held = TrashItem { hold: Some(Hold::Open(1)), ..item(2, Stage::Stored) };
        let stored = |number| item(number, Stage::Stored);
        let items = [stored(5), stored(3), stored(4), held, item(1, Stage::Restoring), lost];
        let left =
            || items.iter().filter(|item| item_dir(root.path(), item.id).exists()).map(|it| it.began.0);
        let left = || Vec::from_iter(left());
        items
            .iter()
            .for_each(|item| write(&item_dir(root.path(), item.id).join("disk"), &"x".repeat(100_000)));
        let need = |item: &TrashItem| if item.began.0 == 5 { Need::Request } else { Need::Emergency };
        offer(root.path(), items.iter().map(|item| (need(item), item)));

        assert!(check_beside_trash(root.path(), u64::MAX).is_err());
        assert!(!give_way(root.path(), 250_000, Need::Request), "the spare item is too small");
        assert!(give_way(root.path(), 1, Need::Request));
        assert!(!give_way(root.path(), 1, Need::Request));
        assert_eq!(left(), [3, 4, 2, 1, 0]);
        assert!(give_way(root.path(), 1, Need::Emergency));
        assert_eq!(left(), [4, 2, 1, 0], "the disks of a rollout go last");
        assert!(give_way(root.path(), 1 << 40, Need::Emergency));
        assert_eq!(left(), [1, 0]);
        assert!(check_beside_trash(root.path(), u64::MAX).is_ok(), "no offered item remains");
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
