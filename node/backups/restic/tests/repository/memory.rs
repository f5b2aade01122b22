//! The memory of a prune and a restore, with an index that is too long to stay in memory.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::io::Write;

use holm_restic::{Id, Reader, Snapshot, Writer};

use crate::site::{DISK, Site};

const CHUNKS: u64 = 150_000;

thread_local! {
    /// The bytes that this thread holds, and their peak.
    static HELD: Cell<(isize, isize)> = const { Cell::new((0, 0)) };
}

struct Counting;

#[global_allocator]
static ALLOCATOR: Counting = Counting;

fn count(bytes: isize) {
    let (now, peak) = HELD.get();
    HELD.set((now + bytes, peak.max(now + bytes)));
}

// SAFETY: each call goes to the system's allocator unchanged.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size().cast_signed());
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        count(-layout.size().cast_signed());
        unsafe { System.dealloc(block, layout) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        count(bytes.cast_signed() - layout.size().cast_signed());
        unsafe { System.realloc(block, layout, bytes) }
    }
}

fn back_up(site: &Site, disk: &[u8]) -> Id {
    let (turn, mut file) = (site.turn(), tempfile::tempfile().unwrap());
    file.write_all(disk).unwrap();
    let mut writer = Writer::begin(&site.repository, &turn.records, &turn, None).unwrap();
    writer.add_file(DISK, &file, 8, None).unwrap();
    let (time, hostname) = ("2027-01-01T02:00:00Z".to_owned(), String::new());
    writer
        .finish(|tree, _| Snapshot { time, tree, paths: Vec::new(), hostname, tags: Vec::new(), holm: None })
        .unwrap()
}

#[test]
fn prune_and_restore_do_not_hold_the_index_in_memory() {
    let (site, disk) = (Site::new(), (1..=CHUNKS).flat_map(u64::to_le_bytes).collect::<Vec<u8>>());
    let id = back_up(&site, &disk);
    site.records.borrow_mut().backups.insert(id);
    HELD.set((0, 0));
    assert!(!site.turn().prune().unwrap().lacks_data);
    let mut file = Reader::new(&site.repository).unwrap().open(id, DISK).unwrap();
    let peak_mib = HELD.get().1 >> 20;
    assert!(peak_mib < 24, "{peak_mib} MiB");
    assert!(file.read_to_end().unwrap() == disk);
}
