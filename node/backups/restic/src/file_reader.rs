//! Reads one file of a snapshot, from its beginning or at any offset.

mod salvage;

use std::collections::VecDeque;
use std::ops::Range;

use self::salvage::Salvage;
use crate::chunks::zeros_length;
use crate::error::{Error, Result};
use crate::id::Id;
use crate::pack::Kind;
use crate::reader::Reader;
use crate::tree::Chunks;
use crate::writer::is_zero;

/// How many chunks are read to estimate the space of a file.
const SAMPLES: u64 = 64;
const PAGE_BYTES: usize = 4096;
/// How many further chunks one request may fetch, when reading in order and when not.
const AHEAD: usize = 512;
const AHEAD_AT_RANDOM: usize = 16;
/// A file system is read in blocks, many of which are in the same few chunks.
const RECENT_CHUNKS: usize = 16;

pub enum Piece {
    Data(Vec<u8>),
    Zeros(u64),
}

pub struct FileReader {
    reader: Reader,
    chunks: Chunks,
    /// The part of `chunks` that belongs to this file.
    content: Range<usize>,
    data_bytes: u64,
    /// The offset of each chunk, and the end.
    offsets: Vec<u64>,
    next: usize,
    in_order: usize,
    recent: VecDeque<(usize, Piece)>,
    salvage: Option<Salvage>,
}

impl Reader {
    /// Opens the file at `path` in a snapshot.
    pub fn open(self, snapshot: Id, path: &str) -> Result<FileReader> {
        let mut file = self.into_files();
        file.switch_to(snapshot, path).map(|()| file)
    }

    /// An empty file, for [`FileReader::switch_to`].
    pub fn into_files(self) -> FileReader {
        FileReader {
            reader: self,
            chunks: Chunks::default(),
            content: 0..0,
            data_bytes: 0,
            offsets: vec![0],
            next: 0,
            in_order: 0,
            recent: VecDeque::new(),
            salvage: None,
        }
    }
}

impl FileReader {
    /// From now on, reads damaged and missing chunks as zeros. Each file was saved with one of `chunk_sizes`.
    pub fn salvage(&mut self, chunk_sizes: Vec<u32>) {
        self.salvage = Some(Salvage::new(chunk_sizes));
    }

    /// The parts of the current file that a salvage has read as zeros so far.
    pub fn lost(&self) -> &[Range<u64>] {
        self.salvage.as_ref().map(|salvage| salvage.lost.as_slice()).unwrap_or_default()
    }

    /// The first damage that a salvage has passed.
    pub fn into_damage(self) -> Option<Error> {
        self.salvage?.first_damage
    }

    /// Continues with another file, without reading the index again.
    pub fn switch_to(&mut self, snapshot: Id, path: &str) -> Result<()> {
        let (node, chunks) = self.reader.node(snapshot, path)?;
        let content = node.content.ok_or_else(|| Error::NoFile(path.to_owned()))?;
        let (mut offsets, mut end, mut zero_bytes) = (Vec::with_capacity(content.len() + 1), 0, 0);
        offsets.push(0);
        for at in content.clone() {
            let id = Id(chunks.get(at)?);
            let zeros = zeros_length(id);
            zero_bytes += zeros.unwrap_or(0);
            end += match (zeros, &mut self.salvage) {
                (Some(length), _) => length,
                (None, Some(salvage)) => salvage.attempt(&mut self.reader, |it| it.length(id))?.unwrap_or(0),
                (None, None) => self.reader.length(id)?,
            };
            offsets.push(end);
        }
        if let Some(salvage) = &mut self.salvage {
            salvage.lost.clear();
            if end != node.size
                && let Some(filled) = salvage.fill_lengths(&offsets, node.size)
            {
                (offsets, end) = (filled, node.size);
            }
        }
        if end != node.size {
            return Err(Error::Damaged {
                place: format!("the list of the chunks of {path}"),
                file: snapshot,
            });
        }
        (self.chunks, self.offsets, self.next) = (chunks, offsets, 0);
        (self.content, self.data_bytes) = (content, end - zero_bytes);
        self.recent.clear();
        Ok(())
    }

    pub fn file_bytes(&self) -> u64 {
        self.offsets.last().copied().unwrap_or(0)
    }

