//! Reads blobs and trees. It verifies each blob, tries every copy, and follows a prune that moves data meanwhile.

use std::collections::{BTreeSet, HashSet, VecDeque};

pub use crate::cache::TREES;
use crate::error::{Error, Result};
use crate::id::Id;
use crate::index::{Index, Location};
use crate::pack::Kind;
use crate::repository::{Folder, Repository};
use crate::tree::{Chunks, Node, PackedTree, Tree};

/// One request reads across a gap of up to this size.
const GAP_BYTES: u64 = 256 << 10;
const REQUEST_BYTES_MAX: u64 = 8 << 20;
/// Downloaded ranges are kept up to this size.
const KEPT_BYTES: usize = 32 << 20;

/// Lists the blobs that will be read next. It is called only before a download.
pub(crate) type Upcoming<'a> = &'a dyn Fn() -> Result<Vec<Id>>;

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

    /// The file at `path` in a snapshot, and the chunks of its directory.
    pub(crate) fn node(&mut self, snapshot: Id, path: &str) -> Result<(Node, Chunks)> {
        let mut node = Node { subtree: Some(self.repository.snapshot(snapshot)?.tree), ..Node::default() };
        let mut chunks = Chunks::default();
        for name in path.split('/') {
            let tree = node.subtree.map(|tree| self.tree(tree)).transpose()?.unwrap_or_default();
            chunks = tree.chunks;
            node = tree
                .nodes
                .into_iter()
                .find(|node| node.name == name)
                .ok_or_else(|| Error::NoFile(path.to_owned()))?;
        }
        Ok((node, chunks))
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
            let Tree { nodes, chunks } = self.tree(id)?;
            visit(&self.index, Kind::Tree, id)?;
            pending.extend(nodes.iter().filter_map(|node| node.subtree));
            (0..chunks.count()).try_for_each(|at| visit(&self.index, Kind::Data, Id(chunks.get(at)?)))?;
        }
        seen.extend(found);
        Ok(())
    }

    fn tree(&mut self, id: Id) -> Result<Tree> {
        let Repository { cache, key, .. } = self.repository.clone();
        if let Some(cached) = cache.get(TREES, id).and_then(|sealed| PackedTree::open(&key, id, sealed, true))
        {
            return cached.parse(&cache);
        }
        let packed = self.any_copy(Kind::Tree, id, |this, at| {
            let (pack, is_compressed) = (this.stored_pack(at)?.0, at.blob.uncompressed_length > 0);
            let sealed = this.repository.read_range(
                Folder::Data,
                pack,
                at.blob.offset.into(),
                at.blob.length as usize,
            )?;
            if is_compressed {
                cache.put(TREES, id, &sealed);
            }
            PackedTree::open(&key, id, sealed, is_compressed)
                .ok_or_else(|| this.repository.damaged(Folder::Data, pack))
        })?;
        packed.parse(&cache)
    }

    /// The length of a chunk.
    pub(crate) fn length(&mut self, id: Id) -> Result<u64> {
        self.with_recovery(|this| {
            this.index.find(Kind::Data, id)?.first().map(|at| at.blob.plain_bytes()).ok_or(Error::NoChunk(id))
        })
    }

    /// Reads a blob. The same request fetches those of the `next` chunks that are near it.
    pub(crate) fn blob(&mut self, kind: Kind, id: Id, next: Upcoming<'_>) -> Result<Vec<u8>> {
        self.any_copy(kind, id, |this, at| this.read(at, next))
    }

    fn any_copy<T>(
        &mut self,
        kind: Kind,
        id: Id,
        read: impl Fn(&mut Self, &Location) -> Result<T>,
    ) -> Result<T> {
        self.with_recovery(|this| {
            let mut result = Err(Error::NoChunk(id));
            for at in this.index.find(kind, id)? {
                result = read(this, &at);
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

    /// The pack of a blob, and its size in the store.
    fn stored_pack(&self, at: &Location) -> Result<(Id, u64)> {
        let pack = self.index.pack(at).id;
        Ok((pack, *self.index.stored.get(&pack).ok_or_else(|| self.repository.missing(Folder::Data, pack))?))
    }

    fn read(&mut self, at: &Location, next: Upcoming<'_>) -> Result<Vec<u8>> {
        let ((pack, stored_bytes), start, end) =
            (self.stored_pack(at)?, u64::from(at.blob.offset), at.blob.end());
        let covers = |(id, offset, bytes): &(Id, u64, Vec<u8>)| {
            *id == pack && *offset <= start && end <= offset + bytes.len() as u64
        };
        let range = match self.ranges.iter().rposition(covers).and_then(|found| self.ranges.remove(found)) {
            Some(range) => range,
            None => {
                let mut nearby = Vec::new();
                for id in next()? {
                    nearby.extend(self.index.find_among(&self.index.pack(at).blobs, at.blob.kind, id)?);
                }
                let limit = stored_bytes.min(start + REQUEST_BYTES_MAX);
                let extend = |end: u64, other: &Location| match u64::from(other.blob.offset)
                    <= end + GAP_BYTES
                    && other.blob.end() <= limit
                {
                    true => end.max(other.blob.end()),
                    false => end,
                };
                let length = nearby.iter().fold(end, extend) - start;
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
