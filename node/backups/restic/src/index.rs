//! The index: where each blob is. The locations are in a temporary file, and memory holds 8 bytes for each blob.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::error::{Result, unless_lost};
use crate::id::Id;
use crate::pack::{Blob, Kind, Pack};
use crate::repository::{Folder, Repository};
use crate::scratch::ScratchList;

/// Most blobs in an index file that Holm writes. restic keeps these files below 8 MiB.
pub const FILE_BLOBS_MAX: usize = 50_000;
/// An id, four numbers and the kind.
const RECORD_BYTES: usize = 49;

#[derive(Default, Serialize, Deserialize)]
pub struct IndexFile {
    pub packs: Vec<Pack>,
}

#[derive(Clone, Copy)]
pub struct Location {
    pub blob: Blob,
    /// A position in [`Index::packs`].
    pub pack: u32,
    /// Numbers all copies of all blobs, pack after pack.
    pub position: usize,
}

pub struct IndexedPack {
    pub id: Id,
    /// The size that it must have.
    pub bytes: u64,
    /// The size without the header.
    pub blob_bytes: u64,
    /// The positions of its blobs.
    pub blobs: Range<usize>,
}

#[derive(Default)]
pub struct Index {
    /// In the order in which they were loaded.
    pub packs: Vec<IndexedPack>,
    locations: ScratchList<RECORD_BYTES>,
    /// The beginning of each blob's id with its position, sorted. Only the whole id in the location identifies a blob.
    keys: Vec<(u32, u32)>,
    /// The packs that each index file lists.
    pub files: Vec<(Id, Vec<u32>)>,
    /// The index files that are missing or damaged.
    pub unreadable: BTreeSet<Id>,
    /// The size of each pack in the store.
    pub stored: BTreeMap<Id, u64>,
    positions: HashMap<Id, u32>,
}

impl Index {
    /// Loads the index files `ids`, and then lists the packs. `on_file` can stop the work.
    pub fn load(
        repository: &Repository,
        ids: impl IntoIterator<Item = Id>,
        mut on_file: impl FnMut() -> Result<()>,
    ) -> Result<Self> {
        let mut index = Self { locations: ScratchList::new(&repository.cache), ..Self::default() };
        for id in ids {
            on_file()?;
            match repository.load_json::<IndexFile>(Folder::Index, id) {
                Ok(file) => {
                    let packs = file.packs.into_iter().map(|pack| index.add(&pack)).collect();
                    index.files.push((id, packs));
                }
                Err(error) if error.is_damage() => _ = index.unreadable.insert(id),
                Err(error) => return Err(error),
            }
        }
        index.stored =
            repository.list(Folder::Data)?.into_iter().map(|(id, file)| (id, file.bytes)).collect();
        // A listing can omit a file that the store has.
        for pack in &index.packs {
            if let Entry::Vacant(entry) = index.stored.entry(pack.id) {
                on_file()?;
                if unless_lost(repository.read_range(Folder::Data, pack.id, pack.bytes - 1, 1))?.is_some() {
                    entry.insert(pack.bytes);
                }
            }
        }
        index.sort()?;
        Ok(index)
    }

    /// Adds the packs that no index file lists, from their own headers. Returns those whose headers are damaged.
    pub fn add_unlisted_packs(
        &mut self,
        repository: &Repository,
        mut on_pack: impl FnMut() -> Result<()>,
    ) -> Result<BTreeSet<Id>> {
        let mut unreadable = BTreeSet::new();
        for (id, bytes) in self.unlisted_packs().collect::<Vec<_>>() {
            on_pack()?;
            match Pack::read_header(repository, id, bytes) {
                Ok(pack) => _ = self.add(&pack),
                Err(error) if error.is_damage() => _ = unreadable.insert(id),
                Err(error) => return Err(error),
            }
        }
        self.sort()?;
        Ok(unreadable)
    }

    pub fn unlisted_packs(&self) -> impl Iterator<Item = (Id, u64)> {
        self.stored.iter().map(|(id, bytes)| (*id, *bytes)).filter(|(id, _)| !self.positions.contains_key(id))
    }

    pub fn blob_count(&self) -> usize {
        self.locations.count()
    }

    /// All copies of a blob, in the order of their packs.
    pub fn find(&self, kind: Kind, id: Id) -> Result<Vec<Location>> {
        self.find_among(&(0..self.blob_count()), kind, id)
    }