    /// Estimates the space of the restored file from evenly spread chunks. Their pages of zeros become holes too.
    pub fn allocated_bytes(&mut self) -> Result<u64> {
        let (mut passed_bytes, mut samples, mut read_bytes, mut used_bytes) = (0, 0, 0_u64, 0_u64);
        for at in 0..self.content.len() {
            if zeros_length(Id(self.chunks.get(self.content.start + at)?)).is_some() {
                continue;
            }
            passed_bytes += self.offsets[at + 1] - self.offsets[at];
            if passed_bytes > self.data_bytes.div_ceil(SAMPLES) * samples
                && let Piece::Data(bytes) = self.piece(at, 0)?
            {
                let used = bytes.chunks(PAGE_BYTES).filter(|page| !is_zero(page));
                used_bytes += used.map(|page| page.len() as u64).sum::<u64>();
                read_bytes += bytes.len() as u64;
                samples += 1;
            }
        }
        Ok((u128::from(self.data_bytes) * u128::from(used_bytes) / u128::from(read_bytes.max(1))) as u64)
    }

    /// Continues at `offset`, where a piece of an earlier reading of this file has ended.
    pub fn resume_at(&mut self, offset: u64) {
        self.next = self.offsets.partition_point(|start| *start < offset);
    }

    /// The next part of the file. None at its end.
    pub fn next_piece(&mut self) -> Result<Option<Piece>> {
        let piece = (self.next < self.content.len()).then(|| self.piece(self.next, AHEAD)).transpose()?;
        self.next += usize::from(piece.is_some());
        Ok(piece)
    }

    /// Reads the rest of a file that fits into memory.
    pub fn read_to_end(&mut self) -> Result<Vec<u8>> {
        let mut all = Vec::new();
        while let Some(piece) = self.next_piece()? {
            match piece {
                Piece::Data(bytes) => all.extend(bytes),
                Piece::Zeros(length) => all.resize(all.len() + length as usize, 0),
            }
        }
        Ok(all)
    }

    /// Fills `buffer` from `offset` on. Bytes beyond the end of the file are zeros.
    pub fn read_at(&mut self, mut offset: u64, mut buffer: &mut [u8]) -> Result<()> {
        while !buffer.is_empty() && offset < self.file_bytes() {
            let at = self.offsets.partition_point(|start| *start <= offset) - 1;
            let piece = match self
                .recent
                .iter()
                .position(|(of, _)| *of == at)
                .and_then(|found| self.recent.remove(found))
            {
                Some((_, piece)) => piece,
                None => {
                    // The longer the reads have been in order, the more is fetched ahead.
                    let is_next = self.recent.front().is_some_and(|(latest, _)| latest + 1 == at);
                    self.in_order = if is_next { self.in_order + 1 } else { 0 };
                    self.piece(at, self.in_order.clamp(AHEAD_AT_RANDOM, AHEAD))?
                }
            };
            let length = (self.offsets[at + 1] - offset).min(buffer.len() as u64) as usize;
            let (part, rest) = buffer.split_at_mut(length);
            match &piece {
                Piece::Data(bytes) => {
                    part.copy_from_slice(&bytes[(offset - self.offsets[at]) as usize..][..length])
                }
                Piece::Zeros(_) => part.fill(0),
            }
            self.recent.truncate(RECENT_CHUNKS);
            self.recent.push_front((at, piece));
            (offset, buffer) = (offset + length as u64, rest);
        }
        buffer.fill(0);
        Ok(())
    }

    fn piece(&mut self, at: usize, ahead: usize) -> Result<Piece> {
        let (chunks, later) = (&self.chunks, self.content.start + at + 1..self.content.end);
        let id = Id(chunks.get(later.start - 1)?);
        let next = || later.clone().take(ahead).map(|at| chunks.get(at).map(Id)).collect::<Result<Vec<_>>>();
        if let Some(length) = zeros_length(id) {
            return Ok(Piece::Zeros(length));
        }
        let read = |reader: &mut Reader| reader.blob(Kind::Data, id, &next).map(Piece::Data);
        let Some(salvage) = &mut self.salvage else { return read(&mut self.reader) };
        let (start, end) = (self.offsets[at], self.offsets[at + 1]);
        Ok(salvage.attempt(&mut self.reader, read)?.unwrap_or_else(|| {
            salvage.lose(start..end);
            Piece::Zeros(end - start)
        }))
    }
}
