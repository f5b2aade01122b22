//! Calculates whether a backup that has found the store full would fit after all grace periods. It changes nothing.
//!
//! Only whole packs count as free, because a prune cannot rewrite packs in a full store.

use std::fs::File;
use std::os::unix::fs::FileExt;

use zstd::bulk::Compressor;

use super::{find_needs, load_index, sort_snapshots};
use crate::error::{Error, Result};
use crate::id::Id;
use crate::log::{Log, Records, Step};
use crate::pack::Kind;
use crate::reader::Reader;
use crate::repository::Repository;
use crate::survey::Survey;
use crate::uploader::LEVEL;
use crate::writer::{KnownBlobs, is_zero, next_data};

/// The encryption of a new chunk, and its entries in a pack's header, the index and a tree.
const CHUNK_OVERHEAD_BYTES: u64 = 160;

/// `files` come with their chunk sizes, and `document` is the rest of the backup. The store has `spare_bytes` free now.
pub fn could_fit(
    repository: &Repository,
    records: &Records,
    files: &[(&File, u32)],
    document: &[u8],
    spare_bytes: u64,
    log: &dyn Log,
) -> Result<bool> {
    let tick = || log.progress(Step::Checking, 0, 0);
    let records = Records { forgotten: &records.forgotten | &records.removed, ..records.clone() };
    let (roots, _) =
        sort_snapshots(repository, &records, &Survey::take(repository, &records, &tick)?, &mut &tick)?;
    let mut reader = Reader::with_index(repository, load_index(repository, &records, &mut &tick)?.1);
    let (needs, unreadable) = find_needs(&mut reader, &records, &roots, &mut &tick)?;
    let index = &reader.index;
    let used =
        index.packs.iter().zip(&needs.used_bytes).filter(|(_, bytes)| **bytes > 0).map(|(pack, _)| pack.id);
    let kept_bytes: u64 = used.chain(unreadable).filter_map(|id| index.stored.get(&id)).sum();
    let free_bytes = spare_bytes.saturating_add(index.stored.values().sum::<u64>() - kept_bytes);

    let (mut counted, mut compressor) =
        (KnownBlobs::empty(), Compressor::new(LEVEL).expect("the level is valid"));
    let mut cost = |chunk: &[u8]| -> Result<u64> {
        let id = Id::of(chunk);
        let stays = index.find(Kind::Data, id)?.iter().any(|at| {
            needs.used_bytes[at.pack as usize] > 0 && index.is_intact(index.pack(at), &records.damaged)
        });
        if stays || is_zero(chunk) || counted.contains(Kind::Data, id) {
            return Ok(0);
        }
        counted.insert(Kind::Data, id);
        let packed = compressor.compress(chunk).expect("memory takes all bytes");
        Ok(packed.len().min(chunk.len()) as u64 + CHUNK_OVERHEAD_BYTES)
    };
    let is_bucket = repository.place().starts_with(holm_store::S3);
    let reserve_bytes = if is_bucket { None } else { repository.lacking_reserve()? };
    let mut needed_bytes = cost(document)? + reserve_bytes.unwrap_or(0);
    for &(file, chunk_bytes) in files {
        let file_bytes = file.metadata().map_err(Error::Source)?.len();
        let (mut buffer, mut offset) = (vec![0; chunk_bytes as usize], 0);
        while needed_bytes <= free_bytes
            && let Some(data) = next_data(file, offset, file_bytes).map_err(Error::Source)?
        {
            offset = data.start - data.start % u64::from(chunk_bytes);
            while offset < data.end && needed_bytes <= free_bytes {
                tick()?;
                let chunk = &mut buffer[..(file_bytes - offset).min(chunk_bytes.into()) as usize];
                file.read_exact_at(chunk, offset).map_err(Error::Source)?;
                needed_bytes += cost(chunk)?;
                offset += chunk.len() as u64;
            }
        }
    }
    Ok(needed_bytes <= free_bytes)
}
