//! Compares the snapshots in the store with the log's records. Either side may be incomplete.
//!
//! Two files in the store help with that. One names the newest snapshot, and one lists those that prunes have deleted.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::error::{Result, unless_lost};
use crate::id::Id;
use crate::log::Records;
use crate::repository::{Folder, Repository, to_json};

const LATEST: &str = "holm/latest";
const REMOVED: &str = "holm/removed";
/// The store remembers this many deleted snapshots.
const REMOVED_MAX: usize = 10_000;
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The newest snapshot, and the turn that wrote it.
#[derive(Debug, Serialize, Deserialize)]
pub struct Latest {
    pub snapshot: Id,
    pub writer: String,
    pub sequence: u64,
    pub began_ms: u64,
}

#[derive(Debug, Default)]
pub struct Survey {
    /// The snapshots in the store, with their sizes.
    pub present: BTreeMap<Id, u64>,
    /// The snapshots without a record that are or may be Holm's, including those that are away now.
    pub unlisted: BTreeSet<Id>,
    /// The highest sequence number among them.
    pub last_sequence: u64,
    /// The recorded backups that a prune has deleted.
    pub pruned: BTreeSet<Id>,
    /// The recorded backups that are absent without such an explanation.
    pub missing: BTreeSet<Id>,
    /// Whether this writer has done work that the log does not know.
    pub is_ahead: bool,
}

impl Survey {
    /// `on_file` can stop the work.
    pub fn take(
        repository: &Repository,
        records: &Records,
        on_file: &dyn Fn() -> Result<()>,
    ) -> Result<Self> {
        let mut survey = Self::of_latest(repository, records)?;
        let has_latest = survey.last_sequence > 0;
        // Only a second listing can find a snapshot that the first has omitted and nothing else names.
        let listed = repository.list(Folder::Snapshots)?;
        let expected = [&records.backups, &records.removed, &records.forgotten, &survey.unlisted];
        survey.present = repository
            .list_confirmed(Folder::Snapshots, expected.into_iter().flatten().chain(listed.keys()))?;
        let unknown: Vec<Id> = survey.present.keys().copied().filter(|id| !records.contains(id)).collect();
        let absent: Vec<Id> = records
            .backups
            .union(&records.removed)
            .copied()
            .filter(|id| !survey.present.contains_key(id))
            .collect();
        if unknown.is_empty() && absent.is_empty() && survey.unlisted.is_empty() {
            return Ok(survey);
        }
        let deleted = repository.deleted_snapshots()?.map(BTreeSet::from_iter);
        let is_deleted = |id: &Id| deleted.as_ref().is_some_and(|all| all.contains(id));
        survey.unlisted.retain(|id| !is_deleted(id) && !survey.present.contains_key(id));
        for id in unknown {
            on_file()?;
            match unless_lost(repository.snapshot(id))?.map(|snapshot| snapshot.holm) {
                Some(Some(it)) if !is_deleted(&id) => {
                    survey.add(records, id, &it.writer, (it.sequence, it.began_ms))
                }
                // Another program has written it.
                Some(None) => {}
                Some(Some(_)) | None => _ = survey.unlisted.insert(id),
            }
        }
        // An owner that runs Holm 0.4.0 writes neither file.
        let is_unexplainable = deleted.is_none() && !has_latest && records.writer.is_empty();
        (survey.pruned, survey.missing) =
            absent.into_iter().partition(|id| is_deleted(id) || is_unexplainable);
        survey.is_ahead |= !survey.pruned.is_empty() && !records.writer.is_empty();
        Ok(survey)
    }

    /// Looks only at the newest snapshot, which usually takes one request.
    pub fn of_latest(repository: &Repository, records: &Records) -> Result<Self> {
        let mut survey =
            Self { unlisted: records.unlisted.clone(), is_ahead: records.is_ahead, ..Self::default() };
        // If this file is lost, the listing still shows the snapshot.
        let plain =
            repository.read_named(LATEST, FILE_BYTES_MAX)?.and_then(|sealed| repository.key.open(&sealed));
        if let Some(it) = plain.and_then(|plain| serde_json::from_slice::<Latest>(&plain).ok()) {
            survey.last_sequence = it.sequence;
            if !records.contains(&it.snapshot)
                && !repository.deleted_snapshots()?.is_some_and(|all| all.contains(&it.snapshot))
            {
                survey.add(records, it.snapshot, &it.writer, (it.sequence, it.began_ms));
            }
        }
        Ok(survey)
    }

    fn add(&mut self, records: &Records, id: Id, writer: &str, turn: (u64, u64)) {
        self.unlisted.insert(id);
        self.last_sequence = self.last_sequence.max(turn.0);
        // The log remembers only the recent open turns, so each snapshot is judged when it is first seen.
        self.is_ahead |= writer == records.writer
            && !records.open_turns.contains(&turn)
            && !records.unlisted.contains(&id);
    }
}

impl Repository {
    pub fn set_latest(&self, latest: &Latest) -> Result<()> {
        self.write(LATEST, &self.key.seal(&to_json(latest)))
    }

    /// Newest first. None if the store has no list. A damaged list names no snapshot.
    fn deleted_snapshots(&self) -> Result<Option<Vec<Id>>> {
        let plain = self
            .read_named(REMOVED, FILE_BYTES_MAX)?
            .map(|sealed| self.key.open(&sealed).unwrap_or_default());
        Ok(plain.map(|plain| plain.as_chunks().0.iter().copied().map(Id).collect()))
    }

    /// Adds the forgotten snapshots to the list of the deleted ones.
    pub(crate) fn announce_deletions(&self, records: &Records) -> Result<()> {
        let before = self.deleted_snapshots()?;
        let earlier = before.iter().flatten().filter(|id| !records.contains(id));
        let ids: Vec<Id> = records.forgotten.iter().chain(earlier).take(REMOVED_MAX).copied().collect();
        if before.as_ref() == Some(&ids) {
            return Ok(());
        }
        self.write(REMOVED, &self.key.seal(&ids.iter().flat_map(|id| id.0).collect::<Vec<_>>()))
    }
}
