//! Explores every order of the steps of backups and prunes. A node can be cut off at any step: the log then gives the turn to
//! another, while the first node continues to work on the store. All backups contain the same chunk.
//!
//! The store and the log are reliable here. `faults` explores their faults.

mod cluster;
mod faults;
mod store;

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
    PruneDeletesOnlyWhatItListedBefore,
    PruneDeletesOnlyForgottenSnapshots,
    PruneCopiesUnacceptedPacks,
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
    ListSnapshots { accepted: Set, kept: Set },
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
    forgotten: Set,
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

    /// Drops the differences between states that no later step can observe.
    fn simplified(mut self, off: Option<Rule>) -> Self {
        self.forgotten &= self.store.snapshots;
        for (n, list) in self.lists.iter_mut().enumerate() {
            *list &= if self.store.indexes & 1 << n == 0 { 0 } else { self.store.packs };
        }
        let cut_off = self.turns.len().saturating_sub(1);
        for (at, turn) in self.turns.iter_mut().enumerate() {
            let is_refused = |rule| at < cut_off && off != Some(rule);
            match turn {
                Step::AcceptIndex | Step::Record if is_refused(Rule::BackupNeedsItsTurn) => {
                    *turn = Step::Done
                }
                Step::Commit { .. } if is_refused(Rule::PruneNeedsItsTurn) => *turn = Step::Done,
                Step::ListData { doomed, .. } if is_refused(Rule::PruneNeedsItsTurn) => *doomed = 0,
                Step::RewriteIndex { doomed, .. } if is_refused(Rule::PruneNeedsItsTurn) => {
                    *doomed = Files::default()
                }
                Step::Delete(doomed) if *doomed == Files::default() => *turn = Step::Done,
                _ => {}
            }
        }
        self
    }

    fn successors(&self, turns_max: usize, off: Option<Rule>) -> Vec<Self> {
        let mut next: Vec<Self> = (0..self.turns.len())
            .filter(|at| self.turns[*at] != Step::Done)
            .map(|at| self.step(at, off))
            .collect();
        let forgettable = (0..5).filter(|n| self.catalog & 1 << n != 0);
        next.extend(forgettable.map(|n| Self {
            catalog: self.catalog & !(1 << n),
            forgotten: self.forgotten | 1 << n,
            ..self.clone()
        }));
        let accepted = self.accepted;
        let kept = if off == Some(Rule::PruneDeletesOnlyForgottenSnapshots) {
            self.catalog
        } else {
            !self.forgotten
        };
        for first in [Step::LookForChunk { accepted }, Step::ListSnapshots { accepted, kept }] {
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
        let lowest = |set: Set| set.isolate_lowest_one();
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
            Step::ListSnapshots { accepted, kept } => Step::ListData {
                accepted,
                doomed: self.store.snapshots & !kept,
                is_needed: self.store.snapshots & kept != 0,
            },
            Step::ListData { accepted, doomed, is_needed } => {
                let preferred = Some(self.listed_by(accepted)).filter(|packs| *packs != 0);
                let kept = if is_needed { lowest(preferred.unwrap_or(self.listed_by(!0))) } else { 0 };
                // An earlier prune may still delete a pack that the late snapshot of a cut-off backup needs.
                let copies = kept & !self.listed_by(accepted) != 0 && holds(Rule::PruneCopiesUnacceptedPacks);
                let kept = if copies { own } else { kept };
                world.store.packs |= kept;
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
        let first =
            World { store, lists: [1, 0, 0, 0, 0], accepted: 1, catalog: 1, forgotten: 0, turns: Vec::new() };
        let (mut seen, mut pending) = (HashSet::from([first.clone()]), vec![first]);
        while let Some(world) = pending.pop() {
            if world.has_lost_data(foreign) {
                return None;
            }
            pending.extend(
                world
                    .successors(turns_max, off)
                    .into_iter()
                    .map(|next| next.simplified(off))
                    .filter(|next| seen.insert(next.clone())),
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
        PruneDeletesOnlyWhatItListedBefore,
        PruneDeletesOnlyForgottenSnapshots,
        PruneCopiesUnacceptedPacks,
    ] {
        assert!((3..=4).any(|turns| explore(turns, Some(rule)).is_none()), "without {rule:?}");
    }
}
