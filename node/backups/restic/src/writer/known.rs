//! The set of blobs that a backup need not upload, with 12 bytes for each.
//!
//! A blob is represented by a hash of 112 bits, of which 16 select its bucket. The hash has a new random key in each backup, so
//! a guest cannot prepare a collision. With 2^24 known and 2^22 new blobs, the probability of an accidental one is 2^-66.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};

use crate::error::Result;
use crate::id::Id;
use crate::index::IndexFile;
use crate::log::Records;
use crate::pack::Kind;
use crate::repository::{Folder, Repository};

type Fingerprint = [u32; 3];

pub struct KnownBlobs {
    key: RandomState,
    /// Many small lists grow without a second copy of the whole set.
    buckets: Vec<Vec<Fingerprint>>,
}

impl KnownBlobs {
    pub fn empty() -> Self {
        Self { key: RandomState::new(), buckets: vec![Vec::new(); 1 << u16::BITS] }
    }

    /// The blobs in the intact packs of the accepted index files. `on_file` can stop the work.
    pub fn load(
        repository: &Repository,
        records: &Records,
        mut on_file: impl FnMut() -> Result<()>,
    ) -> Result<Self> {
        let mut known = Self::empty();
        // The cache can have an index file that the store has lost.
        let listed = repository.list(Folder::Index)?;
        repository.cache.retain(Folder::Index.name(), |id| listed.contains_key(&id));
        let mut stored: BTreeMap<Id, u64> =
            repository.list(Folder::Data)?.into_iter().map(|(id, file)| (id, file.bytes)).collect();
        for id in records.indexes.difference(&records.damaged).filter(|id| listed.contains_key(id)) {
            on_file()?;
            let file = match repository.load_json::<IndexFile>(Folder::Index, *id) {
                Err(error) if error.is_damage() => continue,
                loaded => loaded?,
            };
            for pack in file.packs {
                // Several index files can list the same pack.
                if stored.remove(&pack.id) == Some(pack.bytes()) && !records.damaged.contains(&pack.id) {
                    pack.blobs.iter().for_each(|blob| known.insert(blob.kind, blob.id));
                }
            }
        }
        Ok(known)
    }

    pub fn contains(&self, kind: Kind, id: Id) -> bool {
        let (at, fingerprint) = self.locate(kind, id);
        self.buckets[at].contains(&fingerprint)
    }

    pub fn insert(&mut self, kind: Kind, id: Id) {
        let (at, fingerprint) = self.locate(kind, id);
        let bucket = &mut self.buckets[at];
        if bucket.len() == bucket.capacity() {
            // Doubling would leave up to half of the memory unused.
            bucket.reserve_exact(4 + bucket.len() / 8);
        }
        bucket.push(fingerprint);
    }

    fn locate(&self, kind: Kind, id: Id) -> (usize, Fingerprint) {
        let [low, high] = [false, true].map(|half| self.key.hash_one((half, kind, id)));
        (usize::from(low as u16), [(low >> 32) as u32, high as u32, (high >> 32) as u32])
    }
}
