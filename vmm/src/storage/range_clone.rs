//! Reflinks fragmented disks on XFS in short steps while their guest runs. One reflink would hold back the guest's writes for its
//! whole duration, which grows with the number of extents.
//!
//! ```text
//! clone each range ─► compare the extents ─► clone the changes ─► repeat ─► pause ─► compare ─► clone the last changes
//! ```
//!
//! The clone shares each block that it has with the disk, so a later write gives the disk's block another address. See
//! [`extents`](super::extents).

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::path::Path;
use std::time::{Duration, Instant};

use nix::sys::statfs::{XFS_SUPER_MAGIC, fstatfs};

use super::extents::Map;
use super::{Error, Progress, files};

/// Up to this number of extents in all disks, one reflink each is about as quick as a pause.
const QUICK_EXTENTS: u64 = 5_000;
/// The assumed times for one extent, in a reflink and in a comparison.
const CLONE_NS: u64 = 30_000;
const COMPARE_NS: u64 = 3_000;
/// The guest's writes wait for one step.
const STEP_EXTENTS: usize = 256;
/// After so much work, a short rest lets the waiting writes go first. A rest after each small step would be slower than a busy guest.
const WORK: Duration = Duration::from_millis(8);
const REST: Duration = Duration::from_millis(2);
/// With so few changes, another round would not shorten the pause.
const FEW_CHANGES: usize = 200;
const MAX_ROUNDS: u32 = 8;

/// `struct fsxattr`.
#[repr(C)]
#[derive(Default)]
struct Attributes {
    flags: u32,
    extent_size: u32,
    extents: u32,
    others: [u32; 4],
}

nix::ioctl_read!(get_attributes, b'X', 31, Attributes);

/// The number of extents of a file on XFS, which stores that number. None on other file systems.
pub fn count_extents(file: &File) -> Option<u64> {
    fstatfs(file).ok().filter(|found| found.filesystem_type() == XFS_SUPER_MAGIC)?;
    let mut attributes = Attributes::default();
    // SAFETY: the descriptor is open, and the kernel fills one `struct fsxattr`.
    unsafe { get_attributes(file.as_raw_fd(), &mut attributes) }.ok()?;
    Some(attributes.extents.into())
}

/// Whether disks with this many extents are cloned in ranges.
pub fn is_worthwhile(extents: u64) -> bool {
    extents > QUICK_EXTENTS
}

/// The expected time for which the guest or its writes wait.
pub fn expected_pause_ms(extents: u64) -> u64 {
    extents.saturating_mul(if is_worthwhile(extents) { COMPARE_NS } else { CLONE_NS }) / 1_000_000
}

/// The clones of all disks of a guest, as far as they are made.
pub struct RangeClone {
    disks: Vec<DiskClone>,
    /// The work of the first round, which is about that of whole reflinks.
    whole: Duration,
    /// The expected pause.
    estimate: Duration,
}

struct DiskClone {
    source: File,
    target: File,
    /// The extents of `target`.
    held: Map,
}

impl RangeClone {
    /// Clones `sources` into `dir` while the guest runs, until few changes remain or further rounds do not reduce them.
    pub fn prepare(sources: &[File], dir: &Path, progress: &Progress) -> Result<Self, Error> {
        let begin = |source: &File| {
            Ok(DiskClone { source: source.try_clone()?, target: files::nameless(dir)?, held: Map::default() })
        };
        let mut disks = sources.iter().map(begin).collect::<io::Result<Vec<_>>>()?;
        let total_bytes = sources.iter().map(files::allocated_bytes).sum::<io::Result<u64>>()?;
        progress.begin_pass(total_bytes);
        let (mut rested_at, mut rests) = (Instant::now(), Duration::ZERO);
        let (mut whole, mut estimate, mut changes_before) = (None, Duration::ZERO, usize::MAX);
        for _ in 0..MAX_ROUNDS {
            let (mut changes, mut work) = (0, Duration::ZERO);
            for disk in &mut disks {
                let begin = Instant::now();
                changes += disk.update(&mut |bytes| {
                    if rested_at.elapsed() >= WORK {
                        let rest = Instant::now();
                        std::thread::sleep(REST);
                        (rested_at, rests) = (Instant::now(), rests + rest.elapsed());
                    }
                    progress.advance(bytes)
                })?;
                work += begin.elapsed().saturating_sub(std::mem::take(&mut rests));
                // The guest can have written between its map and a step, so only the clone's own map is exact.
                disk.held = Map::of(&disk.target, disk.target.metadata()?.len())?;
            }
            whole.get_or_insert(work);
            // If the guest is quicker than the rounds, the next one has more changes again.
            estimate = work.mul_f64((changes as f64 / changes_before as f64).max(1.0));
            if changes <= FEW_CHANGES || changes >= changes_before / 4 * 3 {
                break;
            }
            changes_before = changes;
        }
        // The pause would otherwise have to write the cached data.
        sources.iter().try_for_each(File::sync_data)?;
        Ok(Self { disks, whole: whole.unwrap_or_default(), estimate })
    }

