//! The streams that this node holds: its own, and copies from other nodes and from cells. A stream only grows at its end.

use std::collections::BTreeMap;
use std::fs::DirBuilder;
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use holm_model::{State, Timestamp, limits};
use holm_vmm::durable::Sync;
use parking_lot::Mutex;
use tokio::sync::watch;

use super::files::{self, Files, size};
use super::recent::Recent;
use super::record::{Record, line};
use super::stream::{Batch, Class, Position, Receipt, Source, Stream, TIME_BYTES, time};
use crate::host::clock::{self, timestamp};

/// The folder of the copies, in the data directory.
pub const COPIES_DIR: &str = "audit-copies";
/// The machines of a cell can be stolen, so its new records displace only those writes that are older than this.
const PROTECTED_DAYS: u64 = 30;
const PROTECTED_MS: u64 = PROTECTED_DAYS * 24 * 3600 * 1000;
/// The nodes of one cell share the space of this number of full files per class.
const FILES_PER_CELL: u64 = 8;

pub struct Store {
    pub own: Source,
    copies_dir: PathBuf,
    run: AtomicU64,
    journals: Mutex<BTreeMap<Stream, Arc<Journal>>>,
    /// Counts the changes that may need copying.
    pub changes: watch::Sender<u64>,
}

/// One stream on this node.
pub(super) struct Journal {
    pub files: Files,
    writing: Mutex<()>,
    /// Never locked during I/O, so tasks can read it while the disk hangs.
    pub progress: Mutex<Progress>,
    /// Only of this node's writes. Never locked during I/O either.
    recent: Mutex<Recent>,
}

#[derive(Clone, Default)]
pub(super) struct Progress {
    pub last: Position,
    /// The newest position that a sender has announced.
    pub offered: Position,
    /// Why the latest lines were not stored.
    pub failure: Option<String>,
}

impl Journal {
    fn new(path: PathBuf) -> Arc<Self> {
        Arc::new(Self {
            files: Files::new(path),
            writing: Mutex::default(),
            progress: Mutex::default(),
            recent: Mutex::default(),
        })
    }
}

impl Store {
    /// A store that has not read its files.
    pub(super) fn new(data_dir: &Path, own: Source) -> Self {
        let journals = Class::ALL
            .map(|class| (Stream { source: own.clone(), class }, Journal::new(data_dir.join(class.file()))));
        Self {
            own,
            copies_dir: data_dir.join(COPIES_DIR),
            run: AtomicU64::new(clock::now().0),
            journals: Mutex::new(journals.into()),
            changes: watch::channel(0).0,
        }
    }

    /// Finds the streams and their positions. An unreadable file does not stop the daemon, and each read reports it.
    pub(super) fn load(&self) {
        for file in std::fs::read_dir(&self.copies_dir).into_iter().flatten().flatten() {
            if let Some(stream) = file.file_name().to_str().and_then(Stream::of_file) {
                self.journal(&stream);
            }
        }
        for (stream, journal) in self.journals() {
            let is_own = stream.source == self.own;
            let last = if is_own { journal.files.number_earlier_records() } else { journal.files.last() };
            match last {
                Ok(last) => {
                    journal.progress.lock().last = last;
                    self.stay_ahead_of(&stream, last);
                }
                Err(error) => {
                    tracing::warn!(%error, file = %journal.files.current.display(), "cannot read audit records")
                }
            }
        }
    }

    /// Makes this node's further records follow `position`, even if its clock went back.
    fn stay_ahead_of(&self, stream: &Stream, position: Position) {
        if stream.source == self.own {
            self.run.fetch_max(position.run.saturating_add(1), Ordering::Relaxed);
        }
    }

    /// Prepares for a copy that has reached `copied`, and returns whether the positions have changed. After a restore with a
    /// slow clock, the copy can end in an unknown run that is later than new records. All records are then sent again.
    ///
    /// # Errors
    /// When a file cannot be read or replaced.
    pub fn overtake(&self, stream: &Stream, copied: Position) -> io::Result<bool> {
        self.stay_ahead_of(stream, copied);
        let journal = self.journal(stream);
        let (_turn, files) = (journal.writing.lock(), &journal.files);
        let is_behind = stream.source == self.own
            && files.first_after(Position::default())?.is_some_and(|first| first.run < copied.run)
            && files.first_after(Position { number: 0, ..copied })?.is_none_or(|it| it.run != copied.run);
        if is_behind {
            let run = self.run.load(Ordering::Relaxed);
            *journal.recent.lock() = Recent::default();
            files.move_to_run(run)?;
            journal.progress.lock().last.run = run;
        }
        Ok(is_behind)
    }

