//! The layout of a segment, and how an interrupted write is distinguished from damage.
//!
//! ```text
//! segment: magic (8) │ header │ batches │ zeros, in the last segment only
//! batch:   mark │ records
//! each of them a frame: length of the body (4) │ checksum (4) │ kind (1) │ content
//! ```
//! Numbers are little endian. The checksum (CRC-32) also covers the frame's place and the salt of its segment, so that
//! the content of an entry never passes for a frame.
//!
//! A batch is written only when the batch before it is durable. So a broken frame with a sound mark after it had been
//! durable: the segment is damaged. A broken frame without one belongs to a batch that a power cut interrupted, and
//! nothing in that batch was ever acknowledged.

use std::io;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::codec::decode;
use crate::types::{Entry, LogId, Vote};

/// First bytes of every segment.
pub(super) const MAGIC: &[u8; 8] = b"HOLMWAL1";
/// Content of a mark, for which the segment can be searched.
const MARK: &[u8; 8] = b"\xf1holmark";
/// Bytes of length and checksum.
const PREFIX_BYTES: usize = 8;

/// Kinds of frames.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Kind {
    Header = 1,
    Mark,
    Entry,
    Vote,
    /// The log ends at this entry; entries that followed were replaced.
    Truncated,
    /// Everything up to this entry is in a snapshot.
    Purged,
    Committed,
}

/// One record of a batch.
#[derive(Debug, PartialEq)]
pub(super) enum Record {
    Mark,
    Entry(LogId),
    Vote(Vote),
    Truncated(Option<LogId>),
    Purged(LogId),
    Committed(LogId),
}

/// A frame whose checksum is right.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Frame<'a> {
    kind: u8,
    content: &'a [u8],
    /// Beginning of the frame in its segment; `end` is the first byte after it.
    pub(super) start: usize,
    pub(super) end: usize,
}

/// Appends a frame to `out`, which will be written at `place` of its segment.
pub(super) fn write(
    out: &mut Vec<u8>,
    place: u64,
    salt: u64,
    kind: Kind,
    content: impl FnOnce(&mut Vec<u8>),
) {
    let start = out.len();
    out.extend_from_slice(&[0; PREFIX_BYTES]);
    out.push(kind as u8);
    content(out);
    let body = &out[start + PREFIX_BYTES..];
    let length =
        u32::try_from(body.len()).expect("an entry is far below 4 GiB: proposals are limited to a mebibyte");
    let checksum = checksum(place, salt, body);
    out[start..start + 4].copy_from_slice(&length.to_le_bytes());
    out[start + 4..start + PREFIX_BYTES].copy_from_slice(&checksum.to_le_bytes());
}

/// Appends a frame with `value`, in MessagePack, as its content.
pub(super) fn write_value(out: &mut Vec<u8>, place: u64, salt: u64, kind: Kind, value: &impl Serialize) {
    write(out, place, salt, kind, |out| {
        rmp_serde::encode::write_named(out, value).expect("plain data always encodes into memory");
    });
}

/// Appends the mark that begins a batch.
pub(super) fn write_mark(out: &mut Vec<u8>, place: u64, salt: u64) {
    write(out, place, salt, Kind::Mark, |out| out.extend_from_slice(MARK));
}

/// The frame at `start` of `bytes`, which begin at `base` of their segment; none if its checksum is wrong.
pub(super) fn read(bytes: &[u8], start: usize, base: u64, salt: u64) -> Option<Frame<'_>> {
    let (length, rest) = bytes.get(start..)?.split_first_chunk::<4>()?;
    let (expected, rest) = rest.split_first_chunk::<4>()?;
    let length = u32::from_le_bytes(*length) as usize;
    let body = rest.get(..length)?;
    let (kind, content) = body.split_first()?;
    let is_sound = checksum(base + start as u64, salt, body) == u32::from_le_bytes(*expected);
    is_sound.then_some(Frame { kind: *kind, content, start, end: start + PREFIX_BYTES + length })
}

/// Whether a sound mark begins after `start` in a whole segment.
pub(super) fn has_mark_behind(segment: &[u8], start: usize, salt: u64) -> bool {
    const AHEAD: usize = PREFIX_BYTES + 1;
    let behind = segment.get(start + 1..).unwrap_or_default();
    behind.windows(MARK.len()).enumerate().filter(|(_, window)| window == MARK).any(|(at, _)| {
        (start + 1 + at)
            .checked_sub(AHEAD)
            .filter(|mark| *mark > start)
            .and_then(|mark| read(segment, mark, 0, salt))
            .is_some_and(|frame| frame.kind == Kind::Mark as u8)
    })
}

fn checksum(place: u64, salt: u64, body: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&place.to_le_bytes());
    hasher.update(&salt.to_le_bytes());
    hasher.update(body);
    hasher.finalize()
}

impl<'a> Frame<'a> {
    /// The segment's header in this frame.
    pub(super) fn header<T: DeserializeOwned>(&self) -> io::Result<T> {
        if self.kind != Kind::Header as u8 {
            return Err(self.unknown());
        }
        decode("the segment header", self.content)
    }

