//! Writes one backup: packs, then their index files, and the snapshot last.
//!
//! It relies only on index files that the log has accepted, and on packs that are in the store at their full size.

use std::collections::{BTreeMap, HashSet};
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::unistd::{Whence, lseek};

use crate::chunks::{ChunkList, zeros_id};
use crate::error::{Error, Result};
use crate::id::Id;
use crate::index::Index;
use crate::lock::Lock;
use crate::log::{Log, Records, Step};
use crate::pack::Kind;
use crate::repository::{Folder, Repository};
use crate::snapshot::Snapshot;
use crate::tree::{self, Node};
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
    /// The blobs that the store has, in order.
    known: Vec<(Kind, Id)>,
    added: HashSet<(Kind, Id)>,
    uploader: Uploader<'a>,
    checkpoint: (Instant, u64),
    /// The files by directory. The root is `""`.
    files: BTreeMap<String, Vec<Node>>,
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
        // The cache can have an index file that the store has lost.
        let listed = repository.list(Folder::Index)?;
        repository.cache.retain(Folder::Index.name(), |id| listed.contains_key(&id));
        let usable = records
            .indexes
            .iter()
            .copied()
            .filter(|id| listed.contains_key(id) && !records.damaged.contains(id));
        let index = Index::load(repository, usable, || {
            lock.refresh_if_due().and_then(|()| log.progress(Step::ReadingIndex, 0, 0))
        })?;
        let is_intact: Vec<bool> =
            index.packs.iter().map(|pack| index.is_intact(pack, &records.damaged)).collect();
        let intact = index.locations.into_iter().filter(|at| is_intact[at.pack as usize]);
        let mut uploader = Uploader::new(repository);
        // A cut loses the pack that is being sent.
        uploader.pack_bytes = bytes_per_s
            .map_or(PACK_BYTES, |rate| rate.saturating_mul(10).clamp(1 << 20, PACK_BYTES as u64) as usize);
        Ok(Self {
            repository,
            log,
            records,
            lock,
            known: intact.map(|at| (at.blob.kind, at.blob.id)).collect(),
            added: HashSet::new(),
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
        let content =
            bytes.chunks(PIECE_BYTES).map(|piece| self.put(Kind::Data, piece)).collect::<Result<_>>()?;
        self.totals.data_bytes += bytes.len() as u64;
        self.add_node(path, bytes.len() as u64, content);
        Ok(())
    }

    /// Adds a file that does not change meanwhile. `path` has at most one directory.
    pub fn add_file(
        &mut self,
        path: &str,
        file: &File,
        chunk_bytes: u32,
        earlier: Option<Earlier<'_>>,
    ) -> Result<ChunkList> {
        let file_bytes = file.metadata().map_err(Error::Source)?.len();
        let earlier = earlier.filter(|earlier| earlier.chunks.chunk_bytes == chunk_bytes);
        let reuses = earlier.map_or(0, |earlier| earlier.chunks.reuses.saturating_add(1));
        let mut list = ChunkList { file_bytes, chunk_bytes, reuses, chunks: Vec::new() };
        let (mut buffer, mut offset) = (vec![0; chunk_bytes as usize], 0);
        while let Some(data) = next_data(file, offset, file_bytes).map_err(Error::Source)? {
            offset = data.start - data.start % u64::from(chunk_bytes);
            while offset < data.end {
                let length = list.length_at(offset);
                let id = match earlier.and_then(|earlier| earlier.unchanged(offset..offset + length)) {
                    Some(None) => None,
                    Some(Some(id)) if self.has(Kind::Data, id) => Some(id),
                    _ => self.read_chunk(file, offset, &mut buffer[..length as usize])?,
                };
                list.chunks.extend(id.map(|id| (offset, id)));
                offset += length;
                self.advance(length)?;
            }
        }
        let (content, zeros) = list.content();
        for length in zeros {
            if !self.has(Kind::Data, zeros_id(length)) {
                self.put(Kind::Data, &vec![0; length as usize])?;
            }
        }
        self.totals.data_bytes += list.data_bytes();
        self.add_node(path, file_bytes, content);
        Ok(list)
    }

    /// Stores the trees and the snapshot that `describe` makes for the root tree. The backup counts when the log has its id.
    pub fn finish(mut self, describe: impl FnOnce(Id, Totals) -> Snapshot) -> Result<Id> {
        let mut directories = std::mem::take(&mut self.files);
        let mut root = directories.remove("").unwrap_or_default();
        for (name, nodes) in directories {
            root.push(Node::directory(&name, self.put(Kind::Tree, &tree::encode(nodes))?));
        }
        let tree = self.put(Kind::Tree, &tree::encode(root))?;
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
        let is_zero = chunk.chunks(256).all(|part| part.iter().fold(0, |all, byte| all | byte) == 0);
        if is_zero { Ok(None) } else { self.put(Kind::Data, chunk).map(Some) }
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

    fn has(&self, kind: Kind, id: Id) -> bool {
        self.known.binary_search(&(kind, id)).is_ok() || self.added.contains(&(kind, id))
    }

    fn put(&mut self, kind: Kind, plain: &[u8]) -> Result<Id> {
        let id = Id::of(plain);
        if !self.has(kind, id) {
            self.uploader.put(kind, id, plain)?;
            self.added.insert((kind, id));
        }
        Ok(id)
    }

    fn add_node(&mut self, path: &str, size: u64, content: Vec<Id>) {
        let (directory, name) = path.split_once('/').unwrap_or(("", path));
        self.files.entry(directory.to_owned()).or_default().push(Node::file(name, size, content));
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

/// The next range at or after `offset` that is not a hole.
fn next_data(file: &File, offset: u64, file_bytes: u64) -> io::Result<Option<Range<u64>>> {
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
