//! The log of a running node: records are collected in memory, then written and made durable together.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use openraft::entry::RaftEntry;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::super::marks::{Marks, Owner, last_index, next_index};
use super::frame::{self, Kind};
use super::locations::{FrameLocation, FrameLocations};
use crate::host::durable;
use crate::host::files::{self, File};
use crate::planted;
use crate::simulated;
use crate::types::{Entry, LogId, Vote, entry_bytes};

/// Size at which a segment is followed by another, so that a purge can free space.
const SEGMENT_BYTES: u64 = 8 << 20;
/// Size of a segment in a simulation, whose runs are too short to fill a larger one.
const SIMULATED_BYTES: u64 = 16 << 10;
/// A segment grows by zeros, in steps of this size. Most batches then change neither the length of the file nor its blocks, and
/// their `fdatasync` writes no metadata.
const STEP_BYTES: u64 = 64 << 10;
/// Memory that is kept for the next batch.
const BATCH_BYTES: usize = 1 << 20;

/// The header of a segment: everything about earlier segments that its reader needs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Header {
    pub(super) owner: Owner,
    pub(super) number: u64,
    /// Random, and part of every checksum in the segment.
    pub(super) salt: u64,
    pub(super) marks: Marks,
}

/// A segment, which is one file of the log.
pub(super) struct Segment {
    pub(super) number: u64,
    pub(super) salt: u64,
    pub(super) file: File,
    /// End of the last batch.
    pub(super) length: u64,
    /// End of the zeros after the last batch, if this process wrote any.
    pub(super) zeros_end: u64,
}

/// The log in segments. All calls may block, and only the storage thread makes them.
pub(in crate::store) struct Segments {
    pub(super) dir: PathBuf,
    pub(super) owner: Owner,
    /// Locked while the log is open; none in a simulation, where no two processes share a host.
    pub(super) _lock: Option<std::fs::File>,
    pub(super) marks: Marks,
    pub(super) places: FrameLocations,
    /// Oldest segment first, without a gap. New batches go to the last one.
    pub(super) segments: VecDeque<Segment>,
    pub(super) segment_bytes: u64,
    pub(super) step_bytes: u64,
    /// Frames that are not yet written.
    pub(super) batch: Vec<u8>,
}

/// Size at which a segment is full.
pub(super) fn segment_bytes() -> u64 {
    if simulated::is_on() { SIMULATED_BYTES } else { SEGMENT_BYTES }
}

/// Size of the steps in which a segment grows.
pub(super) fn step_bytes() -> u64 {
    STEP_BYTES.min(segment_bytes() / 4)
}

/// The file of segment `number`.
pub(super) fn path(dir: &Path, number: u64) -> PathBuf {
    dir.join(format!("{number:016}.wal"))
}

/// Creates a segment that follows the log described by `marks`. It exists completely or not at all.
pub(super) fn create_segment(dir: &Path, owner: &Owner, number: u64, marks: &Marks) -> io::Result<Segment> {
    let salt = Uuid::new_v4().as_u64_pair().0;
    let header = Header { owner: owner.clone(), number, salt, marks: marks.clone() };
    let mut bytes = frame::MAGIC.to_vec();
    frame::write_value(&mut bytes, frame::MAGIC.len() as u64, 0, Kind::Header, &header);
    let path = path(dir, number);
    durable::replace(&path, &bytes)?;
    Ok(Segment {
        number,
        salt,
        file: files::open_to_update(&path)?,
        length: bytes.len() as u64,
        zeros_end: 0,
    })
}

impl Segments {
    pub(in crate::store) fn marks(&self) -> &Marks {
        &self.marks
    }

    fn open(&self) -> &Segment {
        self.segments.back().expect("a log always keeps its last segment")
    }

    /// Adds a record to the batch, which begins with a mark. Returns the record's place. Must be called before the
    /// marks are changed: it may begin a segment, whose header describes everything before.
    fn add(&mut self, kind: Kind, content: impl FnOnce(&mut Vec<u8>)) -> io::Result<FrameLocation> {
        if self.batch.is_empty() {
            if self.open().length >= self.segment_bytes {
                let next = create_segment(&self.dir, &self.owner, self.open().number + 1, &self.marks)?;
                self.segments.push_back(next);
            }
            let Segment { salt, length, .. } = *self.open();
            frame::write_mark(&mut self.batch, length, salt);
        }
        let Segment { number, salt, length, .. } = *self.open();
        let begin = self.batch.len();
        let start = length + begin as u64;
        frame::write(&mut self.batch, start, salt, kind, content);
        let length = u32::try_from(self.batch.len() - begin).expect("a frame has checked its length");
        Ok(FrameLocation { segment: number, start, length })
    }

    fn add_value(&mut self, kind: Kind, value: &impl Serialize) -> io::Result<()> {
        let write = |out: &mut Vec<u8>| {
            rmp_serde::encode::write_named(out, value).expect("plain data always encodes into memory");
        };
        self.add(kind, write).map(drop)
    }

    /// Adds entries, which are durable only after the next [`sync`](Self::sync).
    pub(in crate::store) fn append(&mut self, entries: &[Entry]) -> io::Result<()> {
        for entry in entries {
            self.append_with(entry.log_id(), |out| {
                rmp_serde::encode::write_named(out, entry).expect("plain data always encodes into memory");
            })?;
        }
        Ok(())
    }

