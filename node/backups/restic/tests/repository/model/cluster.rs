//! The work of a cluster on a repository, as whole turns. The grace period is zero, so an expired backup is forgotten at once.

use super::Set;
use super::store::{LATEST, REMOVED, Snapshot, Store, members, set_of};

/// The rules that came with cluster version 8.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Rule {
    FailedCheckStopsExpiry,
    OmittedFilesAreRequested,
    OnlyForgottenSnapshotsAreDeleted,
    ScanDropsOnlyPrunedBackups,
    StoreAheadStopsDeletion,
    SequenceFollowsTheStore,
    UnlistedSnapshotsAreRemembered,
    LastBackupOfDiskStays,
}

/// The data directory of the node, with the log's records and the VM's disk.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Node {
    pub catalog: Set,
    pub disk: u8,
    pub chunk: u8,
    forgotten: Set,
    unlisted: Set,
    accepted_packs: Set,
    damaged_packs: Set,
    sequence: u8,
    is_ahead: bool,
}

pub struct Cluster<'a> {
    pub node: &'a mut Node,
    pub store: &'a mut Store,
    pub off: &'a [Rule],
}

impl Cluster<'_> {
    fn holds(&self, rule: Rule) -> bool {
        !self.off.contains(&rule)
    }

    fn with(&self, rule: Rule, set: Set) -> Set {
        if self.holds(rule) { set } else { 0 }
    }

    fn stored_packs(&self) -> Set {
        self.store.packs.find(self.with(Rule::OmittedFilesAreRequested, self.store.indexed))
    }

    /// Records the snapshots among `seen` that the log does not know. The turns of the `described` ones could be read.
    fn notice(&mut self, seen: Set, described: Set) {
        let unknown = seen & !self.node.catalog & !self.node.forgotten;
        self.node.is_ahead |=
            self.with(Rule::StoreAheadStopsDeletion, unknown & described & !self.node.unlisted) != 0;
        self.node.unlisted |= self.with(Rule::UnlistedSnapshotsAreRemembered, unknown);
        self.follow_sequences(self.with(Rule::SequenceFollowsTheStore, seen & described));
    }

    fn follow_sequences(&mut self, backups: Set) {
        self.node.sequence =
            members(backups).map(|n| self.store.contents[n].sequence).fold(self.node.sequence, u8::max);
    }

    /// As `Survey::of_latest`.
    fn survey_latest(&mut self) {
        self.notice(set_of(self.store.read_latest().into_iter()), !0);
    }

    /// As `Survey::take`. Returns the snapshots that are present.
    fn survey(&mut self) -> Set {
        self.survey_latest();
        let expected = self.node.catalog | self.node.forgotten | self.node.unlisted;
        let present = self.store.snapshots.find(self.with(Rule::OmittedFilesAreRequested, expected));
        let pruned = self.store.read_deleted() & !present;
        self.node.unlisted &= !pruned;
        self.notice(present, self.store.snapshots.readable());
        self.node.is_ahead |= self.with(Rule::StoreAheadStopsDeletion, self.node.catalog & pruned) != 0;
        present
    }

    pub fn save(&mut self) {
        self.survey_latest();
        let usable =
            self.stored_packs() & self.store.indexed & self.node.accepted_packs & !self.node.damaged_packs;
        let (node, store) = (&mut *self.node, &mut *self.store);
        let n = members(store.made).count();
        if usable & store.packs_with(node.chunk) == 0 {
            store.packs.write(1 << n);
            store.indexed |= 1 << n;
            node.accepted_packs |= 1 << n;
        }
        node.sequence += 1;
        store.contents[n] = Snapshot { chunk: node.chunk, disk: node.disk, sequence: node.sequence };
        store.made |= 1 << n;
        store.snapshots.write(1 << n);
        store.notes.write(LATEST);
        node.catalog |= 1 << n;
    }

    /// The sample has either all files, or only the known damaged ones. The check of a schedule has a retention.
    pub fn check(&mut self, reads_all: bool, keep_last: Option<usize>) {
        let (present, stored, sample) = (self.survey(), self.stored_packs(), if reads_all { !0 } else { 0 });
        let (node, store) = (&mut *self.node, &*self.store);
        node.damaged_packs = stored & store.indexed & store.packs.changed & (sample | node.damaged_packs);
        let good_packs = stored & !node.damaged_packs;
        let intact =
            node.catalog & present & !(store.snapshots.changed & sample) & store.served_by(good_packs);
        let has_failed =
            intact != node.catalog || node.damaged_packs != 0 || node.accepted_packs & !stored != 0;
        let is_stopped = self.node.is_ahead || has_failed && self.holds(Rule::FailedCheckStopsExpiry);
        if let Some(keep_last) = keep_last.filter(|_| !is_stopped) {
            self.expire(intact, keep_last);
        }
    }

    /// A damaged backup takes no place, and stays as long as an older intact one does.
    fn expire(&mut self, intact: Set, keep_last: usize) {
        let (catalog, contents) = (self.node.catalog, self.store.contents);
        // Ids decide between equal sequence numbers, so assume the worse order.
        let newer = |n: usize, set| {
            members(set).filter(move |m| (contents[*m].sequence, n) > (contents[n].sequence, *m))
        };
        let kept = set_of(members(intact).filter(|n| newer(*n, intact).count() < keep_last));
        let older = set_of(members(catalog).filter(|n| kept != 0 && set_of(newer(*n, kept)) == kept));
        let last = set_of(
            members(catalog).filter(|n| newer(*n, catalog).all(|m| contents[m].disk != contents[*n].disk)),
        );
        let expired = older & !self.with(Rule::LastBackupOfDiskStays, last);
        self.node.catalog &= !expired;
        self.node.forgotten |= expired;
    }

    pub fn prune(&mut self) {
        let (present, stored) = (self.survey(), self.stored_packs());
        let node = *self.node;
        let needed = node.catalog | node.unlisted | present & !node.forgotten;
        if node.is_ahead || needed & !(present & self.store.snapshots.readable()) != 0 {
            return;
        }
        let roots = node.catalog | self.with(Rule::OnlyForgottenSnapshotsAreDeleted, needed);
        let store = &mut *self.store;
        let accepted = node.accepted_packs & store.indexed;
        let rank = |pack: &usize| [!stored, !accepted, node.damaged_packs].map(|set| set & 1 << pack != 0);
        let best_copy = |n: usize| {
            members(store.packs_with(store.contents[n].chunk) & (stored | accepted)).min_by_key(rank)
        };
        let kept = set_of(members(roots).filter_map(best_copy));
        store.deleted = store.read_deleted() & !node.catalog | node.forgotten;
        store.notes.write(REMOVED);
        store.indexed = kept;
        store.snapshots.remove(present & !roots);
        store.packs.remove(stored & !kept);
        *self.node =
            Node { forgotten: 0, accepted_packs: kept, damaged_packs: node.damaged_packs & kept, ..node };
    }

    pub fn scan(&mut self) {
        let present = self.survey();
        let readable = present & self.store.snapshots.readable();
        // Without this rule, the cluster's own unlisted snapshots count as debris.
        let found = self.with(Rule::OnlyForgottenSnapshotsAreDeleted, readable & !self.node.forgotten);
        let unexplained = self.with(Rule::ScanDropsOnlyPrunedBackups, !self.store.read_deleted());
        self.node.catalog = self.node.catalog & (present | unexplained) | found;
        self.node.unlisted &= !found;
        self.follow_sequences(found);
        self.node.is_ahead = false;
    }

    pub fn take_over(&mut self) {
        self.scan();
        self.node.accepted_packs = self.store.indexed;
    }
}