    /// The record in this frame; for an entry only its place in the log.
    pub(super) fn record(&self) -> io::Result<Record> {
        let kinds = [Kind::Mark, Kind::Entry, Kind::Vote, Kind::Truncated, Kind::Purged, Kind::Committed];
        let kind = kinds.into_iter().find(|kind| *kind as u8 == self.kind).ok_or_else(|| self.unknown())?;
        Ok(match kind {
            Kind::Entry => Record::Entry(self.split_entry()?.0),
            Kind::Vote => Record::Vote(decode("a vote", self.content)?),
            Kind::Truncated => Record::Truncated(decode("a truncation", self.content)?),
            Kind::Purged => Record::Purged(decode("a purge marker", self.content)?),
            Kind::Committed => Record::Committed(decode("a committed marker", self.content)?),
            Kind::Header | Kind::Mark => Record::Mark,
        })
    }

    /// The encoded entry in this frame.
    pub(super) fn entry_bytes(&self) -> io::Result<&'a [u8]> {
        Ok(self.split_entry()?.1)
    }

    pub(super) fn entry(&self) -> io::Result<Entry> {
        decode("a log entry", self.entry_bytes()?)
    }

    fn split_entry(&self) -> io::Result<(LogId, &'a [u8])> {
        let split = self.content.split_first_chunk::<{ POSITION_BYTES }>();
        let (position, entry) =
            split.filter(|_| self.kind == Kind::Entry as u8).ok_or_else(|| self.unknown())?;
        Ok((read_position(position), entry))
    }

    fn unknown(&self) -> io::Error {
        let what = format!("unknown record of kind {} with {} bytes", self.kind, self.content.len());
        io::Error::new(io::ErrorKind::InvalidData, what)
    }
}

/// Bytes of term, leader and index before an entry.
const POSITION_BYTES: usize = 24;

pub(super) fn write_position(out: &mut Vec<u8>, log_id: LogId) {
    let leader = log_id.leader_id;
    for number in [leader.term, leader.node_id, log_id.index] {
        out.extend_from_slice(&number.to_le_bytes());
    }
}

fn read_position(bytes: &[u8; POSITION_BYTES]) -> LogId {
    let mut numbers = bytes.as_chunks::<8>().0.iter().map(|number| u64::from_le_bytes(*number));
    let mut next = || numbers.next().expect("24 bytes are three numbers");
    crate::types::log_id(next(), next(), next())
}

#[cfg(test)]
mod tests {
    use super::*;

    const SALT: u64 = 7;

    fn vote(term: u64) -> Vote {
        Vote::new(term, 1)
    }

    /// Two batches of two votes, and the beginning of each frame.
    fn sample() -> (Vec<u8>, Vec<usize>) {
        let (mut bytes, mut starts) = (Vec::new(), Vec::new());
        for batch in 0..2 {
            starts.push(bytes.len());
            let place = bytes.len() as u64;
            write_mark(&mut bytes, place, SALT);
            for term in 0..2 {
                starts.push(bytes.len());
                let place = bytes.len() as u64;
                write_value(&mut bytes, place, SALT, Kind::Vote, &vote(2 * batch + term));
            }
        }
        (bytes, starts)
    }

    #[test]
    fn written_frames_are_read_back_in_order() {
        let (bytes, starts) = sample();
        let records: Vec<Record> =
            starts.iter().map(|start| read(&bytes, *start, 0, SALT).unwrap().record().unwrap()).collect();
        let votes = |terms: [u64; 2]| terms.map(|term| Record::Vote(vote(term)));
        let [zero, one] = votes([0, 1]);
        let [two, three] = votes([2, 3]);
        assert_eq!(records, [Record::Mark, zero, one, Record::Mark, two, three]);
    }

    #[test]
    fn a_flipped_bit_anywhere_breaks_its_frame() {
        let (bytes, starts) = sample();
        for at in starts[1]..starts[2] {
            let mut damaged = bytes.clone();
            damaged[at] ^= 4;
            assert_eq!(read(&damaged, starts[1], 0, SALT), None, "byte {at}");
            assert!(read(&damaged, starts[2], 0, SALT).is_some());
        }
    }

    #[test]
    fn a_frame_counts_only_at_its_own_place_and_in_its_own_segment() {
        let (bytes, starts) = sample();
        assert_eq!(read(&bytes[starts[1]..], 0, 0, SALT), None);
        assert!(read(&bytes[starts[1]..], 0, starts[1] as u64, SALT).is_some());
        assert_eq!(read(&bytes, starts[1], 0, SALT + 1), None);
    }

    #[test]
    fn only_a_frame_ahead_of_the_last_mark_has_a_mark_behind_it() {
        let (bytes, starts) = sample();
        let behind: Vec<bool> = starts.iter().map(|start| has_mark_behind(&bytes, *start, SALT)).collect();
        assert_eq!(behind, [true, true, true, false, false, false]);
        assert!(!has_mark_behind(&bytes, bytes.len(), SALT));
    }
}
