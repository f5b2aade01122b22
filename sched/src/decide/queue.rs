//! The queue of waiting VMs, and one run over it.
//!
//! No VM starves: every run begins at the front (`rules/queue_order.rs`), so room that appears is offered to the first VM
//! that it fits; a VM that fits nowhere delays none behind it, except on the host that is reserved for it once it has long
//! waited (`reserve.rs`); and no VM waits longer than the build time-out, which ends in ERROR with the reasons.
//!
//! All VMs of an atomic batch get hosts in their turn, or none does. No host is reserved for a batch, and no VM evicted.

use std::collections::{BTreeMap, BTreeSet};

use holm_model::command::{Choice, Placement};
use holm_model::policy::NPlusOne;
use holm_model::vm::Vm;
use holm_model::{NodeId, State, VmId};

use crate::decide::reasons::Reasons;
use crate::decide::select::Batch;
use crate::decide::shape::ChosenHost;
use crate::rules::policy::Policy;
use crate::rules::queue_order::{sort, turns};

/// Most placements of one run: one log entry stays small and the next decision sees its effect.
pub const PLACEMENTS_MAX: usize = 1_000;

/// The result of one run over the queue.
pub struct Run<'a> {
    /// In the order of the queue; the VMs of an atomic batch stand together.
    pub placements: Vec<Placement>,
    /// VMs that fit on no host that was offered.
    pub unplaced: Vec<&'a Vm>,
    /// Why not all of an atomic batch fit, by batch.
    pub short: BTreeMap<VmId, Reasons>,
    /// The hosts as the placements leave them.
    pub batch: Batch<'a>,
}

/// Places the waiting VMs in order, on no host of `withheld`.
pub fn run<'a>(state: &'a State, policy: &'a Policy, withheld: &BTreeSet<NodeId>) -> Run<'a> {
    let mut batch = Batch::new(state, policy).withhold(withheld);
    let (mut placements, mut unplaced, mut short) = (Vec::new(), Vec::new(), BTreeMap::new());
    let order = in_order(state);
    for turn in turns(&order) {
        if placements.len() + turn.len() > PLACEMENTS_MAX {
            break;
        }
        match batch.place_turn(turn) {
            Ok(chosen) => {
                let chosen = turn.iter().zip(chosen);
                placements.extend(chosen.map(|(vm, chosen)| placement(state, withheld, vm.id, chosen)));
            }
            Err(reasons) => {
                unplaced.extend(turn);
                short.extend(turn[0].batch.zip(reasons));
            }
        }
    }
    Run { placements, unplaced, short, batch }
}

fn in_order(state: &State) -> Vec<&Vm> {
    let mut waiting: Vec<&Vm> = state.waiting.iter().filter_map(|id| state.vms.get(id)).collect();
    sort(&mut waiting);
    waiting
}

fn placement(state: &State, withheld: &BTreeSet<NodeId>, vm: VmId, chosen: ChosenHost) -> Placement {
    let none = no_choice(state, withheld);
    let choice = Choice { candidates: chosen.candidates, scores: chosen.scores, ..none };
    Placement { vm, node: chosen.node, choice: Some(choice) }
}

/// The record of a decision on `state` that found no host.
pub fn no_choice(state: &State, withheld: &BTreeSet<NodeId>) -> Choice {
    Choice {
        seen: state.revision,
        withheld: withheld.clone(),
        candidates: 0,
        scores: Vec::new(),
        policy: Some(state.scheduler.revision),
    }
}

/// Stands in a refusal, in place of a filter's name, for the policy that refuses what breaks N+1.
pub const HELD_BACK_BY: &str = "NPlusOne";

/// Whether the record of `vm` says that it is held back (`hold_back.rs`), and the policy still holds such VMs back.
pub fn is_held_back(state: &State, vm: &Vm) -> bool {
    state.scheduler.n_plus_one == NPlusOne::Refuse
        && vm.spec.availability.is_pinned()
        && vm.refusals.iter().any(|refusal| refusal.by == HELD_BACK_BY)
}

/// `state` without these VMs in its queue.
pub fn without<'a>(state: &State, vms: impl IntoIterator<Item = &'a VmId>) -> State {
    let mut offered = state.clone();
    vms.into_iter().for_each(|vm| _ = offered.waiting.remove(vm));
    offered
}

/// `state` without the VMs in its queue that are held back.
pub fn without_held_back(state: &State) -> State {
    let held = state.waiting.iter().filter(|id| state.vms.get(*id).is_some_and(|vm| is_held_back(state, vm)));
    without(state, held)
}
