//! Writes one backup: packs, then their index files, and the snapshot last.
//!
//! It relies only on index files that the log has accepted, and on packs that are in the store at their full size.

mod known;

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::sync::Arc;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::unistd::{Whence, lseek};

pub(crate) use self::known::KnownBlobs;
use crate::chunks::ChunkList;
use crate::error::{Error, Result};
use crate::id::Id;
use crate::lock::Lock;
use crate::log::{Log, Records, Step};
use crate::pack::Kind;
use crate::repository::{Folder, Repository};
use crate::snapshot::Snapshot;
use crate::tree::{self, Entries, Entry};
use crate::uploader::{PACK_BYTES, Uploader};

/// An interruption loses the packs of at most this time, and of at most this size.
const CHECKPOINT_AFTER: Duration = Duration::from_secs(30);
const CHECKPOINT_BYTES: u64 = 256 << 20;
/// The chunk size of files in memory.
const PIECE_BYTES: usize = 1 << 20;

/// An earlier state of a file, which spares reading the chunks that have not changed.
#[derive(Clone, Copy)]
pub struct Earlier<'a> {
    pub chunks: &'a ChunkList,
    /// In order.
    pub changed: &'a [Range<u64>],
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Totals {
    /// The chunks that are not all zeros.
    pub data_bytes: u64,
    pub read_bytes: u64,
    pub uploaded_bytes: u64,
}

pub struct Writer<'a> {
    repository: &'a Repository,
    log: &'a dyn Log,
    records: &'a Records,
    lock: Lock<'a>,
    known: KnownBlobs,
    uploader: Uploader<'a>,
    checkpoint: (Instant, u64),
    /// The files by directory. The root is `""`.
    files: BTreeMap<String, Entries>,
    totals: Totals,
    /// The progress through the allocated parts of the files.
    done_bytes: u64,
    pub total_bytes: u64,
}

impl<'a> Writer<'a> {
    /// Locks the repository and reads its index. `bytes_per_s` is the limit of the link, which decides the size of packs.
    pub fn begin(
        repository: &'a Repository,
        records: &'a Records,
        log: &'a dyn Log,
        bytes_per_s: Option<u64>,
    ) -> Result<Self> {
        let mut lock = Lock::take(repository, &records.writer, false)?;
        let known = KnownBlobs::load(repository, records, || {
            lock.refresh_if_due().and_then(|()| log.progress(Step::ReadingIndex, 0, 0))
        })?;
        let mut uploader = Uploader::new(repository);
        // A cut loses the pack that is being sent.
        uploader.pack_bytes = bytes_per_s
            .map_or(PACK_BYTES, |rate| rate.saturating_mul(10).clamp(1 << 20, PACK_BYTES as u64) as usize);
        Ok(Self {
            repository,
            log,
            records,
            lock,
            known,
            uploader,
            checkpoint: (Instant::now(), 0),
            files: BTreeMap::new(),
            totals: Totals::default(),
            done_bytes: 0,
            total_bytes: 0,
        })
    }

    /// Adds a file from memory. `path` has at most one directory.
    pub fn add_bytes(&mut self, path: &str, bytes: &[u8]) -> Result<()> {
        let pieces = (0..).step_by(PIECE_BYTES).zip(bytes.chunks(PIECE_BYTES));
        let chunks =
            Arc::new(pieces.map(|(offset, piece)| Ok((offset, self.put(piece)?))).collect::<Result<_>>()?);
        let (file_bytes, chunk_bytes) = (bytes.len() as u64, PIECE_BYTES as u32);
        self.add_entry(path, ChunkList { file_bytes, chunk_bytes, reuses: 0, chunks });
        Ok(())
    }

    /// Uploads a file that an earlier snapshot got from [`Writer::add_bytes`], if the store has lost it.
    pub fn put_back(&mut self, bytes: &[u8]) -> Result<()> {
        bytes.chunks(PIECE_BYTES).try_for_each(|piece| self.put(piece).map(drop))
    }

    /// Adds a file that does not change meanwhile. `path` has at most one directory.
    pub fn add_file(
        &mut self,
        path: &str,
        file: &File,
        chunk_bytes: u32,
        earlier: Option<Earlier<'_>>,
    ) -> Result<ChunkList> {
        let meta = file.metadata().map_err(Error::Source)?;
        let file_bytes = meta.len();
        let earlier = earlier.filter(|earlier| earlier.chunks.chunk_bytes == chunk_bytes);
        let reuses = earlier.map_or(0, |earlier| earlier.chunks.reuses.saturating_add(1));
        let mut list = ChunkList { file_bytes, chunk_bytes, reuses, chunks: Arc::default() };
        // Growing would copy the list. The estimate allows for chunks that are half holes.
        let mut chunks =
            Vec::with_capacity(file_bytes.min(2 * 512 * meta.blocks()).div_ceil(chunk_bytes.into()) as usize);
        let (mut buffer, mut offset) = (vec![0; chunk_bytes as usize], 0);
        while let Some(data) = next_data(file, offset, file_bytes).map_err(Error::Source)? {
            offset = data.start - data.start % u64::from(chunk_bytes);
            while offset < data.end {
                let length = list.length_at(offset);
                let id = match earlier.and_then(|earlier| earlier.unchanged(offset..offset + length)) {
                    Some(None) => None,
                    Some(Some(id)) if self.known.contains(Kind::Data, id) => Some(id),
                    _ => self.read_chunk(file, offset, &mut buffer[..length as usize])?,
                };
                chunks.extend(id.map(|id| (offset, id)));
                offset += length;
                self.advance(length)?;
            }
        }
        list.chunks = Arc::new(chunks);
        let mut zeros = BTreeMap::new();
        zeros.extend(list.content().filter_map(|(id, length)| Some((length?, id))));
        for (length, id) in zeros {
            if !self.known.contains(Kind::Data, id) {
                self.put(&vec![0; length as usize])?;
            }
        }
        self.add_entry(path, list.clone());
        Ok(list)
    }

