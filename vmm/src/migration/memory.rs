//! The decisions about a guest's memory, without I/O: which pages are sent, and when the passes are given up.

use std::collections::BTreeMap;
use std::time::Duration;

/// The VMM sends a pass in parts of this size, and then the rest.
pub const PART_BYTES: u64 = 64 << 20;
/// The memory in one message, and the largest piece that is read at once. A slow link must carry it well within the deadline of a step.
pub const CHUNK_BYTES: usize = 256 << 10;
const PAGE_BYTES: usize = 4096;
/// The size of an entry in a table of ranges.
pub const RANGE_BYTES: usize = 16;
const MAX_PASSES: u32 = 30;
/// The passes in a row that may fail to be a tenth smaller than the smallest one so far.
const MAX_STALLED_PASSES: u32 = 10;
/// The VMM aims at the permitted pause divided by this number, see [`first_pass_duration`].
pub const PAUSE_MARGIN: u32 = 4;
/// The delay after a whole chunk. The VMM's socket holds about two, so the VMM can wait for three delays in a row.
pub const DELAY_MAX: Duration = Duration::from_secs(20);

/// A range of guest addresses, as Cloud Hypervisor encodes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Range {
    pub address: u64,
    pub bytes: u64,
}

/// Decodes a table of ranges, and adds up their sizes. `None` if the table is malformed.
pub fn parse_table(table: &[u8]) -> Option<(Vec<Range>, u64)> {
    let (entries, []) = table.as_chunks::<RANGE_BYTES>() else { return None };
    let entries = entries.iter().map(|entry| u128::from_le_bytes(*entry));
    let ranges: Vec<_> = entries.map(|n| Range { address: n as u64, bytes: (n >> 64) as u64 }).collect();
    let total_bytes = ranges.iter().try_fold(0_u64, |sum, range| {
        range.address.checked_add(range.bytes)?;
        sum.checked_add(range.bytes)
    })?;
    Some((ranges, total_bytes))
}

/// Pages that travel in one message.
#[derive(Default)]
pub struct Chunk {
    ranges: Vec<Range>,
    content: Vec<u8>,
}

impl Chunk {
    /// Adds the memory at `address`. Only the first pass may skip zeros, because the receiver's memory is still empty.
    pub fn add(&mut self, address: u64, memory: &[u8], skips_zeros: bool) {
        for (index, page) in memory.chunks(PAGE_BYTES).enumerate() {
            if skips_zeros && page == &[0; PAGE_BYTES][..page.len()] {
                continue;
            }
            let (address, bytes) = (address + (index * PAGE_BYTES) as u64, page.len() as u64);
            match self.ranges.last_mut() {
                Some(last) if last.address + last.bytes == address => last.bytes += bytes,
                _ => self.ranges.push(Range { address, bytes }),
            }
            self.content.extend_from_slice(page);
        }
    }

    pub fn content_bytes(&self) -> usize {
        self.content.len()
    }

    /// The number of ranges, and their table followed by their content.
    pub fn encode(self) -> (usize, Vec<u8>) {
        let mut payload = Vec::with_capacity(self.ranges.len() * RANGE_BYTES + self.content.len());
        for range in &self.ranges {
            payload.extend_from_slice(&range.address.to_le_bytes());
            payload.extend_from_slice(&range.bytes.to_le_bytes());
        }
        payload.extend_from_slice(&self.content);
        (self.ranges.len(), payload)
    }
}

/// The size of the table in an encoded chunk. `None` if the content does not match the table, because the receiver
/// would then read memory as requests.
pub fn table_bytes(ranges: usize, payload: &[u8]) -> Option<usize> {
    let (table, content) = payload.split_at_checked(ranges.checked_mul(RANGE_BYTES)?)?;
    (parse_table(table)?.1 == content.len() as u64).then_some(table.len())
}

/// The shortest time that the first `total_bytes` of the first pass must appear to take.
///
/// The VMM estimates the pause from the rate of the previous pass. Skipped zeros make the link look faster than it is,
/// and the guest would be paused with too much memory left. The error must stay within [`PAUSE_MARGIN`].
pub fn first_pass_duration(
    total_bytes: u64,
    sent_bytes: u64,
    on_link: Duration,
    limit: Duration,
) -> Duration {
    // All the memory in use fits into the pause.
    if on_link <= limit || sent_bytes == 0 {
        return Duration::ZERO;
    }
    on_link.mul_f64(total_bytes as f64 / sent_bytes as f64) / PAUSE_MARGIN
}

/// Only the end of the first pass, and of each part there, is read slowly.
pub fn is_near_end(left_bytes: u64, total_bytes: u64) -> bool {
    left_bytes <= total_bytes / 8
}

/// The delay after a piece of the first pass, if its part must last `missing` longer and has `left_bytes` after the piece.
///
/// The VMM gives up after 120 seconds without progress, so the delay is spread over the last pieces. An earlier delay would
/// distort the measurement of the link.
pub fn delay_after_piece(missing: Duration, piece_bytes: u64, left_bytes: u64, part_bytes: u64) -> Duration {
    if !is_near_end(left_bytes, part_bytes) {
        return Duration::ZERO;
    }
    let longest = DELAY_MAX.mul_f64(piece_bytes as f64 / CHUNK_BYTES as f64);
    missing.mul_f64(piece_bytes as f64 / (piece_bytes + left_bytes) as f64).min(longest)
}

