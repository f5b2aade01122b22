//! Creates and opens a log. The incomplete end left by a power cut is removed; a log with any other missing or damaged
//! part is refused.

use std::collections::VecDeque;
use std::fs::TryLockError;
use std::io;
use std::path::Path;

use super::super::Error;
use super::super::marks::{Marks, Owner, next_index};
use super::frame::Record;
use super::locations::{FrameLocation, FrameLocations};
use super::log::{
    Header, Segment, Segments, create_segment, path, purge, segment_bytes, step_bytes, truncate,
};
use super::scan::Scan;
use crate::host::durable;
use crate::host::files;
use crate::simulated;

impl Segments {
    /// Creates a log that continues from `marks`, durably; `dir` must not contain one.
    pub(in crate::store) fn create(dir: &Path, owner: &Owner, marks: Marks) -> Result<Self, Error> {
        files::create_dir_all(dir).map_err(Error::Io)?;
        let lock = lock(dir)?;
        let first = create_segment(dir, owner, 1, &marks).map_err(Error::Io)?;
        for path in std::iter::successors(Some(dir), |path| path.parent()).take(2) {
            durable::sync_parent(path).map_err(Error::Io)?;
        }
        Ok(Self {
            dir: dir.to_owned(),
            owner: owner.clone(),
            _lock: lock,
            marks,
            places: FrameLocations::default(),
            segments: VecDeque::from([first]),
            segment_bytes: segment_bytes(),
            step_bytes: step_bytes(),
            batch: Vec::new(),
        })
    }

    /// Opens the log in `dir`, whichever node owns it.
    pub(in crate::store) fn open_any(dir: &Path) -> Result<Self, Error> {
        if !files::exists(dir).map_err(Error::Io)? {
            return Err(Error::Missing(dir.to_owned()));
        }
        let lock = lock(dir)?;
        let names = files::names(dir).map_err(Error::Io)?;
        let mut numbers: Vec<u64> = names.iter().filter_map(|name| number(name)).collect();
        numbers.sort_unstable();
        // After a power cut, only some deletions of older segments may have reached the disk.
        let gap = numbers.windows(2).rposition(|pair| pair[0] + 1 != pair[1]);
        let needed = numbers.split_off(gap.map_or(0, |at| at + 1));
        let mut replay: Option<Replay> = None;
        for (at, number) in needed.iter().enumerate() {
            let segment = OpenedSegment::read(dir, *number, at + 1 == needed.len())?;
            replay = Some(match replay {
                None => Replay::begin(dir, segment)?,
                Some(replay) => replay.go_on(dir, segment)?,
            });
        }
        let replay = replay.ok_or_else(|| Error::Empty(dir.to_owned()))?;
        replay.check_complete(dir)?;
        let unfinished = names.iter().filter(|name| name.ends_with(".tmp")).map(|name| dir.join(name));
        for leftover in numbers.iter().map(|number| path(dir, *number)).chain(unfinished) {
            files::remove_file(leftover).map_err(Error::Io)?;
        }
        let Replay { owner, marks, places, segments } = replay;
        Ok(Self {
            dir: dir.to_owned(),
            owner,
            _lock: lock,
            marks,
            places,
            segments,
            segment_bytes: segment_bytes(),
            step_bytes: step_bytes(),
            batch: Vec::new(),
        })
    }

    /// Opens the existing log of `owner`.
    pub(in crate::store) fn open_own(dir: &Path, owner: &Owner) -> Result<Self, Error> {
        let found = Self::open_any(dir)?;
        if found.owner != *owner {
            let Owner { cluster, node } = found.owner;
            return Err(Error::WrongOwner { dir: dir.to_owned(), node, cluster });
        }
        Ok(found)
    }

    /// Whether a node has voted or kept an entry here.
    pub(in crate::store) fn is_used(&self) -> bool {
        self.marks != Marks::default()
    }
}

/// Locks the log against other processes, and against an earlier user in this process that has not closed it yet.
fn lock(dir: &Path) -> Result<Option<std::fs::File>, Error> {
    if simulated::is_on() {
        return Ok(None);
    }
    let file = std::fs::File::open(dir).map_err(Error::Io)?;
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Err(Error::Locked(dir.to_owned())),
        Err(TryLockError::Error(error)) => Err(Error::Io(error)),
    }
}

