//! Files as chunks of a fixed size. A change then stays within its chunks, and holes need not be read.

use std::sync::{Arc, OnceLock};

use crate::id::Id;

/// restic restores a file with holes only if it contains a chunk of exactly this many zeros.
const SPARSE_MARKER: u64 = 512 << 10;
/// The sizes in which holes are stored.
const ZEROS: [u64; 5] = [8 << 20, 1 << 20, SPARSE_MARKER, 256 << 10, 64 << 10];
const ENTRY_BYTES: usize = 40;
/// The chunks of one directory, which bound the memory of a backup and the size of its tree.
const DIRECTORY_CHUNKS_MAX: u64 = 3 << 20;
/// Larger chunks would save too little on a file with this many.
const FEW_CHUNKS: u64 = 128 << 10;
/// restic's largest chunk.
const CHUNK_BYTES_MAX: u32 = 8 << 20;

/// The chunk size for a new disk. It keeps the list of a full disk at about two million chunks.
pub fn chunk_bytes_for(disk_bytes: u64) -> u32 {
    match disk_bytes.div_ceil(1 << 30) {
        0..=128 => 64 << 10,
        129..=512 => 256 << 10,
        _ => 1 << 20,
    }
}

/// The chunk sizes for the files of one directory, from the size of each file and its chunk size so far.
///
/// A file with a new chunk size is uploaded again, so sizes change only if the directory has too many chunks.
pub fn chunk_sizes(files: &[(u64, Option<u32>)]) -> Vec<u32> {
    let initial = |(bytes, earlier): &(u64, Option<u32>)| {
        earlier.filter(|size| (4 << 10..=CHUNK_BYTES_MAX).contains(size)).unwrap_or(chunk_bytes_for(*bytes))
    };
    let mut sizes: Vec<u32> = files.iter().map(initial).collect();
    loop {
        let count = |at: usize| files[at].0.div_ceil(sizes[at].into());
        let is_over = (0..files.len()).map(count).sum::<u64>() > DIRECTORY_CHUNKS_MAX;
        let candidates =
            (0..files.len()).filter(|at| sizes[*at] < CHUNK_BYTES_MAX && count(*at) > FEW_CHUNKS);
        let Some(at) = candidates.max_by_key(|at| count(*at)).filter(|_| is_over) else { return sizes };
        sizes[at] = (4 * sizes[at]).clamp(chunk_bytes_for(files[at].0), CHUNK_BYTES_MAX);
    }
}

/// The chunks of a file that are not all zeros.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChunkList {
    pub file_bytes: u64,
    pub chunk_bytes: u32,
    /// How many backups in a row have relied on the list before this one.
    pub reuses: u32,
    /// Offsets and ids, in order. The writer shares them with its caller.
    pub(crate) chunks: Arc<Vec<(u64, Id)>>,
}

impl ChunkList {
    pub(crate) fn length_at(&self, offset: u64) -> u64 {
        self.file_bytes.saturating_sub(offset).min(self.chunk_bytes.into())
    }

    pub(crate) fn id_at(&self, offset: u64) -> Option<Id> {
        self.chunks.binary_search_by_key(&offset, |(at, _)| *at).ok().map(|found| self.chunks[found].1)
    }

    pub(crate) fn data_bytes(&self) -> u64 {
        self.chunks.iter().map(|(offset, _)| self.length_at(*offset)).sum()
    }

    /// All chunks of the file. Those that are zeros come with their length.
    pub(crate) fn content(&self) -> impl Iterator<Item = (Id, Option<u64>)> {
        let (mut chunks, mut at, mut has_marker) = (self.chunks.iter().peekable(), 0, false);
        std::iter::from_fn(move || {
            let gap = chunks.peek().map_or(self.file_bytes, |(offset, _)| *offset) - at;
            if gap == 0 {
                at += self.length_at(at);
                return chunks.next().map(|(_, id)| (*id, None));
            }
            let marker = Some(SPARSE_MARKER).filter(|marker| *marker <= gap && !has_marker);
            let length = marker.or(ZEROS.into_iter().find(|length| *length <= gap)).unwrap_or(gap);
            has_marker |= marker.is_some();
            at += length;
            Some((zeros_id(length), Some(length)))
        })
    }

