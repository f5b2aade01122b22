//! Reads files in pieces. Pages of zeros count as holes, so equal content has equal digests on every file system.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::{Range, RangeInclusive};
use std::os::unix::fs::FileExt;

use super::channel::Payload;
use super::connection::MAX_PART_BYTES;
use crate::disk_image::{is_zero, next_data};
use crate::storage::extents::append;

const PAGE_BYTES: usize = 4096;
/// The sizes of pieces that a source can choose.
pub const PIECE_BYTES: RangeInclusive<u64> = 64 << 10..=MAX_PART_BYTES as u64;
/// Pieces grow when a file would have more than this many, which limits the memory for their digests.
const PREFERRED_PIECES: u64 = 1 << 17;

pub type Digest = [u8; 32];

/// The digests of the pieces that have data, by their number.
pub struct Digests {
    pub piece_bytes: u64,
    pub pieces: BTreeMap<u64, Digest>,
}

/// The data in one range of a file.
pub struct Piece {
    /// The parts that are not zero.
    pub runs: Vec<Range<u64>>,
    pub payload: Payload,
}

impl Digests {
    /// An empty list for a file that has about `data_bytes`.
    pub fn new(data_bytes: u64) -> Self {
        let piece_bytes = (data_bytes / PREFERRED_PIECES).next_power_of_two();
        Self {
            piece_bytes: piece_bytes.clamp(*PIECE_BYTES.start(), *PIECE_BYTES.end()),
            pieces: BTreeMap::new(),
        }
    }

    /// Adds the entries that [`encode`] has produced.
    pub fn decode(&mut self, mut bytes: &[u8]) {
        while let Some((number, rest)) = bytes.split_first_chunk()
            && let Some((digest, rest)) = rest.split_first_chunk()
        {
            self.pieces.insert(u64::from_le_bytes(*number), *digest);
            bytes = rest;
        }
    }
}

pub fn encode(number: u64, digest: &Digest, bytes: &mut Vec<u8>) {
    bytes.extend_from_slice(&number.to_le_bytes());
    bytes.extend_from_slice(digest);
}

impl Piece {
    /// Reads `range`. Any part beyond the end of the file counts as a hole, because a log can shrink at any time.
    pub fn read(file: &File, range: Range<u64>) -> io::Result<Self> {
        let (mut bytes, mut filled) = (vec![0; (range.end - range.start) as usize], 0);
        while filled < bytes.len() {
            match file.read_at(&mut bytes[filled..], range.start + filled as u64) {
                Ok(0) => break,
                Ok(count) => filled += count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        let (mut runs, mut kept) = (Vec::new(), 0);
        for start in (0..filled).step_by(PAGE_BYTES) {
            let page = start..filled.min(start + PAGE_BYTES);
            if is_zero(&bytes[page.clone()]) {
                continue;
            }
            append(&mut runs, range.start + page.start as u64..range.start + page.end as u64);
            if kept != start {
                bytes.copy_within(page.clone(), kept);
            }
            kept += page.len();
        }
        bytes.truncate(kept);
        Ok(Self { runs, payload: Payload::new(bytes) })
    }

    /// `None` for a piece without data.
    pub fn digest(&self) -> Option<Digest> {
        let mut hasher = blake3::Hasher::new();
        hasher.update(self.payload.hash.as_bytes());
        for run in &self.runs {
            hasher.update(&run.start.to_le_bytes()).update(&run.end.to_le_bytes());
        }
        (!self.runs.is_empty()).then(|| hasher.finalize().into())
    }

    /// The parts of `range`, from which the piece was read, that have no data.
    pub fn gaps(&self, range: &Range<u64>) -> Vec<Range<u64>> {
        let starts = [range.start].into_iter().chain(self.runs.iter().map(|run| run.end));
        let ends = self.runs.iter().map(|run| run.start).chain([range.end]);
        starts.zip(ends).map(|(start, end)| start..end).filter(|gap| !gap.is_empty()).collect()
    }
}

/// The numbers of the pieces that are not entirely holes, in order.
pub fn with_data(file: &File, len: u64, piece_bytes: u64) -> io::Result<impl Iterator<Item = u64> + use<>> {
    let (mut numbers, mut at) = (Vec::new(), 0);
    while let Some((start, end)) = next_data(file, at, len)?.filter(|(start, _)| *start < len) {
        // A guest can discard the data between the two seeks, so the range can be empty.
        let next = end.clamp(start + 1, len).div_ceil(piece_bytes);
        append(&mut numbers, start / piece_bytes..next);
        at = next * piece_bytes;
    }
    Ok(numbers.into_iter().flatten())
}

/// The part of a file of `len` bytes that a piece covers. It is empty beyond the end.
pub fn range_of(number: u64, piece_bytes: u64, len: u64) -> Range<u64> {
    let start = number.saturating_mul(piece_bytes).min(len);
    start..(start + piece_bytes).min(len)
}