    /// Checks that the pause is expected to be shorter than `limit`, and than whole reflinks. Each step on a disk with two copies
    /// costs a flush, so it can be longer.
    pub fn check_pause(&self, limit: Duration) -> Result<(), Error> {
        let (estimate, limit) = (self.estimate, limit.min(self.whole));
        if estimate <= limit { Ok(()) } else { Err(Error::WouldTakeTooLong { estimate, limit }) }
    }

    /// Clones the last changes during a pause that started at `begin`. The clones stay open here after a failure, because their
    /// removal must not lengthen the pause.
    pub fn finish(&self, begin: Instant, limit: Duration) -> Result<Vec<File>, Error> {
        let mut check = |_| if begin.elapsed() < limit { Ok(()) } else { Err(Error::TooLong(limit)) };
        self.disks
            .iter()
            .map(|disk| disk.update(&mut check).and_then(|_| Ok(disk.target.try_clone()?)))
            .collect()
    }
}

impl DiskClone {
    /// Clones the ranges that differ, and returns the number of their extents. `after_step` gets the bytes of each step.
    fn update(&self, after_step: &mut dyn FnMut(u64) -> Result<(), Error>) -> Result<usize, Error> {
        let len = self.source.metadata()?.len();
        if self.target.metadata()?.len() != len {
            self.target.set_len(len)?;
        }
        let now = Map::of(&self.source, len)?;
        let changes = now.changes_since(&self.held, len);
        let mut changed = [changes.written, changes.erased].concat();
        changed.sort_by_key(|range| range.start);
        let mut extents = 0;
        for step in steps(&changed, &now, &self.held) {
            clone_range(&self.source, &self.target, &step.range)?;
            extents += step.extents;
            after_step(step.changed_bytes)?;
        }
        Ok(extents)
    }
}

#[derive(Debug, PartialEq, Eq)]
struct Step {
    range: Range<u64>,
    /// The extents of both files in the range.
    extents: usize,
    changed_bytes: u64,
}

/// Divides the `changed` ranges into steps with a limited number of extents. A step spans the holes between changes, but no
/// unchanged data.
fn steps(changed: &[Range<u64>], now: &Map, held: &Map) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    for range in changed {
        let mut start = range.start;
        while start < range.end {
            let end =
                now.end_after(start, STEP_EXTENTS).min(held.end_after(start, STEP_EXTENTS)).min(range.end);
            let extents = now.count(start..end).max(held.count(start..end));
            match steps.last_mut() {
                Some(last)
                    if last.extents + extents <= STEP_EXTENTS && now.count(last.range.end..start) == 0 =>
                {
                    last.range.end = end;
                    last.extents += extents;
                    last.changed_bytes += end - start;
                }
                _ => steps.push(Step { range: start..end, extents, changed_bytes: end - start }),
            }
            start = end;
        }
    }
    steps
}

/// Makes `target` share a range of `source`, including its holes.
fn clone_range(source: &File, target: &File, range: &Range<u64>) -> io::Result<()> {
    let request = libc::file_clone_range {
        src_fd: source.as_raw_fd().into(),
        src_offset: range.start,
        src_length: range.end - range.start,
        dest_offset: range.start,
    };
    // SAFETY: both descriptors are open, and the kernel only reads the request.
    match unsafe { libc::ioctl(target.as_raw_fd(), libc::FICLONERANGE, &raw const request) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

#[cfg(test)]
mod tests;
