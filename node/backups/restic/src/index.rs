//! The index: where each blob is. In memory it is one sorted list, with 52 bytes for each blob.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde::{Deserialize, Serialize};

use crate::error::{Result, unless_lost};
use crate::id::Id;
use crate::pack::{Blob, Kind, Pack};
use crate::repository::{Folder, Repository};

/// Most blobs in an index file that Holm writes. restic keeps these files below 8 MiB.
pub const FILE_BLOBS_MAX: usize = 50_000;

#[derive(Default, Serialize, Deserialize)]
pub struct IndexFile {
    pub packs: Vec<Pack>,
}

#[derive(Clone, Copy)]
pub struct Location {
    pub blob: Blob,
    /// A position in [`Index::packs`].
    pub pack: u32,
}

pub struct IndexedPack {
    pub id: Id,
    /// The size that it must have.
    pub bytes: u64,
    pub blobs: usize,
}

#[derive(Default)]
pub struct Index {
    /// In the order in which they were loaded.
    pub packs: Vec<IndexedPack>,
    /// Sorted by kind, id and pack.
    pub locations: Vec<Location>,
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
        let mut index = Self::default();
        for id in ids {
            on_file()?;
            match repository.load_json::<IndexFile>(Folder::Index, id) {
                Ok(file) => {
                    let packs = file.packs.into_iter().map(|pack| index.add(pack)).collect();
                    index.files.push((id, packs));
                }
                Err(error) if error.is_damage() => _ = index.unreadable.insert(id),
                Err(error) => return Err(error),
            }
        }
        index.sort();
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
                Ok(pack) => _ = self.add(pack),
                Err(error) if error.is_damage() => _ = unreadable.insert(id),
                Err(error) => return Err(error),
            }
        }
        self.sort();
        Ok(unreadable)
    }

    pub fn unlisted_packs(&self) -> impl Iterator<Item = (Id, u64)> {
        self.stored.iter().map(|(id, bytes)| (*id, *bytes)).filter(|(id, _)| !self.positions.contains_key(id))
    }

    /// The positions in [`Index::locations`] of all copies of a blob.
    pub fn positions_of(&self, kind: Kind, id: Id) -> std::ops::Range<usize> {
        let start = self.locations.partition_point(|at| (at.blob.kind, at.blob.id) < (kind, id));
        start
            ..start
                + self.locations[start..]
                    .iter()
                    .take_while(|at| (at.blob.kind, at.blob.id) == (kind, id))
                    .count()
    }

    pub fn find(&self, kind: Kind, id: Id) -> &[Location] {
        &self.locations[self.positions_of(kind, id)]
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

    fn add(&mut self, pack: Pack) -> u32 {
        *self.positions.entry(pack.id).or_insert_with(|| {
            let position = self.packs.len() as u32;
            self.packs.push(IndexedPack { id: pack.id, bytes: pack.bytes(), blobs: pack.blobs.len() });
            self.locations.extend(pack.blobs.into_iter().map(|blob| Location { blob, pack: position }));
            position
        })
    }

    fn sort(&mut self) {
        self.locations.sort_unstable_by_key(|at| (at.blob.kind, at.blob.id, at.pack));
    }
}