    pub fn find_among(&self, positions: &Range<usize>, kind: Kind, id: Id) -> Result<Vec<Location>> {
        let (wanted, mut found) = (key_of(id), Vec::new());
        let rest = &self.keys[self.keys.partition_point(|(key, _)| *key < wanted)..];
        let candidates = rest.iter().take_while(|(key, _)| *key == wanted).map(|(_, at)| *at as usize);
        for position in candidates.filter(|at| positions.contains(at)) {
            let at = self.location(position)?;
            found.extend(((at.blob.kind, at.blob.id) == (kind, id)).then_some(at));
        }
        Ok(found)
    }

    /// In the order of their offsets.
    pub fn blobs_of(&self, pack: &IndexedPack) -> Result<Vec<Location>> {
        let mut all = pack.blobs.clone().map(|at| self.location(at)).collect::<Result<Vec<_>>>()?;
        all.sort_unstable_by_key(|at| at.blob.offset);
        Ok(all)
    }

    pub fn pack(&self, at: &Location) -> &IndexedPack {
        &self.packs[at.pack as usize]
    }

    pub fn is_stored(&self, pack: &IndexedPack) -> bool {
        self.stored.contains_key(&pack.id)
    }

    /// Whether the store has the pack at its size, and no check has found it `damaged`.
    pub fn is_intact(&self, pack: &IndexedPack, damaged: &BTreeSet<Id>) -> bool {
        self.stored.get(&pack.id) == Some(&pack.bytes) && !damaged.contains(&pack.id)
    }

    fn add(&mut self, pack: &Pack) -> u32 {
        if let Some(known) = self.positions.get(&pack.id) {
            return *known;
        }
        let (position, start) = (self.packs.len() as u32, self.blob_count());
        for blob in &pack.blobs {
            let numbers =
                [blob.offset, blob.length, blob.uncompressed_length, position].map(u32::to_le_bytes);
            let mut record = [0; RECORD_BYTES];
            record[..32].copy_from_slice(&blob.id.0);
            record[32..48].copy_from_slice(numbers.as_flattened());
            record[48] = u8::from(blob.kind == Kind::Tree);
            self.locations.push(record);
        }
        let (blob_bytes, blobs) =
            (pack.blobs.iter().map(|blob| u64::from(blob.length)).sum(), start..self.blob_count());
        self.packs.push(IndexedPack { id: pack.id, bytes: pack.bytes(), blob_bytes, blobs });
        self.positions.insert(pack.id, position);
        position
    }

    fn location(&self, position: usize) -> Result<Location> {
        let record = self.locations.get(position)?;
        let id = Id(*record.first_chunk().expect("a record begins with an id"));
        let [offset, length, uncompressed_length, pack] =
            std::array::from_fn(|at| u32::from_le_bytes(record[32..].as_chunks().0[at]));
        let kind = if record[48] == 0 { Kind::Data } else { Kind::Tree };
        Ok(Location { blob: Blob { id, kind, offset, length, uncompressed_length }, pack, position })
    }

    fn sort(&mut self) -> Result<()> {
        if self.keys.len() == self.blob_count() {
            return Ok(());
        }
        // Growing would copy the list.
        self.keys = Vec::new();
        let mut keys = Vec::with_capacity(self.blob_count());
        for position in self.packs.iter().flat_map(|pack| pack.blobs.clone()) {
            let short = u32::try_from(position).expect("a repository has fewer than 2^32 blobs");
            keys.push((key_of(self.location(position)?.blob.id), short));
        }
        keys.sort_unstable();
        self.keys = keys;
        Ok(())
    }
}

fn key_of(Id([a, b, c, d, ..]): Id) -> u32 {
    u32::from_le_bytes([a, b, c, d])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blobs_with_the_same_key_stay_apart() {
        let id = |last: u8| Id(std::array::from_fn(|at| if at == 31 { last } else { 0 }));
        let mut index = Index::default();
        for (pack, kind, last) in
            [(0, Kind::Data, 1), (1, Kind::Data, 2), (2, Kind::Tree, 1), (3, Kind::Data, 1)]
        {
            let blob = Blob { id: id(last), kind, offset: 0, length: 40, uncompressed_length: 0 };
            index.add(&Pack { id: id(pack), blobs: vec![blob] });
        }
        index.sort().unwrap();
        let packs =
            |last| index.find(Kind::Data, id(last)).unwrap().iter().map(|at| at.pack).collect::<Vec<_>>();
        assert_eq!([1, 2, 3].map(packs), [vec![0, 3], vec![1], vec![]]);
    }
}