    fn journal(&self, stream: &Stream) -> Arc<Journal> {
        let new = || Journal::new(self.copies_dir.join(stream.file()));
        Arc::clone(self.journals.lock().entry(stream.clone()).or_insert_with(new))
    }

    pub(super) fn journals(&self) -> BTreeMap<Stream, Arc<Journal>> {
        self.journals.lock().clone()
    }

    /// The last position of each stream that has records.
    pub fn positions(&self) -> Vec<(Stream, Position)> {
        let all = self.journals().into_iter().map(|(stream, journal)| (stream, journal.progress.lock().last));
        all.filter(|(_, last)| *last != Position::default()).collect()
    }

    /// A stream whose latest lines this node could not store, and the cause.
    pub fn copy_failure(&self) -> Option<(Source, String)> {
        let mut all = self.journals().into_iter();
        all.find_map(|(stream, journal)| Some((stream.source, journal.progress.lock().failure.clone()?)))
    }

    /// The next batch of lines for a copy that has reached `after`.
    ///
    /// # Errors
    /// When a file cannot be read.
    pub fn lines_after(&self, stream: &Stream, after: Position, bytes: usize) -> io::Result<String> {
        self.journal(stream).files.lines_after(after, bytes)
    }

    /// As [`Self::lines_after`], if the lines are still in memory.
    pub fn recent_lines_after(&self, stream: &Stream, after: Position, bytes: usize) -> Option<String> {
        self.journal(stream).recent.lock().lines_after(after, bytes)
    }

    /// Numbers and stores records of this node.
    pub(super) fn write(&self, class: Class, lines: &str) -> io::Result<()> {
        let stream = Stream { source: self.own.clone(), class };
        let journal = self.journal(&stream);
        let _turn = journal.writing.lock();
        let number = journal.progress.lock().last.number;
        let (mut last, mut numbered) =
            (Position { run: self.run.load(Ordering::Relaxed), number }, String::new());
        for line in lines.lines() {
            // Writes that were lost to a full disk use up their numbers, and so become a gap.
            if class == Class::Writes && line.contains(r#""left_out":"#) {
                let record = serde_json::from_str::<Record>(line)?;
                // A record of a request counts its repetitions instead.
                last.number += if record.path.is_empty() { record.left_out } else { 0 };
            }
            last.number += 1;
            numbered.push_str(&last.added_to(line));
        }
        self.append(&stream, &journal, &numbered, last)
    }

    /// Makes the stored records of this node durable.
    pub(super) fn sync(&self, class: Class) -> io::Result<()> {
        self.journal(&Stream { source: self.own.clone(), class }).files.sync()
    }

    /// Adds the new lines of a batch to the copy of its stream.
    pub fn receive(&self, batch: &Batch) -> Receipt {
        let stream = &batch.stream;
        if let Some(why) = self.refusal(stream) {
            return Receipt { failure: Some(why.to_owned()), ..Receipt::default() };
        }
        let journal = self.journal(stream);
        let _turn = journal.writing.lock();
        let before = journal.progress.lock().last;
        let (mut last, mut lines, mut failure) = (before, String::new(), None);
        for line in batch.lines.lines().filter(|_| batch.after <= before) {
            let Some(position) = Position::of(line).filter(|position| *position > last) else { continue };
            last = position;
            if stream.source.cell.is_some() {
                lines.extend(checked(line).map(|line| position.added_to(&line)));
            } else {
                lines.extend([line, "\n"]);
            }
        }
        if last > before {
            let created = DirBuilder::new().recursive(true).mode(0o700).create(&self.copies_dir);
            failure = created
                .and_then(|()| self.append(stream, &journal, &lines, last))
                .err()
                .map(|error| error.to_string());
            journal.progress.lock().failure.clone_from(&failure);
        }
        let mut progress = journal.progress.lock();
        progress.offered = batch.newest;
        Receipt { last: progress.last, failure }
    }

    fn of_removed(&self, state: &State) -> Vec<(Stream, Arc<Journal>)> {
        let is_present = |source: &Source| match source.cell_id() {
            Some(cell) => state.cells.cells.contains_key(&cell),
            None => *source == self.own || state.nodes.contains_key(&source.node),
        };

        self.journals().into_iter().filter(|(stream, _)| !is_present(&stream.source)).collect()
    }