    /// Adds an entry that is already encoded.
    pub(in crate::store) fn append_encoded(&mut self, log_id: LogId, entry: &[u8]) -> io::Result<()> {
        self.append_with(log_id, |out| out.extend_from_slice(entry))
    }

    fn append_with(&mut self, log_id: LogId, entry: impl FnOnce(&mut Vec<u8>)) -> io::Result<()> {
        let place = self.add(Kind::Entry, |out| {
            frame::write_position(out, log_id);
            entry(out);
        })?;
        self.places.push(log_id.index, place);
        self.marks.last = Some(log_id);
        Ok(())
    }

    pub(in crate::store) fn put_vote(&mut self, vote: Vote) -> io::Result<()> {
        self.add_value(Kind::Vote, &vote)?;
        self.marks.vote = Some(vote);
        Ok(())
    }

    pub(in crate::store) fn put_committed(&mut self, committed: LogId) -> io::Result<()> {
        self.add_value(Kind::Committed, &committed)?;
        self.marks.committed = Some(committed);
        Ok(())
    }

    /// Removes the entries after `last`.
    pub(in crate::store) fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.add_value(Kind::Truncated, &last)?;
        truncate(&mut self.marks, &mut self.places, last);
        Ok(())
    }

    /// Removes the entries up to `log_id`. [`release`](Self::release) frees their space.
    pub(in crate::store) fn purge(&mut self, log_id: LogId) -> io::Result<()> {
        self.add_value(Kind::Purged, &log_id)?;
        purge(&mut self.marks, &mut self.places, log_id);
        Ok(())
    }

    /// Bytes that wait for the next [`sync`](Self::sync).
    pub(in crate::store) fn waiting_bytes(&self) -> usize {
        self.batch.len()
    }

    /// Makes everything durable that was added before this call.
    pub(in crate::store) fn sync(&mut self) -> io::Result<()> {
        if self.batch.is_empty() {
            return Ok(());
        }
        let segment = self.segments.back_mut().expect("a log always keeps its last segment");
        let end = segment.length + self.batch.len() as u64;
        // A full segment ends with its last batch: only the last segment of a log may have anything after that.
        if end > segment.zeros_end && end < self.segment_bytes {
            segment.zeros_end = end.next_multiple_of(self.step_bytes).min(self.segment_bytes);
            self.batch.resize((segment.zeros_end - segment.length) as usize, 0);
        }
        files::write_at(&segment.file, &self.batch, segment.length)?;
        segment.length = end;
        self.batch.clear();
        self.batch.shrink_to(BATCH_BYTES);
        if planted::skips_sync() {
            return Ok(());
        }
        segment.file.sync_data()?;
        planted::after_sync()
    }

    /// Deletes segments without any entry that is still needed. The purge must be durable.
    pub(in crate::store) fn release(&mut self) -> io::Result<()> {
        let needed = self.places.first_segment().unwrap_or(self.open().number);
        while self.segments.front().is_some_and(|segment| segment.number < needed) {
            let segment = self.segments.pop_front().expect("the loop has just looked at it");
            files::remove_file(path(&self.dir, segment.number))?;
        }
        Ok(())
    }

    /// The entries in `range` until `limit_bytes` are exceeded; at least one if there is one.
    pub(in crate::store) fn read(&self, range: Range<u64>, limit_bytes: usize) -> io::Result<Vec<Entry>> {
        let (mut entries, mut total) = (Vec::new(), 0);
        for index in range.start.max(self.places.first().unwrap_or(0))..range.end {
            let Some(place) = self.places.get(index).filter(|_| total < limit_bytes) else { break };
            let entry = self.read_entry(place).map_err(|error| {
                io::Error::new(error.kind(), format!("log entry {index} in {}: {error}", self.dir.display()))
            })?;
            total += entry_bytes(&entry);
            entries.push(entry);
        }
        Ok(entries)
    }

    fn read_entry(&self, place: FrameLocation) -> io::Result<Entry> {
        let segment = self.segments.iter().find(|segment| segment.number == place.segment);
        let segment = segment.ok_or_else(|| io::Error::other("the segment is missing"))?;
        let length = place.length as usize;
        let mut written = Vec::new();
        let bytes = match place.start.checked_sub(segment.length) {
            // Only the last segment has a batch that is not yet written.
            Some(waiting) => {
                let start = usize::try_from(waiting).unwrap_or(usize::MAX);
                self.batch.get(start..start + length).unwrap_or_default()
            }
            None => {
                written.resize(length, 0);
                files::read_at(&segment.file, &mut written, place.start)?;
                &written[..]
            }
        };
        let damaged =
            || io::Error::new(io::ErrorKind::InvalidData, format!("damaged at byte {}", place.start));
        frame::read(bytes, 0, place.start, segment.salt).ok_or_else(damaged)?.entry()
    }
}

pub(super) fn truncate(marks: &mut Marks, places: &mut FrameLocations, last: Option<LogId>) {
    places.truncate(next_index(last));
    if last_index(marks.last) > last_index(last) {
        marks.last = last;
    }
}

pub(super) fn purge(marks: &mut Marks, places: &mut FrameLocations, log_id: LogId) {
    places.purge(log_id.index + 1);
    marks.purged = marks.purged.max(Some(log_id));
    if last_index(marks.last) < Some(log_id.index) {
        marks.last = Some(log_id);
    }
}
