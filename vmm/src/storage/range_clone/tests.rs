//! The division into steps, and clones of disks that are being written on a real XFS.

use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::sync::atomic::{AtomicBool, Ordering};

use holm_harness::disk::{Disk, FileSystem};
use nix::fcntl::{FallocateFlags, fallocate};

use super::*;

/// Extents of 10 bytes, each followed by a hole of `gap` bytes.
fn scattered(count: u64, gap: u64) -> (Vec<Range<u64>>, Map) {
    let ranges = Vec::from_iter((0..count).map(|at| at * (10 + gap)..at * (10 + gap) + 10));
    (ranges.clone(), Map::of_ranges(ranges))
}

fn ranges(steps: Vec<Step>) -> Vec<Range<u64>> {
    steps.into_iter().map(|step| step.range).collect()
}

#[test]
fn step_has_a_limited_number_of_extents_of_either_file() {
    let ((parts, apart), (_, adjacent), none) = (scattered(600, 10), scattered(600, 0), Map::default());
    assert_eq!(ranges(steps(&parts, &apart, &none)), [0..5_110, 5_120..10_230, 10_240..11_990]);
    let all = Vec::from_iter(std::iter::once(0..6_000));
    for (now, held) in [(&adjacent, &none), (&none, &adjacent)] {
        assert_eq!(ranges(steps(&all, now, held)), [0..2_560, 2_560..5_120, 5_120..6_000]);
    }
}

#[test]
fn step_leaves_out_unchanged_data() {
    let (_, map) = scattered(4, 10);
    assert_eq!(ranges(steps(&[0..10, 20..30, 60..70], &map, &map)), [0..30, 60..70]);
}

const BLOCK: u64 = 4096;
const BLOCKS: u64 = 3_000;

#[repr(align(4096))]
struct Aligned([u8; 3 * BLOCK as usize]);

/// Changes disks in all the ways in which a guest can.
struct Guest {
    disks: Vec<File>,
    random: u64,
}

impl Guest {
    fn below(&mut self, limit: u64) -> u64 {
        self.random =
            self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) % limit
    }

    fn act(&mut self) {
        let (disk, kind, byte) = (self.below(2) as usize, self.below(20), self.below(255) as u8 + 1);
        let len = self.disks[disk].metadata().unwrap().len();
        let (at, bytes) = (self.below(len / BLOCK - 3) * BLOCK, (self.below(3) + 1) * BLOCK);
        let disk = &self.disks[disk];
        let allocate = |mode, bytes: u64| {
            fallocate(disk, mode | FallocateFlags::FALLOC_FL_KEEP_SIZE, at as i64, bytes as i64).unwrap()
        };
        match kind {
            0..3 => allocate(FallocateFlags::FALLOC_FL_PUNCH_HOLE, bytes),
            3 => allocate(FallocateFlags::FALLOC_FL_ZERO_RANGE, bytes),
            4 | 5 => allocate(FallocateFlags::empty(), 4 * bytes),
            6 if len < 3 * BLOCKS * BLOCK => disk.set_len(len + 4 * bytes).unwrap(),
            _ => disk.write_all_at(&Aligned([byte; _]).0[..bytes as usize], at).unwrap(),
        }
    }
}

fn content(file: &File) -> Vec<u8> {
    let mut bytes = vec![0; file.metadata().unwrap().len() as usize];
    file.read_exact_at(&mut bytes, 0).unwrap();
    bytes
}

#[test]
fn clones_equal_their_disks_after_writes_discards_preallocation_and_growth() {
    if let Some(reason) = FileSystem::Xfs.missing() {
        return holm_testing::skip("reflinks in ranges", reason);
    }
    let dir = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap();
    let xfs =
        Disk::with(FileSystem::Xfs, 400 << 20, dir.path().join("disk"), dir.path().join("mounted")).unwrap();
    // The loop device of a VM with two copies writes directly and synchronously.
    for (seed, has_two_copies) in [(1, false), (2, true)] {
        let paths = ["root", "volume"].map(|name| xfs.mount_point().join(name));
        let sources = paths.each_ref().map(|path| {
            let file = File::options().read(true).write(true).create(true).truncate(true).open(path).unwrap();
            (0..BLOCKS).for_each(|block| file.write_all_at(&[7; BLOCK as usize], 2 * block * BLOCK).unwrap());
            file.set_len(2 * BLOCKS * BLOCK).unwrap();
            file.sync_all().unwrap();
            files::set_synchronous(&file, has_two_copies).unwrap();
            file
        });
        let flags = if has_two_copies { libc::O_DIRECT } else { 0 };
        let disks =
            paths.iter().map(|path| File::options().write(true).custom_flags(flags).open(path).unwrap());
        let (mut guest, is_prepared) =
            (Guest { disks: disks.collect(), random: seed }, AtomicBool::new(false));
        let clone = std::thread::scope(|scope| {
            scope.spawn(|| {
                // The limit keeps the file system from filling up on a slow machine.
                (0..5_000).take_while(|_| !is_prepared.load(Ordering::Relaxed)).for_each(|_| guest.act());
            });
            let clone = RangeClone::prepare(&sources, xfs.mount_point(), &Progress::default());
            is_prepared.store(true, Ordering::Relaxed);
            clone.unwrap()
        });
        (0..300).for_each(|_| guest.act());
        let copies = clone.finish(Instant::now(), Duration::MAX).unwrap();
        let expected = sources.each_ref().map(content);
        (0..300).for_each(|_| guest.act());
        for (copy, expected) in copies.iter().zip(&expected) {
            assert!(content(copy) == *expected, "seed {seed}");
        }
        assert!(matches!(clone.finish(Instant::now(), Duration::ZERO), Err(Error::TooLong(_))));
    }
}
