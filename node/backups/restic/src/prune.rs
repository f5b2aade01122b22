//! Deletes the data that no snapshot needs.
//!
//! ```text
//! list and read ─► write new packs and index files ─► the log accepts them ─► delete snapshots, index files, packs
//! ```
//!
//! It deletes only files that it listed before the log's acceptance, and that no accepted index file names afterwards. Its
//! deletions are therefore harmless however late they arrive.

mod forecast;
mod plan;

use std::collections::{BTreeSet, HashSet};

pub use self::forecast::could_fit;
use self::plan::{Fate, Needs, Root};
use crate::error::{Error, Result};
use crate::id::Id;
use crate::index::Index;
use crate::lock::Lock;
use crate::log::{Log, Records, Step};
use crate::pack::{Kind, Pack};
use crate::reader::{Reader, TREES};
use crate::repository::{Folder, Repository};
use crate::reserve::RESERVE;
use crate::survey::Survey;
use crate::uploader::Uploader;

/// Index files with fewer blobs are merged.
const SMALL_INDEX_BLOBS: usize = 10_000;

#[derive(Debug, Default)]
pub struct Pruned {
    pub removed_snapshots: usize,
    /// The snapshots that the log does not know. They and their data stay.
    pub foreign_snapshots: usize,
    /// Whether a snapshot needs data that the store lacks. A check finds the backups that this affects.
    pub lacks_data: bool,
    pub removed_files: BTreeSet<Id>,
    pub freed_bytes: u64,
    pub stored_bytes: u64,
}

/// Prunes, and rewrites at most `repack_bytes` of data from partly used packs.
pub fn prune(repository: &Repository, records: &Records, repack_bytes: u64, log: &dyn Log) -> Result<Pruned> {
    match attempt(repository, records, repack_bytes, log) {
        Err(Error::Full { .. }) => {
            repository.remove(RESERVE)?;
            attempt(repository, records, 0, log)
        }
        pruned => pruned,
    }
}

fn attempt(repository: &Repository, records: &Records, repack_bytes: u64, log: &dyn Log) -> Result<Pruned> {
    let mut lock = Lock::take(repository, &records.writer, true)?;
    let mut tick =
        |done, total| lock.refresh_if_due().and_then(|()| log.progress(Step::Pruning, done, total));
    let unfinished_files = repository.list_unfinished()?;
    let (roots, doomed_snapshots) = sort_snapshots(
        repository,
        records,
        &Survey::take(repository, records, &|| log.progress(Step::ReadingIndex, 0, 0))?,
        &mut || tick(0, 0),
    )?;
    let (listed, index) = load_index(repository, records, &mut || tick(0, 0))?;
    let mut reader = Reader::with_index(repository, index);
    let (needs, unreadable_packs) = find_needs(&mut reader, records, &roots, &mut || tick(0, 0))?;
    let mut fates = plan::fates(&reader.index, records, &needs, repack_bytes);

    let mut uploader = Uploader::new(repository);
    repack(&mut reader, &needs, &mut fates, &mut uploader, &mut tick)?;
    let (index, repacked_bytes) = (reader.index, uploader.uploaded_bytes);
    let (kept_files, added) = rewrite_index(&index, records, &fates, &mut uploader)?;
    let removed: Vec<Id> =
        listed.union(&records.indexes).copied().filter(|id| !kept_files.contains(id)).collect();
    repository.check_owner(&records.writer)?;
    // This is the last write, so that a full store fails the attempt before the log has changed.
    repository.announce_deletions(records)?;
    log.accept(&added, &removed)?;

    let dropped =
        index.packs.iter().zip(&fates).filter(|(_, fate)| **fate != Fate::Keep).map(|(pack, _)| pack.id);
    let unlisted = index.unlisted_packs().map(|(id, _)| id).filter(|id| !unreadable_packs.contains(id));
    let packs: Vec<Id> = dropped.chain(unlisted).filter(|id| index.stored.contains_key(id)).collect();
    let in_order =
        [(Folder::Snapshots, &doomed_snapshots), (Folder::Index, &removed), (Folder::Data, &packs)];
    for name in in_order
        .into_iter()
        .flat_map(|(folder, ids)| ids.iter().map(move |id| folder.path(*id)))
        .chain(unfinished_files)
    {
        tick(0, 0)?;
        repository.remove(&name)?;
    }
    repository.cache.retain(Folder::Index.name(), |id| kept_files.contains(&id) || added.contains(&id));
    repository.cache.retain(Folder::Snapshots.name(), |id| roots.iter().any(|root| root.snapshot == id));
    repository.cache.retain(TREES, |id| {
        index.find(Kind::Tree, id).is_ok_and(|copies| copies.iter().any(|at| needs.is_needed[at.position]))
    });
    let (before_bytes, removed_bytes) =
        (index.stored.values().sum::<u64>(), packs.iter().map(|id| index.stored[id]).sum::<u64>());
    let stored_bytes = before_bytes - removed_bytes + repacked_bytes;
    Ok(Pruned {
        removed_snapshots: doomed_snapshots.len(),
        foreign_snapshots: roots.iter().filter(|root| !root.is_recorded).count(),
        lacks_data: !needs.is_complete,
        removed_files: packs.into_iter().chain(removed).collect(),
        freed_bytes: before_bytes.saturating_sub(stored_bytes),
        stored_bytes,
    })
}