    /// Stores the trees and the snapshot that `describe` makes for the root tree. The backup counts when the log has its id.
    pub fn finish(mut self, describe: impl FnOnce(Id, Totals) -> Snapshot) -> Result<Id> {
        let mut directories = std::mem::take(&mut self.files);
        let mut root = directories.remove("").unwrap_or_default();
        for (name, entries) in directories {
            root.insert(name, Entry::Directory(self.put_tree(&entries)?));
        }
        let tree = self.put_tree(&root)?;
        self.uploader.flush()?;
        self.uploader.verify()?;
        self.save_progress()?;
        self.repository.check_owner(&self.records.writer)?;
        let snapshot = describe(tree, Totals { uploaded_bytes: self.uploader.uploaded_bytes, ..self.totals });
        let (id, bytes) = self.repository.add_json(Folder::Snapshots, &snapshot)?;
        self.repository.read_range(Folder::Snapshots, id, bytes - 1, 1)?;
        Ok(id)
    }

    /// Has the log accept the packs so far, so that another attempt need not send them again.
    pub fn save_progress(&mut self) -> Result<()> {
        if self.uploader.has_unlisted() {
            self.repository.check_owner(&self.records.writer)?;
        }
        if let Some(index) = self.uploader.write_index()? {
            self.log.accept(&[index], &[])?;
        }
        self.checkpoint = (Instant::now(), self.uploader.uploaded_bytes);
        Ok(())
    }

    /// None for a chunk of zeros.
    fn read_chunk(&mut self, file: &File, offset: u64, chunk: &mut [u8]) -> Result<Option<Id>> {
        file.read_exact_at(chunk, offset).map_err(Error::Source)?;
        self.totals.read_bytes += chunk.len() as u64;
        if is_zero(chunk) { Ok(None) } else { self.put(chunk).map(Some) }
    }

    fn advance(&mut self, bytes: u64) -> Result<()> {
        self.done_bytes += bytes;
        self.lock.refresh_if_due()?;
        let (since, before_bytes) = self.checkpoint;
        let is_due = since.elapsed() >= CHECKPOINT_AFTER
            || self.uploader.uploaded_bytes - before_bytes >= CHECKPOINT_BYTES;
        if self.uploader.is_index_full() || is_due && self.uploader.has_unlisted() {
            self.save_progress()?;
        }
        self.log.progress(Step::Saving, self.done_bytes, self.total_bytes.max(self.done_bytes))
    }

    fn put(&mut self, chunk: &[u8]) -> Result<Id> {
        let id = Id::of(chunk);
        if !self.known.contains(Kind::Data, id) {
            self.uploader.put(Kind::Data, id, chunk)?;
            self.known.insert(Kind::Data, id);
        }
        Ok(id)
    }

    fn put_tree(&mut self, entries: &Entries) -> Result<Id> {
        let (id, length) = Id::of_stream(|hasher| tree::write(entries, hasher));
        if !self.known.contains(Kind::Tree, id) {
            self.uploader.put_tree(id, length, entries)?;
            self.known.insert(Kind::Tree, id);
        }
        Ok(id)
    }

    fn add_entry(&mut self, path: &str, list: ChunkList) {
        self.totals.data_bytes += list.data_bytes();
        let (directory, name) = path.split_once('/').unwrap_or(("", path));
        self.files.entry(directory.to_owned()).or_default().insert(name.to_owned(), Entry::File(list));
    }
}

impl Earlier<'_> {
    /// The chunk that was in `range`, if that has not changed. The inner none stands for zeros.
    fn unchanged(&self, range: Range<u64>) -> Option<Option<Id>> {
        let next_change =
            self.changed.get(self.changed.partition_point(|changed| changed.end <= range.start));
        let is_same = next_change.is_none_or(|changed| changed.start >= range.end)
            && self.chunks.length_at(range.start) == range.end - range.start;
        is_same.then(|| self.chunks.id_at(range.start))
    }
}

pub(crate) fn is_zero(chunk: &[u8]) -> bool {
    chunk.chunks(256).all(|part| part.iter().fold(0, |all, byte| all | byte) == 0)
}

/// The next range at or after `offset` that is not a hole.
pub(crate) fn next_data(file: &File, offset: u64, file_bytes: u64) -> io::Result<Option<Range<u64>>> {
    if offset >= file_bytes {
        return Ok(None);
    }
    match lseek(file, offset.cast_signed(), Whence::SeekData) {
        Ok(start) => Ok(Some(
            start.cast_unsigned()..lseek(file, start, Whence::SeekHole)?.cast_unsigned().min(file_bytes),
        )
        .filter(|data| !data.is_empty())),
        Err(Errno::ENXIO) => Ok(None),
        Err(error) => Err(error.into()),
    }
}
