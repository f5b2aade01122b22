//! Decides which copy of each blob stays, and what becomes of each pack.

use std::cmp::Reverse;

use crate::error::Result;
use crate::id::Id;
use crate::index::Index;
use crate::log::Records;
use crate::pack::Kind;

/// A pack is worth rewriting when this share of it is unused.
const UNUSED_PERCENT: u64 = 30;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    Keep,
    /// Its needed blobs move to new packs.
    Repack,
    Drop,
}

/// A snapshot that stays.
pub struct Root {
    pub snapshot: Id,
    pub tree: Id,
    pub is_recorded: bool,
    /// Whether its turn had ended. It may then rely on packs that an earlier prune is still deleting.
    pub is_late: bool,
}

pub struct Needs {
    /// For each pack, whether a late snapshot needs it although no accepted index file lists it.
    must_move: Vec<bool>,
    /// For each position of a blob.
    pub is_needed: Vec<bool>,
    /// For each pack, the size of its needed blobs.
    pub used_bytes: Vec<u64>,
    /// Whether the store has every needed blob.
    pub is_complete: bool,
    /// Whether one of them is in a damaged pack.
    pub has_damage: bool,
    /// For each pack, whether it is missing, unaccepted and damaged. The lowest rank is preferred.
    ranks: Vec<Option<(bool, bool, bool)>>,
}

impl Needs {
    pub fn new(index: &Index, records: &Records) -> Self {
        // An earlier prune may still be deleting packs that no accepted index file lists.
        let is_accepted = listed_by(index, |file| records.indexes.contains(&file));
        let rank = |(pack, is_accepted): (_, bool)| {
            let is_stored = index.is_stored(pack);
            (is_stored || is_accepted)
                .then(|| (!is_stored, !is_accepted, !index.is_intact(pack, &records.damaged)))
        };
        Self {
            is_needed: vec![false; index.blob_count()],
            used_bytes: vec![0; index.packs.len()],
            must_move: vec![false; index.packs.len()],
            is_complete: true,
            has_damage: false,
            ranks: index.packs.iter().zip(is_accepted).map(rank).collect(),
        }
    }

    /// For a recorded backup, a missing pack stays in the index, so that it counts again when it returns.
    pub fn mark(&mut self, index: &Index, kind: Kind, id: Id, root: &Root) -> Result<()> {
        let ranked =
            index.find(kind, id)?.into_iter().filter_map(|at| Some((self.ranks[at.pack as usize]?, at)));
        let needed = match ranked.min_by_key(|(rank, at)| (*rank, at.position)) {
            Some(((false, is_unaccepted, is_damaged), at)) => {
                self.must_move[at.pack as usize] |= is_unaccepted && root.is_late;
                self.has_damage |= is_damaged;
                Some(at)
            }
            missing => {
                self.is_complete = false;
                missing.filter(|_| root.is_recorded).map(|(_, at)| at)
            }
        };
        if let Some(at) = needed.filter(|at| !self.is_needed[at.position]) {
            self.is_needed[at.position] = true;
            self.used_bytes[at.pack as usize] += u64::from(at.blob.length);
        }
        Ok(())
    }
}

/// The fate of each of [`Index::packs`].
pub fn fates(index: &Index, records: &Records, needs: &Needs, mut repack_bytes: u64) -> Vec<Fate> {
    let used = &needs.used_bytes;
    let is_unfinished = listed_by(index, |file| records.unfinished.contains(&file));
    let fate = |(at, pack)| match (index.is_intact(pack, &records.damaged), used[at] > 0) {
        _ if needs.must_move[at] => Fate::Repack,
        (true, is_used) if is_used || is_unfinished[at] => Fate::Keep,
        (false, true) if !index.is_stored(pack) => Fate::Keep,
        (false, true) => Fate::Repack,
        _ => Fate::Drop,
    };
    let mut fates: Vec<Fate> = index.packs.iter().enumerate().map(fate).collect();
    let unused_percent =
        |at: usize| (index.packs[at].blob_bytes - used[at]) * 100 / index.packs[at].blob_bytes.max(1);
    let is_wasteful = |at: &usize| {
        fates[*at] == Fate::Keep
            && index.is_stored(&index.packs[*at])
            && !is_unfinished[*at]
            && unused_percent(*at) >= UNUSED_PERCENT
    };
    let mut wasteful: Vec<usize> = (0..fates.len()).filter(is_wasteful).collect();
    wasteful.sort_by_key(|at| Reverse(unused_percent(*at)));
    for at in wasteful {
        if let Some(left) = repack_bytes.checked_sub(used[at]) {
            (fates[at], repack_bytes) = (Fate::Repack, left);
        }
    }
    fates
}

/// For each pack, whether one of the chosen index files lists it.
fn listed_by(index: &Index, is_chosen: impl Fn(Id) -> bool) -> Vec<bool> {
    let mut is_listed = vec![false; index.packs.len()];
    let packs = index.files.iter().filter(|(id, _)| is_chosen(*id)).flat_map(|(_, packs)| packs);
    packs.for_each(|at| is_listed[*at as usize] = true);
    is_listed
}