/// Also returns all index files of the store.
fn load_index(
    repository: &Repository,
    records: &Records,
    tick: &mut dyn FnMut() -> Result<()>,
) -> Result<(BTreeSet<Id>, Index)> {
    let listed: BTreeSet<Id> =
        repository.list_confirmed(Folder::Index, &records.indexes)?.into_keys().collect();
    // The accepted files come first, so their packs are preferred.
    let ordered = listed.intersection(&records.indexes).chain(listed.difference(&records.indexes));
    let index = Index::load(repository, ordered.copied().filter(|id| !records.damaged.contains(id)), tick)?;
    Ok((listed, index))
}

/// The snapshots that stay, and those to delete.
fn sort_snapshots(
    repository: &Repository,
    records: &Records,
    survey: &Survey,
    tick: &mut dyn FnMut() -> Result<()>,
) -> Result<(Vec<Root>, Vec<Id>)> {
    if survey.is_ahead {
        return Err(Error::Ahead);
    }
    if let Some(&lost) = survey.missing.union(&survey.unlisted).find(|id| !survey.present.contains_key(id)) {
        return Err(unknown_needs(lost, repository.missing(Folder::Snapshots, lost)));
    }
    let (doomed, mut kept): (Vec<Id>, Vec<Id>) =
        survey.present.keys().partition(|id| records.forgotten.contains(id));
    // A shared tree is walked only once, and must count as that of a recorded backup.
    kept.sort_by_key(|id| !records.keeps(id));
    let mut roots = Vec::new();
    for id in kept {
        tick()?;
        let snapshot = repository.snapshot(id).map_err(|cause| unknown_needs(id, cause))?;
        let is_late =
            snapshot.holm.is_some_and(|it| records.open_turns.contains(&(it.sequence, it.began_ms)));
        roots.push(Root { snapshot: id, tree: snapshot.tree, is_recorded: records.keeps(&id), is_late });
    }
    Ok((roots, doomed))
}

/// Also returns the unlisted packs that may hold needed blobs, but cannot be read.
fn find_needs(
    reader: &mut Reader,
    records: &Records,
    roots: &[Root],
    tick: &mut dyn FnMut() -> Result<()>,
) -> Result<(Needs, BTreeSet<Id>)> {
    let walk_all = |reader: &mut Reader, tick: &mut dyn FnMut() -> Result<()>| {
        let (mut needs, mut seen) = (Needs::new(&reader.index, records), HashSet::new());
        for root in roots {
            tick()?;

            let mut mark = |index: &Index, kind, id| needs.mark(index, kind, id, root);
            reader
                .walk(root.tree, &mut seen, &mut mark)
                .map_err(|cause| unknown_needs(root.snapshot, cause))?;
        }
        Ok(needs)
    };
    match walk_all(reader, tick) {
        Ok(needs) if needs.is_complete && !needs.has_damage => return Ok((needs, BTreeSet::new())),
        Ok(_) | Err(Error::UnknownNeeds { .. }) => {}
        Err(error) => return Err(error),
    }
    // An index file may be lost, so a pack that none lists is not yet known to be unused.
    let unreadable = reader.index.add_unlisted_packs(&reader.repository, &mut *tick)?;
    Ok((walk_all(reader, tick)?, unreadable))
}

