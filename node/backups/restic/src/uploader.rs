//! Compresses blobs into packs, uploads the packs, and lists them in index files.

use zstd::bulk::Compressor;

use crate::error::{Error, Result};
use crate::id::Id;
use crate::index::{FILE_BLOBS_MAX, IndexFile};
use crate::pack::{BLOB_BYTES_MAX, Kind, Pack, PackBuilder};
use crate::repository::{FILE_BYTES_MAX, Folder, Repository};
use crate::tree::{self, Entries};

/// restic's default.
pub const LEVEL: i32 = 3;
/// A pack is uploaded when it has this size, unless the link is slow.
pub const PACK_BYTES: usize = 4 << 20;
/// A check must be able to read the pack, even after a prune has compressed the tree again and added others.
const TREE_PACK_BYTES_MAX: usize = FILE_BYTES_MAX as usize - 4 * PACK_BYTES;

pub struct Uploader<'a> {
    repository: &'a Repository,
    pub pack_bytes: usize,
    compressor: Compressor<'static>,
    /// For data and for trees, which must not share a pack.
    builders: [PackBuilder; 2],
    unlisted: IndexFile,
    unlisted_blobs: usize,
    /// The new packs with their sizes.
    pub uploaded: Vec<(Id, u64)>,
    pub uploaded_bytes: u64,
}

impl<'a> Uploader<'a> {
    pub fn new(repository: &'a Repository) -> Self {
        Self {
            repository,
            pack_bytes: PACK_BYTES,
            compressor: Compressor::new(LEVEL).expect("the level is valid"),
            builders: Default::default(),
            unlisted: IndexFile::default(),
            unlisted_blobs: 0,
            uploaded: Vec::new(),
            uploaded_bytes: 0,
        }
    }

    pub fn put(&mut self, kind: Kind, id: Id, plain: &[u8]) -> Result<()> {
        let packed = self.compressor.compress(plain).expect("memory takes all bytes");
        let (stored, length) =
            if packed.len() < plain.len() { (&packed[..], plain.len() as u32) } else { (plain, 0) };
        let builder = &mut self.builders[kind as usize];
        builder.push(&self.repository.key, id, kind, length, |out| out.extend(stored));
        if builder.bytes() >= self.pack_bytes { self.upload(kind) } else { Ok(()) }
    }

    /// Compresses a tree of `length` bytes directly into its pack. It refuses a tree that readers would reject.
    pub fn put_tree(&mut self, id: Id, length: u64, entries: &Entries) -> Result<()> {
        if length > BLOB_BYTES_MAX.into() {
            return Err(Error::TooLarge);
        }
        let builder = &mut self.builders[Kind::Tree as usize];
        builder.push(&self.repository.key, id, Kind::Tree, length as u32, |out| {
            // Hexadecimal digits shrink to little more than half. Growing would copy the pack.
            out.reserve(TREE_PACK_BYTES_MAX.min(length as usize / 16 * 9));
            let compressed = zstd::Encoder::new(out, LEVEL).and_then(|mut encoder| {
                encoder.set_pledged_src_size(Some(length))?;
                tree::write(entries, &mut encoder)?;
                encoder.finish()
            });
            compressed.expect("memory takes all bytes");
        });
        match builder.bytes() {
            bytes if bytes > TREE_PACK_BYTES_MAX => Err(Error::TooLarge),
            bytes if bytes >= self.pack_bytes => self.upload(Kind::Tree),
            _ => Ok(()),
        }
    }

    /// Uploads the packs that are not full yet.
    pub fn flush(&mut self) -> Result<()> {
        self.upload(Kind::Data)?;
        self.upload(Kind::Tree)
    }

    /// Adds a stored pack to the next index file.
    pub fn list(&mut self, pack: Pack) {
        self.unlisted_blobs += pack.blobs.len();
        self.unlisted.packs.push(pack);
    }

    pub fn is_index_full(&self) -> bool {
        self.unlisted_blobs >= FILE_BLOBS_MAX
    }

    pub fn has_unlisted(&self) -> bool {
        !self.unlisted.packs.is_empty()
    }

    /// Writes an index file for the packs since the previous one, if there are any.
    pub fn write_index(&mut self) -> Result<Option<Id>> {
        if !self.has_unlisted() {
            return Ok(None);
        }
        let (id, bytes) = self.repository.add_json(Folder::Index, &self.unlisted)?;
        (self.unlisted, self.unlisted_blobs) = Default::default();
        self.uploaded_bytes += bytes;
        Ok(Some(id))
    }

    /// Checks that the store has each new pack up to its last byte.
    pub fn verify(&mut self) -> Result<()> {
        for (id, bytes) in std::mem::take(&mut self.uploaded) {
            self.repository.read_range(Folder::Data, id, bytes - 1, 1)?;
        }
        Ok(())
    }

    fn upload(&mut self, kind: Kind) -> Result<()> {
        if let Some(pack) = self.builders[kind as usize].upload(self.repository)? {
            self.uploaded.push((pack.id, pack.bytes()));
            self.uploaded_bytes += pack.bytes();
            self.list(pack);
        }
        Ok(())
    }
}
