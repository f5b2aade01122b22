//! Compares the store with the log's records, and rereads its new files and a rotating sample of the others. It changes nothing.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use crate::error::{Error, Result, unless_lost};
use crate::id::Id;
use crate::index::{Index, Location};
use crate::log::{Log, Records, Step};
use crate::pack::Kind;
use crate::reader::Reader;
use crate::repository::{Folder, Repository};
use crate::snapshot::IMAGES;
use crate::survey::Survey;

/// The files to reread.
#[derive(Clone, Copy, Debug)]
pub struct Sample {
    /// The sample begins after this file.
    pub cursor: Option<Id>,
    pub bytes: u64,
    /// It is read in any case.
    pub suspect: Option<Id>,
    /// The key file of the recovery sheet.
    pub key_file: Id,
}

#[derive(Debug, Default)]
pub struct Checked {
    pub cursor: Option<Id>,
    pub read_bytes: u64,
    pub stored_bytes: u64,
    /// The files whose bytes are wrong.
    pub damaged_files: BTreeSet<Id>,
    /// One error for each damaged or missing file.
    pub findings: Vec<Error>,
    /// The backups that cannot be restored, including those in their grace period and those without a record.
    pub damaged_backups: BTreeMap<Id, Error>,
    /// The backups that have their disks, but have lost an image.
    pub without_images: BTreeSet<Id>,
    pub has_lost_key: bool,
    pub has_lost_index: bool,
    pub survey: Survey,
}

/// Trees are read only after a finding, or if `rechecks_backups`, because a backup was complete when it was recorded.
pub fn check(
    repository: &Repository,
    records: &Records,
    sample: Sample,
    rechecks_backups: bool,
    log: &dyn Log,
) -> Result<Checked> {
    let mut checked = Checked { cursor: sample.cursor, ..Checked::default() };
    checked.has_lost_key = unless_lost(repository.download(Folder::Keys, sample.key_file))?
        .is_none_or(|file| Id::of(&file) != sample.key_file);
    let survey = Survey::take(repository, records, &|| log.progress(Step::ReadingIndex, 0, 0))?;
    let (snapshots, indexes) = (&survey.present, repository.list_confirmed(Folder::Index, &records.indexes)?);
    let backups = &records.backups | &records.removed;
    let mut index =
        Index::load(repository, indexes.keys().copied(), || log.progress(Step::ReadingIndex, 0, 0))?;
    checked.stored_bytes = index.stored.values().sum();

    let mut files = BTreeMap::new();
    let mut suspects: BTreeSet<Id> =
        records.damaged.iter().chain(&index.unreadable).copied().chain(sample.suspect).collect();
    for (folder, recorded, listed) in
        [(Folder::Snapshots, &backups, snapshots), (Folder::Index, &records.indexes, &indexes)]
    {
        for id in recorded {
            match listed.get(id) {
                Some(bytes) => _ = files.insert(*id, (folder, *bytes)),
                None => checked.findings.push(repository.missing(folder, *id)),
            }
        }
    }
    let accepted = index.files.iter().filter(|(id, _)| records.indexes.contains(id));
    let accepted: HashSet<u32> = accepted.flat_map(|(_, packs)| packs.iter().copied()).collect();
    for (position, pack) in (0..).zip(&index.packs) {
        match index.stored.get(&pack.id) {
            Some(bytes) => {
                files.insert(pack.id, (Folder::Data, *bytes));
                suspects.extend((*bytes != pack.bytes).then_some(pack.id));
            }
            None if accepted.contains(&position) => {
                checked.findings.push(repository.missing(Folder::Data, pack.id))
            }
            None => {}
        }
    }

    let new_packs =
        index.files.iter().filter(|(id, _)| records.unchecked.contains(id)).flat_map(|(_, packs)| packs);
    let new = records.unchecked.iter().copied().chain(new_packs.map(|at| index.packs[*at as usize].id));
    let new: Vec<Id> = new.filter(|id| files.contains_key(id)).collect();
    let mut wanted = choose(&files, &new, &sample, &mut checked.cursor);
    wanted.extend(suspects.into_iter().filter(|id| files.contains_key(id)));
    let total_bytes = wanted.iter().map(|id| files[id].1).sum();
    let mut bad_blobs = HashSet::new();
    for id in wanted {
        log.progress(Step::Checking, checked.read_bytes, total_bytes)?;
        let (folder, listed_bytes) = files[&id];
        let bytes = unless_lost(repository.download_sized(folder, id, listed_bytes))?.unwrap_or_default();
        checked.read_bytes += listed_bytes;
        if Id::of(&bytes) != id {
            checked.damaged_files.insert(id);
            checked.findings.push(repository.damaged(folder, id));
            let in_pack = index.packs.iter().find(|pack| pack.id == id).map(|pack| index.blobs_of(pack));
            let in_pack = in_pack.transpose()?.into_iter().flatten();
            bad_blobs
                .extend(in_pack.filter(|at| !is_readable(repository, at, &bytes)).map(|at| (id, at.blob.id)));
        }
    }
    checked.has_lost_index =
        records.indexes.iter().any(|id| !indexes.contains_key(id) || checked.damaged_files.contains(id));
    if !checked.findings.is_empty() || rechecks_backups {
        index.add_unlisted_packs(repository, || log.progress(Step::ReadingIndex, 0, 0))?;
        let mut reader = Reader::with_index(repository, index);
        let (mut seen, mut seen_images) = (HashSet::new(), HashSet::new());
        let mut visit = |index: &Index, kind, id| find_copy(repository, index, &bad_blobs, kind, id);
        // A prune keeps a damaged pack that any snapshot needs, so a finding must be traced to the unrecorded ones too.
        let unrecorded = snapshots.keys().filter(|id| !checked.findings.is_empty() && !records.contains(id));
        for id in backups.iter().chain(unrecorded) {
            log.progress(Step::Checking, total_bytes, total_bytes)?;
            let has_images = match (snapshots.contains_key(id), checked.damaged_files.contains(id)) {
                (false, _) => Err(repository.missing(Folder::Snapshots, *id)),
                (true, true) => Err(repository.damaged(Folder::Snapshots, *id)),
                (true, false) => repository.snapshot(*id).and_then(|snapshot| {
                    let images = match reader.node(*id, IMAGES) {
                        Err(Error::NoFile(_)) => None,
                        node => node?.0.subtree,
                    };
                    seen.extend(images);
                    reader.walk(snapshot.tree, &mut seen, &mut visit)?;
                    let walked =
                        images.map_or(Ok(()), |tree| reader.walk(tree, &mut seen_images, &mut visit));
                    Ok(unless_lost(walked)?.is_some())
                }),
            };
            match has_images {
                Err(error) if error.is_damage() => _ = checked.damaged_backups.insert(*id, error),
                has_images => checked.without_images.extend((!has_images?).then_some(*id)),
            }
        }
    }
    // A share that was unmounted meanwhile would make everything seem lost.
    repository.check_present()?;
    Ok(Checked { survey, ..checked })
}