/// Copies the needed blobs out of the packs to repack. A pack stays if one of them cannot be read.
fn repack(
    reader: &mut Reader,
    needs: &Needs,
    fates: &mut [Fate],
    uploader: &mut Uploader<'_>,
    tick: &mut dyn FnMut(u64, u64) -> Result<()>,
) -> Result<()> {
    let moving: Vec<usize> = (0..fates.len()).filter(|pack| fates[*pack] == Fate::Repack).collect();
    let (mut done_bytes, total_bytes) = (0, moving.iter().map(|pack| needs.used_bytes[*pack]).sum());
    for pack in moving {
        tick(done_bytes, total_bytes)?;
        let mut group = reader.index.blobs_of(&reader.index.packs[pack])?;
        group.retain(|at| needs.is_needed[at.position]);
        let ids: Vec<Id> = group.iter().map(|at| at.blob.id).collect();
        let mut is_readable = Vec::new();
        for (n, at) in group.iter().enumerate() {
            match reader.blob(at.blob.kind, at.blob.id, &|| Ok(ids[n + 1..].to_vec())) {
                Err(error) if error.is_damage() => is_readable.push(false),
                read => is_readable.push(read.map(|_| true)?),
            }
        }
        let stays = is_readable.contains(&false);
        if stays {
            fates[pack] = Fate::Keep;
        }
        // This pass finds the download in memory.
        for (n, at) in group.iter().enumerate().filter(|(n, _)| is_readable[*n]) {
            // Another copy may be the only good one, and its pack is about to be deleted.
            if !stays || reader.index.find(at.blob.kind, at.blob.id)?.len() > 1 {
                uploader.put(
                    at.blob.kind,
                    at.blob.id,
                    &reader.blob(at.blob.kind, at.blob.id, &|| Ok(ids[n + 1..].to_vec()))?,
                )?;
            }
        }
        done_bytes += needs.used_bytes[pack];
    }
    uploader.flush()?;
    uploader.verify()
}

/// Lists the packs that stay. Returns the index files that stay unchanged, and the new ones.
fn rewrite_index(
    index: &Index,
    records: &Records,
    fates: &[Fate],
    uploader: &mut Uploader<'_>,
) -> Result<(BTreeSet<Id>, Vec<Id>)> {
    let (mut kept_files, mut is_unlisted) =
        (BTreeSet::new(), fates.iter().map(|fate| *fate == Fate::Keep).collect::<Vec<_>>());
    for (id, packs) in index.files.iter().filter(|(id, _)| records.indexes.contains(id)) {
        let is_large =
            packs.iter().map(|at| index.packs[*at as usize].blobs.len()).sum::<usize>() >= SMALL_INDEX_BLOBS;
        if (is_large || records.unfinished.contains(id) || records.unchecked.contains(id))
            && packs.iter().all(|at| fates[*at as usize] == Fate::Keep)
        {
            kept_files.insert(*id);
            packs.iter().for_each(|at| is_unlisted[*at as usize] = false);
        }
    }
    let mut added = Vec::new();
    for (pack, _) in index.packs.iter().zip(is_unlisted).filter(|(_, is_unlisted)| *is_unlisted) {
        uploader.list(Pack { id: pack.id, blobs: index.blobs_of(pack)?.iter().map(|at| at.blob).collect() });
        if uploader.is_index_full() {
            added.extend(uploader.write_index()?);
        }
    }
    added.extend(uploader.write_index()?);
    Ok((kept_files, added))
}

fn unknown_needs(snapshot: Id, cause: Error) -> Error {
    if cause.is_damage() { Error::UnknownNeeds { snapshot, cause: Box::new(cause) } } else { cause }
}