    /// Whether there are copies of removed nodes or cells. It reads no file.
    pub fn has_removed_sources(&self, state: &State) -> bool {
        !self.of_removed(state).is_empty()
    }

    /// The copies of removed nodes and cells that do not fit into `most_bytes`. Refusals go first, then the oldest copies.
    pub fn excess(&self, state: &State, most_bytes: u64) -> Vec<Stream> {
        let mut removed = self.of_removed(state);
        removed.sort_by_cached_key(|(stream, journal)| {
            (
                stream.class != Class::Refusals,
                journal.files.current.metadata().and_then(|file| file.modified()).ok(),
            )
        });
        let (mut total, mut excess) = (0, Vec::new());
        for (stream, journal) in removed.into_iter().rev() {
            let bytes = journal.files.bytes();
            total += bytes;
            if total > most_bytes && bytes > files::TAIL_BYTES && stream.class != Class::Losses {
                excess.push(stream);
            }
        }
        excess
    }

    /// Turns the copies that [`Self::excess`] finds into gaps.
    ///
    /// # Errors
    /// When a file cannot be replaced.
    pub fn drop_excess(&self, state: &State, most_bytes: u64) -> io::Result<()> {
        for stream in self.excess(state, most_bytes) {
            let journal = self.journal(&stream);
            let _turn = journal.writing.lock();
            journal.files.keep_only_last()?;
        }
        Ok(())
    }

    fn refusal(&self, stream: &Stream) -> Option<&'static str> {
        let is_known = self.journals.lock().contains_key(stream);
        if !stream.source.is_valid() || stream.source == self.own {
            return Some("the source of the records is not valid");
        }
        (!is_known && self.of_same_cell(stream).len() >= limits::NODES_MAX)
            .then_some("the cell has sent records of too many nodes")
    }

    /// The journals that share the space of a cell with `stream`.
    fn of_same_cell(&self, stream: &Stream) -> Vec<Arc<Journal>> {
        let Some(cell) = stream.source.cell_id() else { return Vec::new() };
        let journals = self.journals.lock();
        let same = journals
            .iter()
            .filter(|(other, _)| other.source.cell_id() == Some(cell) && other.class == stream.class);
        same.map(|(_, journal)| Arc::clone(journal)).collect()
    }

    fn append(&self, stream: &Stream, journal: &Journal, lines: &str, last: Position) -> io::Result<()> {
        let (files, limit) = (&journal.files, stream.class.file_bytes());
        let of_cell: u64 = self.of_same_cell(stream).iter().map(|it| it.files.bytes()).sum();
        if size(&files.current) + lines.len() as u64 > limit || of_cell > FILES_PER_CELL * limit {
            if stream.source.cell.is_some() && stream.class != Class::Refusals && is_protected(&files.older)?
            {
                return Err(io::Error::other(format!(
                    "the cell's space is full of records from the last {PROTECTED_DAYS} days"
                )));
            }
            files.rotate()?;
        }
        let can_wait = stream.source == self.own && stream.class != Class::Losses;
        files.append(lines, if can_wait { Sync::No } else { Sync::Yes })?;
        if stream.source == self.own && stream.class == Class::Writes {
            let before = journal.progress.lock().last;
            journal.recent.lock().extend(before, lines);
        }
        journal.progress.lock().last = last;
        self.changes.send_modify(|changes| *changes += 1);
        Ok(())
    }
}

/// Whether a file has recent records. The age of the file ends the protection of records that are dated in the future.
fn is_protected(path: &Path) -> io::Result<bool> {
    let start = timestamp(Timestamp(clock::now().0.saturating_sub(PROTECTED_MS))).0;
    Ok(files::read(path)?.lines().filter_map(time).any(|at| at > start.as_str())
        && path.metadata()?.modified()?.elapsed().unwrap_or_default() < Duration::from_millis(PROTECTED_MS))
}

/// A line from a cell, with known and bounded fields. An invalid line becomes a gap.
fn checked(sent: &str) -> Option<String> {
    let record = serde_json::from_str::<Record>(sent).ok()?.bounded();
    let is_time = record.at.len() == TIME_BYTES
        && record.at.ends_with('Z')
        && humantime::parse_rfc3339(&record.at).is_ok();
    let is_id = record.request_id.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    (is_time && is_id).then(|| line(&record))
}

/// The output of the thread that writes one class of this node's records. Each write consists of whole lines.
pub(super) struct Writer(pub Arc<Store>, pub Class);

impl Write for Writer {
    fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
        self.0.write(self.1, &String::from_utf8_lossy(lines)).map(|()| lines.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