/// Fills the sample with the `new` files, and then with those after the cursor. If the new ones do not fit, they leave a
/// quarter to the others, which would otherwise never be read.
fn choose(
    files: &BTreeMap<Id, (Folder, u64)>,
    new: &[Id],
    sample: &Sample,
    cursor: &mut Option<Id>,
) -> BTreeSet<Id> {
    let is_later = |id: &Id| Some(*id) > sample.cursor;
    let rotation =
        files.iter().filter(|(id, _)| is_later(id)).chain(files.iter().filter(|(id, _)| !is_later(id)));
    let (mut chosen, mut left_bytes) = (BTreeSet::new(), sample.bytes);
    let fits = new.iter().map(|id| files[id].1).sum::<u64>() <= sample.bytes;
    let reserved_bytes = if fits { 0 } else { sample.bytes / 4 };
    for id in new {
        if left_bytes > reserved_bytes && chosen.insert(*id) {
            left_bytes = left_bytes.saturating_sub(files[id].1).max(reserved_bytes);
        }
    }
    for (id, (_, bytes)) in rotation {
        if left_bytes == 0 {
            break;
        }
        *cursor = Some(*id);
        if chosen.insert(*id) {
            left_bytes = left_bytes.saturating_sub(*bytes);
        }
    }
    chosen
}

fn is_readable(repository: &Repository, at: &Location, pack: &[u8]) -> bool {
    let sealed = pack.get(at.blob.offset as usize..at.blob.end() as usize);
    sealed.is_some_and(|sealed| at.blob.open(&repository.key, sealed).is_some())
}

/// Succeeds if the store has a copy of the blob that is not among the `bad` ones.
fn find_copy(
    repository: &Repository,
    index: &Index,
    bad: &HashSet<(Id, Id)>,
    kind: Kind,
    id: Id,
) -> Result<()> {
    let mut error = Error::NoChunk(id);
    for pack in index.find(kind, id)?.iter().map(|at| index.pack(at)) {
        error = match (index.is_stored(pack), bad.contains(&(pack.id, id))) {
            (true, false) => return Ok(()),
            (true, true) => repository.damaged(Folder::Data, pack.id),
            (false, _) => repository.missing(Folder::Data, pack.id),
        };
    }
    Err(error)
}
