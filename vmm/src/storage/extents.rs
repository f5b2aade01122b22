//! Finds changed blocks without reading them. While a reflink of a file exists, XFS and btrfs store every write to the
//! file at a new address, so a block with an unchanged address has unchanged content.
//!
//! The older file must stay open and unchanged until the comparison is done. Otherwise its addresses could be reused.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::fd::AsRawFd;

use nix::sys::statfs::fstatfs;

use super::files::COMPARABLE;

/// Writes cached data first. Without it, most recent writes are missed.
const FLAG_SYNC: u32 = 0x1;
const EXTENT_LAST: u32 = 0x1;
const EXTENT_ENCODED: u32 = 0x8;
/// Allocated space that reads as zeros.
const EXTENT_UNWRITTEN: u32 = 0x800;
const EXTENT_MERGED: u32 = 0x1000;
const EXTENT_SHARED: u32 = 0x2000;
const EXTENTS_PER_CALL: usize = 1024;

/// `struct fiemap` with its extents.
#[repr(C)]
struct Fiemap {
    start: u64,
    length: u64,
    flags: u32,
    mapped_extents: u32,
    extent_count: u32,
    reserved: u32,
    extents: [RawExtent; EXTENTS_PER_CALL],
}

/// `struct fiemap_extent`.
#[repr(C)]
#[derive(Clone, Copy, Default)]
struct RawExtent {
    logical: u64,
    physical: u64,
    length: u64,
    reserved64: [u64; 2],
    flags: u32,
    reserved: [u32; 3],
}

nix::ioctl_readwrite_bad!(fiemap, 0xc020_660b_u32, Fiemap);

#[derive(Debug)]
struct Extent {
    range: Range<u64>,
    /// The address on the device minus the offset in the file. Without it, the extent always counts as changed.
    shift: Option<u64>,
}

/// The extents with data of one file, in order.
#[derive(Debug, Default)]
pub struct Map {
    extents: Vec<Extent>,
    /// Whether btrfs has compressed any extent. Such extents have no address for each block, and the kernel reports an
    /// old and a new one as a single extent if their addresses happen to fit.
    pub is_compressed: bool,
}

/// The ranges in which a file differs from an older one.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Changes {
    pub written: Vec<Range<u64>>,
    pub erased: Vec<Range<u64>>,
}

/// Whether the file system of `file` is known to behave as this module requires.
pub fn are_comparable(file: &File) -> bool {
    fstatfs(file).is_ok_and(|found| COMPARABLE.contains(&found.filesystem_type()))
}

impl Map {
    /// Maps the first `len` bytes. The result is exact only if the file is not written meanwhile.
    pub fn of(file: &File, len: u64) -> io::Result<Self> {
        let (mut map, mut at) = (Self::default(), 0);
        while at < len {
            let mut request = Fiemap {
                start: at,
                length: len - at,
                flags: if at == 0 { FLAG_SYNC } else { 0 },
                mapped_extents: 0,
                extent_count: EXTENTS_PER_CALL as u32,
                reserved: 0,
                extents: [RawExtent::default(); EXTENTS_PER_CALL],
            };
            // SAFETY: the descriptor is open, and the request has space for `extent_count` extents.
            unsafe { fiemap(file.as_raw_fd(), &mut request) }?;
            if request.mapped_extents == 0 {
                break;
            }
            for raw in request.extents.iter().take(request.mapped_extents as usize) {
                let range = raw.logical.max(at)..(raw.logical + raw.length).min(len);
                at = at.max(range.end);
                map.push(range, raw);
            }
            if at == request.start {
                return Err(io::Error::other("the file system reports extents out of order"));
            }
        }
        Ok(map)
    }

    fn push(&mut self, range: Range<u64>, raw: &RawExtent) {
        self.is_compressed |= raw.flags & EXTENT_ENCODED != 0;
        let shift = match raw.flags & !(EXTENT_LAST | EXTENT_MERGED | EXTENT_SHARED) {
            0 => Some(raw.physical.wrapping_sub(raw.logical)),
            EXTENT_UNWRITTEN => return,
            _ => None,
        };
        if !range.is_empty() {
            self.extents.push(Extent { range, shift });
        }
    }

