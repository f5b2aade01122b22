//! Pack files: encrypted blobs, an encrypted header that lists them, and the header's length.

use serde::{Deserialize, Serialize};

use crate::crypto::{MasterKey, OVERHEAD};
use crate::error::Result;
use crate::id::Id;
use crate::repository::{Folder, Repository};

/// The length of the header's length.
const TRAILER: usize = 4;
/// restic's limit.
const HEADER_BYTES_MAX: u64 = 16 << 20;
/// Longer blobs are not decompressed. A tree of this size lists 15 million chunks.
pub const BLOB_BYTES_MAX: u32 = 1 << 30;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    Data,
    Tree,
}

/// A blob in a pack, as index files list it.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Blob {
    pub id: Id,
    #[serde(rename = "type")]
    pub kind: Kind,
    pub offset: u32,
    /// With the encryption.
    pub length: u32,
    /// 0 if the blob is not compressed.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub uncompressed_length: u32,
}

fn is_zero(length: &u32) -> bool {
    *length == 0
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Pack {
    pub id: Id,
    pub blobs: Vec<Blob>,
}

impl Blob {
    pub fn plain_bytes(&self) -> u64 {
        match self.uncompressed_length {
            0 => u64::from(self.length).saturating_sub(OVERHEAD as u64),
            length => length.into(),
        }
    }

    pub fn end(&self) -> u64 {
        u64::from(self.offset) + u64::from(self.length)
    }

    /// The content, if `sealed` is authentic and has the blob's hash.
    pub fn open(&self, key: &MasterKey, sealed: &[u8]) -> Option<Vec<u8>> {
        let stored = key.open(sealed)?;
        let plain = match self.uncompressed_length {
            0 => stored,
            length => zstd::bulk::decompress(&stored, length.min(BLOB_BYTES_MAX) as usize).ok()?,
        };
        (plain.len() as u64 == self.plain_bytes() && Id::of(&plain) == self.id).then_some(plain)
    }

    fn write_header(&self, header: &mut Vec<u8>) {
        let is_compressed = self.uncompressed_length > 0;
        header.push(u8::from(self.kind == Kind::Tree) | u8::from(is_compressed) << 1);
        header.extend(self.length.to_le_bytes());
        header.extend(is_compressed.then(|| self.uncompressed_length.to_le_bytes()).into_iter().flatten());
        header.extend(self.id.0);
    }

    fn read_header(header: &mut &[u8], offset: u32) -> Option<Self> {
        fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
            let (first, rest) = bytes.split_first_chunk()?;
            *bytes = rest;
            Some(*first)
        }
        let [flags @ 0..4] = take(header)? else { return None };
        let length = u32::from_le_bytes(take(header)?);
        let uncompressed_length = if flags & 2 == 0 { 0 } else { u32::from_le_bytes(take(header)?) };
        let kind = if flags & 1 == 0 { Kind::Data } else { Kind::Tree };
        Some(Self { id: Id(take(header)?), kind, offset, length, uncompressed_length })
    }
}

impl Pack {
    /// The size of a complete file.
    pub fn bytes(&self) -> u64 {
        let with_entry =
            |blob: &Blob| u64::from(blob.length) + if blob.uncompressed_length > 0 { 41 } else { 37 };
        self.blobs.iter().map(with_entry).sum::<u64>() + (OVERHEAD + TRAILER) as u64
    }

    /// Lists a pack of `bytes` by its own header.
    pub fn read_header(repository: &Repository, id: Id, bytes: u64) -> Result<Self> {
        let damaged = || repository.damaged(Folder::Data, id);
        let end = bytes.checked_sub(TRAILER as u64).ok_or_else(damaged)?;
        let trailer = repository.read_range(Folder::Data, id, end, TRAILER)?;
        let length = u64::from(u32::from_le_bytes(trailer.try_into().map_err(|_| damaged())?));
        let start = end.checked_sub(length).filter(|_| length <= HEADER_BYTES_MAX).ok_or_else(damaged)?;
        let sealed = repository.read_range(Folder::Data, id, start, length as usize)?;
        let header = repository.key.open(&sealed).ok_or_else(damaged)?;
        let (mut rest, mut blobs, mut offset) = (&header[..], Vec::new(), 0);
        while !rest.is_empty() {
            let blob = Blob::read_header(&mut rest, offset).ok_or_else(damaged)?;
            offset = offset.checked_add(blob.length).ok_or_else(damaged)?;
            blobs.push(blob);
        }
        Ok(Self { id, blobs })
    }
}

/// A pack that is being filled with blobs of one kind.
#[derive(Default)]
pub struct PackBuilder {
    bytes: Vec<u8>,
    blobs: Vec<Blob>,
}

impl PackBuilder {
    /// Adds the blob that `append` writes, which is compressed unless `uncompressed_length` is 0.
    pub fn push(
        &mut self,
        key: &MasterKey,
        id: Id,
        kind: Kind,
        uncompressed_length: u32,
        append: impl FnOnce(&mut Vec<u8>),
    ) {
        let offset = self.bytes.len() as u32;
        key.seal_with(&mut self.bytes, append);
        self.blobs.push(Blob {
            id,
            kind,
            offset,
            length: self.bytes.len() as u32 - offset,
            uncompressed_length,
        });
    }

    /// The size so far, with an estimate of the header.
    pub fn bytes(&self) -> usize {
        self.bytes.len() + 41 * self.blobs.len()
    }

    /// Stores the pack, unless it is empty, and begins the next one.
    pub fn upload(&mut self, repository: &Repository) -> Result<Option<Pack>> {
        let Self { mut bytes, blobs } = std::mem::take(self);
        if blobs.is_empty() {
            return Ok(None);
        }
        let mut header = Vec::new();
        blobs.iter().for_each(|blob| blob.write_header(&mut header));
        repository.key.seal_into(&header, &mut bytes);
        bytes.extend(((header.len() + OVERHEAD) as u32).to_le_bytes());
        Ok(Some(Pack { id: repository.add(Folder::Data, &bytes)?, blobs }))
    }
}
