//! Explores every order of four backups, any number of checks, scans and prunes, and the beginning and end of faults.
//!
//! Once the faults are undone and the repository is scanned, every backup that retention would have kept without them must
//! restore. So must the last backup of a lost disk. Faults do not hit index files, which a prune can rebuild from the packs.

use std::collections::HashSet;

use self::Fault::*;
use self::Place::*;
use super::Set;
use super::cluster::Rule::{self, *};
use super::cluster::{Cluster, Node};
use super::store::{BACKUPS, Store, members, set_of};

const KEEP_LAST: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Place {
    Packs,
    Snapshots,
    Notes,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    ShortListing(Place),
    Away(Place),
    ChangedByte(Place),
    RewoundNode,
    RecreatedDisk,
}

/// Holm never lists its notes, and an unreadable one counts as away.
const FAULTS: [Fault; 9] = [
    ShortListing(Packs),
    ShortListing(Snapshots),
    Away(Packs),
    Away(Snapshots),
    Away(Notes),
    ChangedByte(Packs),
    ChangedByte(Snapshots),
    RewoundNode,
    RecreatedDisk,
];

const RULES: [Rule; 8] = [
    FailedCheckStopsExpiry,
    OmittedFilesAreRequested,
    OnlyForgottenSnapshotsAreDeleted,
    ScanDropsOnlyPrunedBackups,
    StoreAheadStopsDeletion,
    SequenceFollowsTheStore,
    UnlistedSnapshotsAreRemembered,
    LastBackupOfDiskStays,
];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Step {
    Save,
    OverwriteAndSave,
    Check {
        reads_all: bool,
        expires: bool,
    },
    Scan,
    TakeOver,
    Prune,
    CopyNode,
    /// With the number of the file.
    Inject(Fault, usize),
    Undo(Fault),
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
struct World {
    node: Node,
    copy: Option<Node>,
    store: Store,
    /// Positions in the list of faults. Each happens once.
    injected: Set,
}

impl World {
    /// The files that the fault can hit, and those that it has hit.
    fn victims(&mut self, fault: Fault) -> Option<(Set, &mut Set)> {
        let (ShortListing(place) | Away(place) | ChangedByte(place)) = fault else { return None };
        let folder = match place {
            Packs => &mut self.store.packs,
            Snapshots => &mut self.store.snapshots,
            Notes => &mut self.store.notes,
        };
        let hit = match fault {
            ShortListing(_) => &mut folder.omitted,
            Away(_) => &mut folder.away,
            _ => &mut folder.changed,
        };
        Some((folder.files, hit))
    }

    /// None if the step is not possible now.
    fn after(mut self, step: Step, faults: &[Fault], off: &[Rule]) -> Option<Self> {
        let made = members(self.store.made).count();
        let pending =
            |fault| (0..faults.len()).find(|at| faults[*at] == fault && self.injected & 1 << at == 0);
        let (mut cluster, new_chunk) =
            (Cluster { node: &mut self.node, store: &mut self.store, off }, made as u8);
        match step {
            Step::Save | Step::OverwriteAndSave if made == BACKUPS => return None,
            Step::Save => cluster.save(),
            Step::OverwriteAndSave => {
                cluster.node.chunk = new_chunk;
                cluster.save();
            }
            Step::Check { reads_all, expires } => cluster.check(reads_all, expires.then_some(KEEP_LAST)),
            Step::Scan => cluster.scan(),
            Step::TakeOver => cluster.take_over(),
            Step::Prune => cluster.prune(),
            Step::CopyNode => self.copy = Some(pending(RewoundNode).map(|_| self.node)?),
            Step::Inject(fault, file) => {
                self.injected |= 1 << pending(fault)?;
                match self.victims(fault) {
                    Some((files, hit)) if files & 1 << file != 0 => *hit |= 1 << file,
                    None if file == 0 && fault == RewoundNode => self.node = self.copy.take()?,
                    None if file == 0 => (self.node.disk, self.node.chunk) = (self.node.disk + 1, new_chunk),
                    _ => return None,
                }
            }
            Step::Undo(fault) => *self.victims(fault)?.1 = 0,
        }
        Some(self)
    }

    /// Uses the true order of the backups, and the present rules for the final scan.
    fn has_lost_backup(mut self) -> bool {
        self.store.undo_faults();
        Cluster { node: &mut self.node, store: &mut self.store, off: &[] }.scan();
        let Store { made, contents, snapshots, packs, .. } = self.store;
        let is_kept = |n: &usize| {
            let newer = &contents[n + 1..members(made).count()];
            newer.len() < KEEP_LAST || newer.iter().all(|it| it.disk != contents[*n].disk)
        };
        let restorable = self.node.catalog & snapshots.files & self.store.served_by(packs.files);
        set_of(members(made).filter(is_kept)) & !restorable != 0
    }
}

/// The shortest way to lose a backup.
fn find_loss(faults: &[Fault], off: &[Rule]) -> Option<Vec<Step>> {
    let mut steps =
        vec![Step::Save, Step::OverwriteAndSave, Step::Scan, Step::TakeOver, Step::Prune, Step::CopyNode];
    for reads_all in [true, false] {
        steps.extend([true, false].map(|expires| Step::Check { reads_all, expires }));
    }
    for &fault in faults {
        steps.extend((0..BACKUPS).map(|file| Step::Inject(fault, file)).chain([Step::Undo(fault)]));
    }
    let (mut seen, mut at) = (HashSet::new(), 0);
    let mut reached = vec![(World::default(), None::<(usize, Step)>)];
    while let Some(&(world, origin)) = reached.get(at) {
        if world.has_lost_backup() {
            let mut way: Vec<Step> =
                std::iter::successors(origin, |(from, _)| reached[*from].1).map(|(_, step)| step).collect();
            way.reverse();
            return Some(way);
        }
        for &step in &steps {
            let next = world.after(step, faults, off).filter(|next| *next != world && seen.insert(*next));
            reached.extend(next.map(|next| (next, Some((at, step)))));
        }
        at += 1;
    }
    let has_pruned = |it: &World| members(it.injected).count() == faults.len() && it.store.deleted != 0;
    assert!(reached.iter().any(|(world, _)| has_pruned(world)), "no backup was pruned under {faults:?}");
    None
}

/// Whether these steps lose a backup.
fn loses(steps: &[Step], off: &[Rule]) -> bool {
    let end = steps.iter().try_fold(World::default(), |world, step| world.after(*step, &FAULTS, off));
    end.expect("each step is possible").has_lost_backup()
}

#[test]
fn no_single_fault_loses_a_backup() {
    for fault in FAULTS {
        assert_eq!(find_loss(&[fault], &[]), None);
    }
}

#[test]
fn earlier_rules_lose_backups() {
    use Step::*;
    let expire = Check { reads_all: true, expires: true };
    let way = |fault| find_loss(&[fault], &RULES).unwrap_or_default();
    for fault in [ShortListing(Packs), Away(Packs), ChangedByte(Packs)] {
        assert_eq!(way(fault), [Save, OverwriteAndSave, Inject(fault, 0), expire]);
    }
    assert_eq!(way(RewoundNode), [CopyNode, Save, Inject(RewoundNode, 0), Prune]);
    assert_eq!(way(RecreatedDisk), [Save, Inject(RecreatedDisk, 0), Save, Save, expire]);
    assert!(loses(&[Save, Save, Inject(Away(Snapshots), 0), Scan, Undo(Away(Snapshots)), Prune], &RULES));
}

/// After a rewind, only the store has evidence of the later backups, and a second fault can hide that evidence.
#[test]
fn only_three_pairs_of_faults_lose_a_backup() {
    let pairs = (0..FAULTS.len()).flat_map(|at| FAULTS[at..].iter().map(move |second| [FAULTS[at], *second]));
    let losing: Vec<_> = pairs.filter(|pair| find_loss(pair, &[]).is_some()).collect();
    assert_eq!(losing, [ShortListing(Snapshots), Away(Snapshots), Away(Notes)].map(|it| [it, RewoundNode]));
}

#[test]
fn single_faults_need_five_rules() {
    for (rule, fault) in [
        (FailedCheckStopsExpiry, Away(Packs)),
        (OnlyForgottenSnapshotsAreDeleted, RewoundNode),
        (ScanDropsOnlyPrunedBackups, Away(Snapshots)),
        (SequenceFollowsTheStore, RewoundNode),
        (LastBackupOfDiskStays, RecreatedDisk),
    ] {
        assert!(find_loss(&[fault], &[rule]).is_some(), "without {rule:?}");
    }
}

#[test]
fn rewind_with_absent_snapshot_needs_two_more_rules() {
    use Step::*;
    let (away, rewind) = (Inject(Away(Snapshots), 0), Inject(RewoundNode, 0));
    for (rule, steps) in [
        (StoreAheadStopsDeletion, vec![CopyNode, Save, OverwriteAndSave, away, rewind, Prune]),
        (UnlistedSnapshotsAreRemembered, vec![CopyNode, Save, away, rewind, OverwriteAndSave, Scan, Prune]),
    ] {
        assert_eq!([loses(&steps, &[]), loses(&steps, &[rule])], [false, true], "{rule:?}");
    }
}

/// Direct requests prevent false alarms, and safety does not depend on them.
#[test]
fn either_of_two_rules_covers_a_short_listing() {
    let rules = [OmittedFilesAreRequested, FailedCheckStopsExpiry];
    let is_safe = |off: &[Rule]| find_loss(&[ShortListing(Packs)], off).is_none();
    assert_eq!([&rules[..1], &rules[1..], &rules[..]].map(is_safe), [true, true, false]);
}
