//! Files as chunks of a fixed size. A change then stays within its chunks, and holes need not be read.

use std::collections::BTreeSet;
use std::sync::OnceLock;

use crate::id::Id;

/// restic restores a file with holes only if it contains a chunk of exactly this many zeros.
const SPARSE_MARKER: u64 = 512 << 10;
/// The sizes in which holes are stored.
const ZEROS: [u64; 5] = [8 << 20, 1 << 20, SPARSE_MARKER, 256 << 10, 64 << 10];
const ENTRY_BYTES: usize = 40;

/// The chunk size for a new disk. It keeps the list of a full disk at about two million chunks.
pub fn chunk_bytes_for(disk_bytes: u64) -> u32 {
    match disk_bytes.div_ceil(1 << 30) {
        0..=128 => 64 << 10,
        129..=512 => 256 << 10,
        _ => 1 << 20,
    }
}

/// The chunks of a file that are not all zeros.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChunkList {
    pub file_bytes: u64,
    pub chunk_bytes: u32,
    /// How many backups in a row have relied on the list before this one.
    pub reuses: u32,
    /// Offsets and ids, in order.
    pub(crate) chunks: Vec<(u64, Id)>,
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

    /// All chunks of the file, and the lengths of the zeros among them.
    pub(crate) fn content(&self) -> (Vec<Id>, BTreeSet<u64>) {
        let (mut ids, mut zeros, mut at) = (Vec::with_capacity(self.chunks.len()), BTreeSet::new(), 0);
        for (offset, id) in
            self.chunks.iter().map(|(offset, id)| (*offset, Some(*id))).chain([(self.file_bytes, None)])
        {
            while at < offset {
                let gap = offset - at;
                let marker = Some(SPARSE_MARKER).filter(|marker| *marker <= gap && !zeros.contains(marker));
                let length = marker.or(ZEROS.into_iter().find(|length| *length <= gap)).unwrap_or(gap);
                zeros.insert(length);
                ids.push(zeros_id(length));
                at += length;
            }
            ids.extend(id);
            at += self.length_at(offset);
        }
        (ids, zeros)
    }

    /// The list as bytes with a checksum.
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(48 + ENTRY_BYTES * self.chunks.len());
        bytes.extend(self.file_bytes.to_le_bytes());
        bytes.extend([self.chunk_bytes, self.reuses].map(u32::to_le_bytes).as_flattened());
        for (offset, id) in &self.chunks {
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
        let entry =
            |entry: &[u8]| Some((u64::from_le_bytes(*entry.first_chunk()?), Id(*entry.last_chunk()?)));
        Some(Self {
            file_bytes: u64::from_le_bytes(*file_bytes),
            chunk_bytes: u32::from_le_bytes(*chunk_bytes),
            reuses: u32::from_le_bytes(*reuses),
            chunks: rest.chunks_exact(ENTRY_BYTES).map(entry).collect::<Option<_>>()?,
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
    fn holes_are_few_large_chunks_and_include_the_marker() {
        let data = Id([1; 32]);
        let chunks = vec![(64 << 10, data), (10 << 20, data)];
        let list =
            ChunkList { file_bytes: (10 << 20) + (64 << 10) + 5, chunk_bytes: 64 << 10, reuses: 3, chunks };
        let lengths: Vec<_> =
            list.content().0.into_iter().map(|id| zeros_length(id).map_or(0, |it| it >> 10)).collect();
        assert_eq!(lengths, [64, 0, 512, 8192, 1024, 256, 64, 64, 0, 0]);
        assert_eq!(list.content().0.last(), Some(&Id::of(&[0; 5])));
        let bytes = list.encode();
        assert_eq!(
            (ChunkList::decode(&bytes), ChunkList::decode(&bytes[..bytes.len() - 40])),
            (Some(list), None)
        );
    }
}