    /// The list as bytes with a checksum.
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(48 + ENTRY_BYTES * self.chunks.len());
        bytes.extend(self.file_bytes.to_le_bytes());
        bytes.extend([self.chunk_bytes, self.reuses].map(u32::to_le_bytes).as_flattened());
        for (offset, id) in self.chunks.iter() {
            bytes.extend(offset.to_le_bytes().into_iter().chain(id.0));
        }
        bytes.extend(Id::of(&bytes).0);
        bytes
    }

    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (bytes, _) =
            bytes.split_last_chunk().filter(|(bytes, checksum)| Id::of(bytes).0 == **checksum)?;
        let (file_bytes, rest) = bytes.split_first_chunk()?;
        let (chunk_bytes, rest) = rest.split_first_chunk()?;
        let (reuses, rest) = rest.split_first_chunk()?;
        let entry = |entry: &[u8; ENTRY_BYTES]| {
            Some((u64::from_le_bytes(*entry.first_chunk()?), Id(*entry.last_chunk()?)))
        };
        let mut chunks = Vec::with_capacity(rest.len() / ENTRY_BYTES);
        chunks.extend(rest.as_chunks::<ENTRY_BYTES>().0.iter().filter_map(entry));
        Some(Self {
            file_bytes: u64::from_le_bytes(*file_bytes),
            chunk_bytes: u32::from_le_bytes(*chunk_bytes),
            reuses: u32::from_le_bytes(*reuses),
            chunks: Arc::new(chunks),
        })
    }
}

pub fn zeros_id(length: u64) -> Id {
    static IDS: [OnceLock<Id>; ZEROS.len()] = [const { OnceLock::new() }; ZEROS.len()];
    let compute = || Id::of(&vec![0; length as usize]);
    ZEROS.iter().position(|known| *known == length).map_or_else(compute, |at| *IDS[at].get_or_init(compute))
}

/// The length of the zeros that have this id, if it is one of the usual ones.
pub fn zeros_length(id: Id) -> Option<u64> {
    ZEROS.into_iter().find(|length| zeros_id(*length) == id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunks_grow_only_when_a_directory_has_too_many() {
        let kib = |gib: &[u64]| -> Vec<u32> {
            let files: Vec<_> = gib.iter().map(|gib| (gib << 30, Some(64 << 10))).collect();
            chunk_sizes(&files).iter().map(|bytes| bytes >> 10).collect()
        };
        assert_eq!(kib(&[192, 0]), [64, 64]);
        assert_eq!(kib(&[20, 1024]), [64, 1024]);
        assert_eq!(kib(&[20, 128, 128, 128, 128]), [64, 256, 256, 256, 256]);
        assert_eq!(kib(&[8, 65536]), [64, 8192]);
        assert_eq!(chunk_sizes(&[(129 << 30, None), (1, Some(0))]), [256 << 10, 64 << 10]);
    }

    #[test]
    fn holes_are_few_large_chunks_and_include_the_marker() {
        let data = Id([1; 32]);
        let chunks = Arc::new(vec![(64 << 10, data), (10 << 20, data)]);
        let list =
            ChunkList { file_bytes: (10 << 20) + (64 << 10) + 5, chunk_bytes: 64 << 10, reuses: 3, chunks };
        let lengths: Vec<_> =
            list.content().map(|(id, _)| zeros_length(id).map_or(0, |it| it >> 10)).collect();
        assert_eq!(lengths, [64, 0, 512, 8192, 1024, 256, 64, 64, 0, 0]);
        assert_eq!(list.content().last(), Some((Id::of(&[0; 5]), Some(5))));
        let bytes = list.encode();
        assert_eq!(
            (ChunkList::decode(&bytes), ChunkList::decode(&bytes[..bytes.len() - 40])),
            (Some(list), None)
        );
    }
}