/// Whether the log makes files of this name.
pub(in crate::store) fn is_segment(name: &str) -> bool {
    number(name).is_some() || name.ends_with(".tmp")
}

/// Number of the segment in the file `name`.
pub(super) fn number(name: &str) -> Option<u64> {
    name.strip_suffix(".wal")?.parse().ok()
}

fn damaged(dir: &Path, what: String) -> Error {
    Error::Corrupt { dir: dir.to_owned(), what }
}

/// A segment that was read and opened.
struct OpenedSegment {
    header: Header,
    segment: Segment,
    records: Vec<(Record, FrameLocation)>,
}

impl OpenedSegment {
    fn read(dir: &Path, number: u64, is_last: bool) -> Result<Self, Error> {
        let path = path(dir, number);
        let bytes = files::read(&path).map_err(Error::Io)?;
        let scan = Scan::new(&bytes, number, is_last)
            .map_err(|why| damaged(dir, format!("{} {why}", path.display())))?;
        let file = files::open_to_update(&path).map_err(Error::Io)?;
        if is_last {
            mend_end(&file, &bytes, &scan).and_then(|()| durable::sync_parent(&path)).map_err(Error::Io)?;
        }
        let segment = Segment { number, salt: scan.header.salt, file, length: scan.end as u64, zeros_end: 0 };
        Ok(Self { header: scan.header, segment, records: scan.records })
    }
}

/// Removes the incomplete end, and writes the last batch once more. If the process ended because an fsync failed, that
/// batch is only in the kernel's memory: it reads well, counts as written, and would never reach the disk.
fn mend_end(file: &files::File, bytes: &[u8], scan: &Scan) -> io::Result<()> {
    if let Some(last) = bytes[scan.end..].iter().rposition(|byte| *byte != 0) {
        tracing::info!(bytes = last + 1, "discarding the unacknowledged end of the log");
    }
    if scan.end < bytes.len() {
        file.set_len(scan.end as u64)?;
    }
    files::write_at(file, &bytes[scan.batch..scan.end], scan.batch as u64)?;
    file.sync_all()
}

/// The log as described by the segments read so far.
struct Replay {
    owner: Owner,
    marks: Marks,
    places: FrameLocations,
    segments: VecDeque<Segment>,
}

impl Replay {
    fn begin(dir: &Path, found: OpenedSegment) -> Result<Self, Error> {
        let Header { owner, marks, .. } = found.header.clone();
        let (places, segments) = (FrameLocations::default(), VecDeque::new());
        Self { owner, marks, places, segments }.go_on(dir, found)
    }

    fn go_on(mut self, dir: &Path, found: OpenedSegment) -> Result<Self, Error> {
        let name = |number| path(dir, number).display().to_string();
        let number = found.segment.number;
        if (&found.header.owner, &found.header.marks) != (&self.owner, &self.marks) {
            return Err(damaged(dir, format!("{} does not continue the previous segment", name(number))));
        }
        for (record, place) in found.records {
            match record {
                Record::Mark => {}
                Record::Entry(log_id) => {
                    let next = next_index(self.marks.last);
                    if log_id.index != next {
                        return Err(damaged(
                            dir,
                            format!("log entry {next} is missing from {}", name(number)),
                        ));
                    }
                    self.places.push(next, place);
                    self.marks.last = Some(log_id);
                }
                Record::Vote(vote) => self.marks.vote = Some(vote),
                Record::Committed(committed) => self.marks.committed = Some(committed),
                Record::Truncated(last) => truncate(&mut self.marks, &mut self.places, last),
                Record::Purged(log_id) => purge(&mut self.marks, &mut self.places, log_id),
            }
        }
        self.segments.push_back(found.segment);
        Ok(self)
    }

    /// Fails if entries may have been in segments that are missing.
    fn check_complete(&self, dir: &Path) -> Result<(), Error> {
        let (first, end) = (next_index(self.marks.purged), next_index(self.marks.last));
        let found = self.places.first().unwrap_or(end);
        if first < found {
            return Err(damaged(dir, format!("log entries {first} to {} are missing", found - 1)));
        }
        Ok(())
    }
}