    pub fn is_empty(&self) -> bool {
        self.extents.is_empty()
    }

    /// The number of extents that overlap `range`.
    pub fn count(&self, range: Range<u64>) -> usize {
        let before_end = self.extents.partition_point(|extent| extent.range.start < range.end);
        if range.is_empty() { 0 } else { before_end - self.first_from(range.start) }
    }

    /// The offset at which the first `count` extents from `start` have ended, and the next one begins.
    pub fn end_after(&self, start: u64, count: usize) -> u64 {
        self.extents.get(self.first_from(start) + count).map_or(u64::MAX, |extent| extent.range.start)
    }

    fn first_from(&self, at: u64) -> usize {
        self.extents.partition_point(|extent| extent.range.end <= at)
    }

    #[cfg(test)]
    pub fn of_ranges(ranges: Vec<Range<u64>>) -> Self {
        Self {
            extents: ranges.into_iter().map(|range| Extent { range, shift: None }).collect(),
            is_compressed: false,
        }
    }

    /// The changes that turn `old` into this file, which has `len` bytes.
    pub fn changes_since(&self, old: &Self, len: u64) -> Changes {
        let (mut changes, mut at) = (Changes::default(), 0);
        let (mut old, mut new) = (old.extents.as_slice(), self.extents.as_slice());
        while at < len {
            let ((before, old_end), (after, new_end)) = (look_up(&mut old, at), look_up(&mut new, at));
            let end = old_end.min(new_end).min(len);
            match (before, after) {
                (None, None) => {}
                (Some(before), Some(after)) if after.shift.is_some() && before.shift == after.shift => {}
                (_, Some(_)) => append(&mut changes.written, at..end),
                (Some(_), None) => append(&mut changes.erased, at..end),
            }
            at = end;
        }
        changes
    }
}

impl Changes {
    pub fn written_bytes(&self) -> u64 {
        self.written.iter().map(|range| range.end - range.start).sum()
    }
}

/// Skips the extents before `at`. Returns the extent there, or none in a hole, and the end of that extent or hole.
fn look_up<'a>(extents: &mut &'a [Extent], at: u64) -> (Option<&'a Extent>, u64) {
    while let [first, rest @ ..] = *extents {
        match first.range.start {
            _ if first.range.end <= at => *extents = rest,
            start if start <= at => return (Some(first), first.range.end),
            start => return (None, start),
        }
    }
    (None, u64::MAX)
}

/// Adds `range` at the end of ordered `ranges`, and joins it to the last one if they touch.
pub fn append(ranges: &mut Vec<Range<u64>>, range: Range<u64>) {
    match ranges.last_mut() {
        Some(last) if last.end == range.start => last.end = range.end,
        _ if range.is_empty() => {}
        _ => ranges.push(range),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(extents: &[(Range<u64>, u64, u32)]) -> Map {
        let mut map = Map::default();
        for (range, physical, flags) in extents.iter().cloned() {
            map.push(
                range.clone(),
                &RawExtent { logical: range.start, physical, flags, ..Default::default() },
            );
        }
        map
    }

    #[test]
    fn only_blocks_at_their_old_address_are_unchanged() {
        let old = map(&[(0..40, 100, 0), (50..60, 200, 0), (70..80, 300, EXTENT_ENCODED), (90..120, 400, 0)]);
        let new = map(&[
            (0..10, 100, EXTENT_SHARED),
            (10..20, 500, 0),
            (20..30, 120, EXTENT_SHARED),
            (45..50, 600, 0),
            (50..60, 200, EXTENT_UNWRITTEN),
            (70..80, 300, EXTENT_ENCODED | EXTENT_LAST),
        ]);
        let expected =
            Changes { written: vec![10..20, 45..50, 70..80], erased: vec![30..40, 50..60, 90..100] };
        assert_eq!(new.changes_since(&old, 100), expected);
    }
}
