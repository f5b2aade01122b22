//! Reads blobs and trees. It verifies each blob, tries every copy, and follows a prune that moves data meanwhile.

use std::collections::{BTreeSet, HashSet, VecDeque};

pub use crate::cache::TREES;
use crate::error::{Error, Result};
use crate::id::Id;
use crate::index::{Index, Location};
use crate::pack::Kind;
use crate::repository::{Folder, Repository};
use crate::tree::{Node, Tree};

/// One request reads across a gap of up to this size.
const GAP_BYTES: u64 = 256 << 10;
const REQUEST_BYTES_MAX: u64 = 8 << 20;
/// Downloaded ranges are kept up to this size.
const KEPT_BYTES: usize = 32 << 20;

pub struct Reader {
    pub(crate) repository: Repository,
    pub(crate) index: Index,
    /// Whether a failure makes it look for other index files and for unlisted packs.
    pub(crate) recovers: bool,
    /// The pack, the offset and the bytes of recent downloads.
    ranges: VecDeque<(Id, u64, Vec<u8>)>,
}

impl Reader {
    /// Reads all index files of the store.
    pub fn new(repository: &Repository) -> Result<Self> {
        let index = Index::load(repository, repository.list(Folder::Index)?.into_keys(), || Ok(()))?;
        Ok(Self { recovers: true, ..Self::with_index(repository, index) })
    }

    pub(crate) fn with_index(repository: &Repository, index: Index) -> Self {
        Self { repository: repository.clone(), index, recovers: false, ranges: VecDeque::new() }
    }

    /// The file at `path` in a snapshot.
    pub(crate) fn node(&mut self, snapshot: Id, path: &str) -> Result<Node> {
        let mut node = Node::directory("", self.repository.snapshot(snapshot)?.tree);
        for name in path.split('/') {
            let nodes = node.subtree.map(|tree| self.tree(tree)).transpose()?.unwrap_or_default();
            node = nodes
                .into_iter()
                .find(|node| node.name == name)
                .ok_or_else(|| Error::NoFile(path.to_owned()))?;
        }
        Ok(node)
    }

    /// Calls `visit` for each blob below `root`. It skips the trees in `seen`, and adds those that it has finished.
    pub(crate) fn walk(
        &mut self,
        root: Id,
        seen: &mut HashSet<Id>,
        visit: &mut dyn FnMut(&Index, Kind, Id) -> Result<()>,
    ) -> Result<()> {
        let (mut pending, mut found) = (vec![root], HashSet::new());
        while let Some(id) = pending.pop() {
            if seen.contains(&id) || !found.insert(id) {
                continue;
            }
            let nodes = self.tree(id)?;
            visit(&self.index, Kind::Tree, id)?;
            for node in nodes {
                pending.extend(node.subtree);
                node.content
                    .into_iter()
                    .flatten()
                    .try_for_each(|chunk| visit(&self.index, Kind::Data, chunk))?;
            }
        }
        seen.extend(found);
        Ok(())
    }

    fn tree(&mut self, id: Id) -> Result<Vec<Node>> {
        let (cache, key) = (self.repository.cache.clone(), self.repository.key.clone());
        let cached = cache.get(TREES, id).and_then(|sealed| zstd::decode_all(&key.open(&sealed)?[..]).ok());
        let json = match cached.filter(|json| Id::of(json) == id) {
            Some(json) => json,
            None => {
                let json = self.blob(Kind::Tree, id, &[])?;
                if let Some(Ok(packed)) = cache.0.is_some().then(|| zstd::bulk::compress(&json, 1)) {
                    cache.put(TREES, id, &key.seal(&packed));
                }
                json
            }
        };
        let tree: Tree = serde_json::from_slice(&json)
            .map_err(|_| Error::Damaged { place: format!("tree {}", id.short()), file: id })?;
        Ok(tree.nodes.unwrap_or_default())
    }

    /// The length of a chunk.
    pub(crate) fn length(&mut self, id: Id) -> Result<u64> {
        self.with_recovery(|this| {
            this.index.find(Kind::Data, id).first().map(|at| at.blob.plain_bytes()).ok_or(Error::NoChunk(id))
        })
    }

    /// Reads a blob. The same request fetches those of the `next` chunks that are near it.
    pub(crate) fn blob(&mut self, kind: Kind, id: Id, next: &[Id]) -> Result<Vec<u8>> {
        self.with_recovery(|this| {
            let mut result = Err(Error::NoChunk(id));
            for at in this.index.find(kind, id).to_vec() {
                result = this.read(&at, next);
                if !result.as_ref().is_err_and(Error::is_damage) {
                    break;
                }
            }
            result
        })
    }

    fn with_recovery<T>(&mut self, mut attempt: impl FnMut(&mut Self) -> Result<T>) -> Result<T> {
        let result = attempt(self);
        if !self.recovers || !result.as_ref().is_err_and(Error::is_damage) {
            return result;
        }
        let loaded: BTreeSet<Id> = self.index.files.iter().map(|(id, _)| *id).collect();
        let listed: BTreeSet<Id> = self.repository.list(Folder::Index)?.into_keys().collect();
        if listed != loaded {
            self.index = Index::default();
            self.index = Index::load(&self.repository, listed, || Ok(()))?;
        }
        self.index.add_unlisted_packs(&self.repository, || Ok(()))?;
        self.ranges.clear();
        attempt(self)
    }

    fn read(&mut self, at: &Location, next: &[Id]) -> Result<Vec<u8>> {
        let (pack, start, end) = (self.index.pack(at).id, u64::from(at.blob.offset), at.blob.end());
        let stored_bytes =
            *self.index.stored.get(&pack).ok_or_else(|| self.repository.missing(Folder::Data, pack))?;
        let covers = |(id, offset, bytes): &(Id, u64, Vec<u8>)| {
            *id == pack && *offset <= start && end <= offset + bytes.len() as u64
        };
        let range = match self.ranges.iter().rposition(covers).and_then(|found| self.ranges.remove(found)) {
            Some(range) => range,
            None => {
                let nearby = next
                    .iter()
                    .flat_map(|id| self.index.find(at.blob.kind, *id))
                    .filter(|other| other.pack == at.pack);
                let limit = stored_bytes.min(start + REQUEST_BYTES_MAX);
                let extend = |end: u64, other: &Location| match u64::from(other.blob.offset)
                    <= end + GAP_BYTES
                    && other.blob.end() <= limit
                {
                    true => end.max(other.blob.end()),
                    false => end,
                };
                let length = nearby.fold(end, extend) - start;
                (pack, start, self.repository.read_range(Folder::Data, pack, start, length as usize)?)
            }
        };
        let plain = at
            .blob
            .open(&self.repository.key, &range.2[(start - range.1) as usize..(end - range.1) as usize]);
        self.ranges.push_back(range);
        while self.ranges.len() > 64
            || self.ranges.iter().map(|(_, _, bytes)| bytes.len()).sum::<usize>() > KEPT_BYTES
        {
            self.ranges.pop_front();
        }
        plain.ok_or_else(|| self.repository.damaged(Folder::Data, pack))
    }
}
