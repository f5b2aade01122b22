//! Explores every order of the steps of backups and prunes. A node can be cut off at any step: the log then gives the turn to
//! another, while the first node continues to work on the store. All backups contain the same chunk.

use std::collections::HashSet;

/// A set of files or backups. Each has the number of the turn that wrote it, and 0 exists from the beginning.
type Set = u8;
/// The number of a snapshot that another program has written.
const FOREIGN: Set = 1 << 7;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Rule {
    BackupNeedsItsTurn,
    BackupUsesOnlyAcceptedIndexes,
    PruneNeedsItsTurn,
    PrunePrefersAcceptedPacks,
    PruneDeletesOnlyWhatItListedBefore,
    PruneKeepsForeignSnapshots,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
struct Files {
    snapshots: Set,
    indexes: Set,
    packs: Set,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Step {
    LookForChunk { accepted: Set },
    WritePack,
    WriteIndex,
    AcceptIndex,
    WriteSnapshot,
    Record,
    ListSnapshots { accepted: Set, catalog: Set },
    ListData { accepted: Set, doomed: Set, is_needed: bool },
    RewriteIndex { kept: Set, doomed: Files },
    Commit { kept: Set, doomed: Files },
    Delete(Files),
    Done,
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct World {
    store: Files,
    /// The packs that each index file lists.
    lists: [Set; 5],
    accepted: Set,
    catalog: Set,
    /// The last one has the turn.
    turns: Vec<Step>,
}

impl World {
    fn listed_by(&self, indexes: Set) -> Set {
        (0..5)
            .filter(|n| indexes & self.store.indexes & 1 << n != 0)
            .fold(0, |packs, n| packs | self.lists[n])
            & self.store.packs
    }

    fn has_lost_data(&self, foreign: Set) -> bool {
        let promised = self.catalog | foreign;
        promised != 0 && (promised & !self.store.snapshots != 0 || self.listed_by(!0) == 0)
    }

    fn successors(&self, turns_max: usize, off: Option<Rule>) -> Vec<Self> {
        let mut next: Vec<Self> = (0..self.turns.len())
            .filter(|at| self.turns[*at] != Step::Done)
            .map(|at| self.step(at, off))
            .collect();
        let forgettable = (0..5).filter(|n| self.catalog & 1 << n != 0);
        next.extend(forgettable.map(|n| Self { catalog: self.catalog & !(1 << n), ..self.clone() }));
        let (accepted, catalog) = (self.accepted, self.catalog);
        for first in [Step::LookForChunk { accepted }, Step::ListSnapshots { accepted, catalog }] {
            next.extend(
                (self.turns.len() < turns_max)
                    .then(|| Self { turns: [&self.turns[..], &[first]].concat(), ..self.clone() }),
            );
        }
        next
    }

    fn step(&self, at: usize, off: Option<Rule>) -> Self {
        let (mut world, own, has_turn) = (self.clone(), 2 << at, at + 1 == self.turns.len());
        let holds = |rule| off != Some(rule);
        let lowest = |set: Set| set & set.wrapping_neg();
        world.turns[at] = match self.turns[at] {
            Step::LookForChunk { accepted } => {
                let usable = if holds(Rule::BackupUsesOnlyAcceptedIndexes) { accepted } else { !0 };
                if self.listed_by(usable) == 0 { Step::WritePack } else { Step::WriteSnapshot }
            }
            Step::WritePack => {
                world.store.packs |= own;
                Step::WriteIndex
            }
            Step::WriteIndex => {
                (world.store.indexes, world.lists[at + 1]) = (self.store.indexes | own, own);
                Step::AcceptIndex
            }
            Step::AcceptIndex | Step::Record if !has_turn && holds(Rule::BackupNeedsItsTurn) => Step::Done,
            Step::AcceptIndex => {
                world.accepted |= own;
                Step::WriteSnapshot
            }
            Step::WriteSnapshot => {
                world.store.snapshots |= own;
                Step::Record
            }
            Step::Record => {
                world.catalog |= own;
                Step::Done
            }
            Step::ListSnapshots { accepted, catalog } => {
                let kept = catalog | if holds(Rule::PruneKeepsForeignSnapshots) { FOREIGN } else { 0 };
                Step::ListData {
                    accepted,
                    doomed: self.store.snapshots & !kept,
                    is_needed: self.store.snapshots & kept != 0,
                }
            }
            Step::ListData { accepted, doomed, is_needed } => {
                let preferred = Some(self.listed_by(accepted))
                    .filter(|packs| *packs != 0 && holds(Rule::PrunePrefersAcceptedPacks));
                let kept = if is_needed { lowest(preferred.unwrap_or(self.listed_by(!0))) } else { 0 };
                Step::RewriteIndex {
                    kept,
                    doomed: Files {
                        snapshots: doomed,
                        indexes: self.store.indexes | accepted,
                        packs: self.store.packs & !kept,
                    },
                }
            }
            Step::RewriteIndex { kept, doomed } => {
                (world.store.indexes, world.lists[at + 1]) = (self.store.indexes | own, kept);
                Step::Commit { kept, doomed }
            }
            Step::Commit { .. } if !has_turn && holds(Rule::PruneNeedsItsTurn) => Step::Done,
            Step::Commit { kept, doomed } => {
                world.accepted = self.accepted & !doomed.indexes | own;
                let packs =
                    if holds(Rule::PruneDeletesOnlyWhatItListedBefore) { doomed.packs } else { 0x1f & !kept };
                Step::Delete(Files { packs, ..doomed })
            }
            Step::Delete(mut doomed) => {
                let Files { snapshots, indexes, packs } = &mut world.store;
                let in_order = [
                    (&mut doomed.snapshots, snapshots),
                    (&mut doomed.indexes, indexes),
                    (&mut doomed.packs, packs),
                ];
                let next = in_order.into_iter().find(|(doomed, _)| **doomed != 0);
                match next {
                    Some((doomed_files, stored)) => {
                        let file = lowest(*doomed_files);
                        (*doomed_files, *stored) = (*doomed_files & !file, *stored & !file);
                        Step::Delete(doomed)
                    }
                    None => Step::Done,
                }
            }
            Step::Done => Step::Done,
        };
        world
    }
}

/// Returns the number of states, or none if one of them has lost a backup.
fn explore(turns_max: usize, off: Option<Rule>) -> Option<usize> {
    let mut states = 0;
    for foreign in [0, FOREIGN] {
        let store = Files { snapshots: 1 | foreign, indexes: 1, packs: 1 };
        let first = World { store, lists: [1, 0, 0, 0, 0], accepted: 1, catalog: 1, turns: Vec::new() };
        let (mut seen, mut pending) = (HashSet::from([first.clone()]), vec![first]);
        while let Some(world) = pending.pop() {
            if world.has_lost_data(foreign) {
                return None;
            }
            pending.extend(
                world.successors(turns_max, off).into_iter().filter(|next| seen.insert(next.clone())),
            );
        }
        states += seen.len();
    }
    Some(states)
}

#[test]
fn no_order_of_four_turns_loses_a_backup() {
    let states = explore(4, None).expect("every recorded backup stays restorable");
    assert!(states > 100_000, "only {states} states were reached");
    println!("{states} states");
}

#[test]
fn each_rule_is_necessary() {
    use Rule::*;
    for rule in [
        BackupNeedsItsTurn,
        BackupUsesOnlyAcceptedIndexes,
        PruneNeedsItsTurn,
        PrunePrefersAcceptedPacks,
        PruneDeletesOnlyWhatItListedBefore,
        PruneKeepsForeignSnapshots,
    ] {
        assert_eq!(explore(3, Some(rule)), None, "without {rule:?}");
    }
}