/// Finds and counts the passes of one migration. The VMM does not mark their ends.
#[derive(Default)]
pub struct Passes {
    /// The passes whose size is known.
    count: u32,
    smallest_bytes: Option<u64>,
    latest_bytes: u64,
    stalled: u32,
    /// The end of each range by its address, while the pass can have further parts.
    open: BTreeMap<u64, u64>,
}

/// The place of a part in its migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Place {
    pub begins_pass: bool,
    /// None of the part's addresses has been sent before.
    pub is_in_first_pass: bool,
}

impl Passes {
    /// Places the next part. A pass has no address twice.
    pub fn add(&mut self, ranges: &[Range], bytes: u64) -> Place {
        let is_repeated = |range: &Range| {
            self.open
                .range(..range.address + range.bytes)
                .next_back()
                .is_some_and(|(_, end)| *end > range.address)
        };
        if ranges.iter().any(is_repeated) {
            self.close();
        }
        let place = Place { begins_pass: self.open.is_empty(), is_in_first_pass: self.count == 0 };
        self.open.extend(ranges.iter().map(|range| (range.address, range.address + range.bytes)));
        if bytes != PART_BYTES {
            self.close();
        }
        place
    }

    fn close(&mut self) {
        let bytes = std::mem::take(&mut self.open).into_iter().map(|(address, end)| end - address).sum();
        self.note(bytes);
    }

    fn note(&mut self, bytes: u64) {
        if self.smallest_bytes.is_none_or(|smallest| bytes < smallest - smallest / 10) {
            (self.smallest_bytes, self.stalled) = (Some(bytes), 0);
        } else {
            self.stalled += 1;
        }
        (self.count, self.latest_bytes) = (self.count + 1, bytes);
    }

    pub fn reason_to_give_up(&self) -> Option<String> {
        (self.count > MAX_PASSES || self.stalled > MAX_STALLED_PASSES).then(|| {
            format!(
                "the guest changes its memory faster than it can be copied. After {} passes, {} MiB are still \
                 left. Raise --max-pause or --bandwidth, reduce the guest's load, or use --cold",
                self.count - 1,
                self.latest_bytes.div_ceil(1 << 20)
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn minutes_of_delay_are_spread_over_the_last_pieces() {
        let (piece_bytes, wanted) = (CHUNK_BYTES as u64, Duration::from_secs(330));
        let (mut missing, mut longest) = (wanted, Duration::ZERO);
        for left_bytes in (0..PART_BYTES / piece_bytes).rev().map(|count| count * piece_bytes) {
            let delay = delay_after_piece(missing, piece_bytes, left_bytes, PART_BYTES);
            assert!(delay.is_zero() || left_bytes <= 8 << 20);
            (missing, longest) = (missing - delay, longest.max(delay));
        }
        assert_eq!((missing.as_millis(), longest.as_secs_f64().round()), (0, 10.0));
        assert_eq!(delay_after_piece(wanted, piece_bytes, 0, PART_BYTES), Duration::from_secs(20));
        assert_eq!(delay_after_piece(wanted, piece_bytes / 4, 0, PART_BYTES), Duration::from_secs(5));
    }

    fn ranges_of(memory: &[u8], skips_zeros: bool) -> Vec<(u64, u64)> {
        let mut chunk = Chunk::default();
        chunk.add(8192, memory, skips_zeros);
        let (count, payload) = chunk.encode();
        let table = table_bytes(count, &payload).expect("consistent");
        assert_eq!(table_bytes(count, &payload[..payload.len() - 1]), None);
        let (ranges, _) = parse_table(&payload[..table]).expect("table");
        ranges.iter().map(|range| (range.address, range.bytes)).collect()
    }

    #[test]
    fn zero_pages_are_skipped_only_on_request() {
        let mut memory = vec![0; 5 * 4096];
        (memory[4095], memory[4096], memory[3 * 4096]) = (1, 1, 1);
        assert_eq!(ranges_of(&memory, true), [(8192, 8192), (20_480, 4096)]);
        assert_eq!(ranges_of(&memory, false), [(8192, 20_480)]);
    }

    #[test]
    fn passes_end_when_they_stall_or_are_too_many() {
        let allowed = |shrink: f64| {
            let mut passes = Passes::default();
            let continues = |pass: &i32| {
                passes.note((1e12 * shrink.powi(*pass)) as u64);
                passes.reason_to_give_up().is_none()
            };
            (0..100).take_while(continues).count()
        };
        assert_eq!((allowed(1.0), allowed(0.8)), (11, 30));
    }

    #[test]
    fn parts_of_a_large_guest_are_one_pass() {
        let mut passes = Passes::default();
        let mut add = |part: u64, bytes: u64| {
            let place = passes.add(&[Range { address: part * PART_BYTES, bytes }], bytes);
            assert_eq!(passes.reason_to_give_up(), None);
            (place.begins_pass, place.is_in_first_pass)
        };
        for part in 0..256 {
            assert_eq!(add(part, PART_BYTES), (part == 0, true));
        }
        assert_eq!(add(255, PART_BYTES), (true, false));
        assert_eq!(add(3, 4096), (false, false));
        assert_eq!(add(7, 4096), (true, false));
    }

    #[test]
    fn skipped_zeros_raise_the_apparent_rate_at_most_fourfold() {
        let seconds = Duration::from_secs;
        assert_eq!(first_pass_duration(1600, 100, seconds(10), seconds(2)), seconds(40));
        assert_eq!(first_pass_duration(1600, 100, seconds(1), seconds(2)), seconds(0));
    }
}
