//! Predicts the new hosts of the VMs on some nodes if those nodes were lost or drained, or why a VM fits nowhere.
//! Decided on a copy of the state in which the nodes are gone and their VMs wait, by the same filters and weighers and
//! in the order of the queue.
//!
//! VMs that fail over from lost nodes go first, with the VMs that wait already: they move by themselves, unless no
//! fence or no majority can come. Then drained nodes are emptied as their drain would, by the same code. Pinned VMs of
//! lost nodes stay until an operator moves them; the prediction for them holds for that moment. VMs that are being
//! deleted go nowhere; the ones that a fence frees are gone with it, and hold no group to the lost node.

mod copies;
mod hindrance;

use std::collections::{BTreeMap, BTreeSet};

use holm_model::codes;
use holm_model::node::{Drain, DrainPinned, Node};
use holm_model::switch_off::may_run;
use holm_model::vm::{DEFAULT_STOP_TIMEOUT_S, HostReason, Vm, VmStatus};
use holm_model::{NodeId, State, Timestamp, VmId};
use serde::{Deserialize, Serialize};

pub use self::copies::LostCopy;
use self::copies::{lost_copies, without_copy};
pub use self::hindrance::{Voters, hindrances_of_any_loss};
use self::hindrance::{without_fence, without_majority};
use crate::decide::hypothetical_state::{change, place};
use crate::decide::migrating_drain::{self, Hindrance, Step};
use crate::decide::queue;
use crate::decide::reasons::{REASONS_MAX, Reasons};
use crate::decide::relocate::{Relocation, displace_all, moves_by_itself, without_nodes};
use crate::questions::advice::{Advice, AdviceCollector};
use crate::rules::policy::Policy;
use crate::rules::queue_order::sort;

/// Every VM of the nodes in question, except those that are being deleted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WhatIf {
    /// VMs that fit elsewhere, in the order they would be placed.
    pub moves: Vec<Move>,
    /// VMs that fit nowhere.
    pub stuck: Vec<StuckVm>,
    /// VMs that a drain does not move, in the order in which they go.
    #[serde(default)]
    pub stays: Vec<StayingVm>,
    /// VMs that wait already, in the order of the queue.
    pub waiting: Vec<WaitingVm>,
    /// Next steps about the other nodes that refuse VMs of `stuck`, gathered for the first [`ADVISED_MAX`] of these.
    #[serde(default)]
    pub advice: Vec<Advice>,
    /// Causes that keep VMs from coming back by themselves, or nodes from being emptied, whatever room there is: a
    /// sentence each.
    #[serde(default)]
    pub hindrances: Vec<String>,
    /// The copies of replicated VMs that the lost nodes hold, wherever those VMs run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lost_copies: Vec<LostCopy>,
}

/// Most VMs of `stuck` that get advice, and refusals with messages: a step that helps one VM usually helps the VMs like
/// it.
pub const ADVISED_MAX: usize = 100;

/// A VM and its next host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Move {
    pub vm: VmId,
    pub name: String,
    pub from: NodeId,
    pub to: NodeId,
    /// Whether the VM moves without an operator: it fails over, or the drain moves it.
    pub by_itself: bool,
}

/// A VM without a next host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StuckVm {
    pub vm: VmId,
    pub name: String,
    pub from: NodeId,
    /// Why nodes refuse the VM once the others have moved, with the messages of some; none after the first
    /// [`ADVISED_MAX`] VMs.
    pub refusals: Vec<HostReason>,
    /// Number of nodes that each filter refuses.
    #[serde(default)]
    pub counts: BTreeMap<String, u32>,
    pub by_itself: bool,
}

/// A VM that stays with its node when that is drained.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StayingVm {
    pub vm: VmId,
    pub name: String,
    pub from: NodeId,
    pub how: StayReason,
}

/// How a VM stays on a drained node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StayReason {
    /// The VM is off.
    Off,
    /// The VM is shut down, or runs on, as the drain will say for pinned VMs.
    StopsOrKept,
    /// The VM is shut down.
    Stops,
    /// The VM runs on.
    Kept,
    /// The VM is on its way to another node already.
    Leaving,
}

/// A VM that waits for a host, and the one it would get.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WaitingVm {
    pub vm: VmId,
    pub name: String,
    pub to: Option<NodeId>,
}

/// Predicts the VMs on the nodes of `lose` and `drain`; `voters` tells whether a majority is left.
pub fn what_if(state: &State, lose: &[NodeId], drain: &[NodeId], voters: &Voters) -> WhatIf {
    let mut foreseen = Simulation::without(state, lose, drain);
    foreseen.hinder(state, lose, drain, voters);
    let lost: BTreeSet<NodeId> = lose.iter().copied().collect();
    let displaced = foreseen.strand_without_copy(state, &lost);
    let (free, held): (Vec<&Vm>, Vec<&Vm>) =
        displaced.into_iter().partition(|vm| foreseen.moves_by_itself(vm));
    let waiting = state.waiting.iter().filter_map(|id| state.vms.get(id));
    if foreseen.is_undecided {
        foreseen.still_wait(waiting.collect());
    } else {
        foreseen.go_on(free.into_iter().chain(waiting).collect());
    }
    foreseen.empty(state, drain);
    foreseen.go_on(held);
    let advice = foreseen.advice.told(state);
    WhatIf { advice, lost_copies: lost_copies(state, &lost), ..foreseen.answer }
}

/// A copy of the state that is changed step by step, and the answer so far.
struct Simulation {
    after: State,
    answer: WhatIf,
    advice: AdviceCollector,
    /// The nodes that are lost or drained.
    nodes: BTreeSet<NodeId>,
    /// Nodes of `nodes` that keep their VMs, since they are not fenced, or not emptied.
    held: BTreeSet<NodeId>,
    /// Whether no majority is left, so that nothing is decided.
    is_undecided: bool,
}

impl Simulation {
    fn without(state: &State, lose: &[NodeId], drain: &[NodeId]) -> Self {
        let mut after = without_nodes(state, lose);
        change(&mut after, drain, begin_drain);
        let nodes = lose.iter().chain(drain).copied().collect();
        let (answer, held) = (WhatIf::default(), BTreeSet::new());
        Self { after, answer, advice: AdviceCollector::default(), nodes, held, is_undecided: false }
    }

    /// Finds the hindrances that keep VMs where they are.
    fn hinder(&mut self, state: &State, lose: &[NodeId], drain: &[NodeId], voters: &Voters) {
        let lost: BTreeSet<NodeId> = lose.iter().copied().collect();
        if let Some(sentence) = without_majority(state, &lost, voters) {
            self.answer.hindrances.push(sentence);
            self.is_undecided = true;
            self.held = self.nodes.clone();
            return;
        }
        let unfenced = lost.iter().filter_map(|id| {
            let node = state.nodes.get(id)?;
            Some((node, without_fence(state, node)?))
        });
        let down = drain.iter().filter_map(|id| state.nodes.get(id)).filter(|node| !node.up).map(|node| {
            (
                node,
                format!("node `{}` is down, so its VMs cannot be moved or stopped until it is up", node.name),
            )
        });
        for (node, sentence) in unfenced.chain(down) {
            self.held.insert(node.id);
            self.answer.hindrances.push(sentence);
        }
    }

    fn moves_by_itself(&self, vm: &Vm) -> bool {
        let held = vm.claim.as_ref().is_some_and(|claim| self.held.contains(&claim.node));
        let fails_over = if vm.mirror.is_some() { self.after.fails_over(vm) } else { moves_by_itself(vm) };
        fails_over && !held
    }

    /// Strands the replicated VMs of `lost` that have no current copy elsewhere, and returns the other VMs of these nodes.
    fn strand_without_copy<'s>(&mut self, state: &'s State, lost: &BTreeSet<NodeId>) -> Vec<&'s Vm> {
        let mut others = Vec::new();
        for (vm, from) in lost.iter().flat_map(|node| state.vms_on(*node).map(move |vm| (vm, *node))) {
            match without_copy(state, vm).filter(|_| vm.status != VmStatus::Deleting) {
                Some(reasons) => {
                    let by_itself = self.moves_by_itself(vm);
                    self.answer.strand(vm, from, by_itself, reasons);
                }
                None => others.push(vm),
            }
        }
        others
    }

    /// Lets VMs wait on, since no majority can give them a host.
    fn still_wait(&mut self, mut waiting: Vec<&Vm>) {
        sort(&mut waiting);
        let still = |vm: &Vm| WaitingVm { vm: vm.id, name: vm.name.clone(), to: None };
        self.answer.waiting.extend(waiting.into_iter().map(still));
    }

    /// Takes these VMs from their hosts, and places them in the order of the queue.
    fn go_on(&mut self, vms: Vec<&Vm>) {
        let displaced = displace_all(&mut self.after, vms);
        let policy = Policy::of(&self.after.scheduler);
        let relocation = Relocation::find(&self.after, &policy, &displaced);
        let mut unplaced = Vec::new();
        for (vm, record, to) in &relocation.vms {
            let (id, name, by_itself) = (vm.id, vm.name.clone(), self.moves_by_itself(vm));
            match (vm.claim.as_ref().map(|claim| claim.node), *to) {
                (None, to) => self.answer.waiting.push(WaitingVm { vm: id, name, to }),
                (Some(from), Some(to)) => self.answer.moves.push(Move { vm: id, name, from, to, by_itself }),
                (Some(from), None) => unplaced.push((*record, from, by_itself)),
            }
        }
        // The reasons are worked out once all VMs are placed, as they would be recorded.
        for (record, from, by_itself) in unplaced {
            let reasons = relocation.batch.reasons_of(record, self.answer.worded());
            if self.answer.stuck.len() < ADVISED_MAX {
                self.advice.add_batch(&relocation.batch, record, &self.nodes);
            }
            self.answer.strand(record, from, by_itself, reasons);
        }
        let placed: Vec<_> = relocation.vms.iter().filter_map(|(vm, _, to)| Some((vm.id, (*to)?))).collect();
        placed.into_iter().for_each(|(vm, node)| place(&mut self.after, vm, node));
    }

    /// Empties these nodes as the drain controller would; `state` is the state before.
    fn empty(&mut self, state: &State, drain: &[NodeId]) {
        for id in BTreeSet::from_iter(drain) {
            let before = self.after.clone();
            let Some((node, drain)) = before.nodes.get(id).and_then(|node| Some((node, node.drain?))) else {
                continue;
            };
            let has_begun = state.nodes.get(id).is_some_and(|node| node.drain.is_some());
            self.follow_drain(&before, node, drain, has_begun);
            let off = state.vms_on(*id).filter(|vm| {
                drain.migration.is_none()
                    && !may_run(vm)
                    && vm.status != VmStatus::Deleting
                    && state.migration_of(vm).is_none()
            });
            let stays =
                |vm: &Vm| StayingVm { vm: vm.id, name: vm.name.clone(), from: *id, how: StayReason::Off };
            self.answer.stays.extend(off.map(stays));
        }
    }

    /// Carries out the plan of one drain. Its choice for pinned VMs is known only if it `has_begun`.
    fn follow_drain(&mut self, state: &State, node: &Node, drain: Drain, has_begun: bool) {
        let (from, by_itself) = (node.id, !self.held.contains(&node.id));
        let plan = migrating_drain::plan(state, node, drain);
        let (after, policy) = (migrating_drain::carried_out(state, &plan), Policy::of(&state.scheduler));
        let batch = queue::run(&after, &policy, &BTreeSet::new()).batch.for_migrations();
        for departure in plan.iter().filter(|it| it.vm.status != VmStatus::Deleting) {
            let (vm, name) = (departure.vm.id, departure.vm.name.clone());
            let how = match &departure.step {
                Step::Migrates { to, .. } | Step::Restarts { to } => {
                    self.answer.moves.push(Move { vm, name, from, to: *to, by_itself });
                    continue;
                }
                step if step.lacks_destination() && drain.migration.is_none() => {
                    if self.answer.stuck.len() < ADVISED_MAX {
                        self.advice.add_batch(&batch, departure.vm, &self.nodes);
                    }
                    let reasons = batch.reasons_of(departure.vm, self.answer.worded());
                    self.answer.strand(departure.vm, from, by_itself, reasons);
                    continue;
                }
                Step::Blocked(Hindrance { reason, .. }) | Step::AwaitsCopy(reason) => {
                    let refusal =
                        HostReason { node: from, by: "Migration".to_owned(), message: reason.clone() };
                    let reasons = Reasons { refusals: vec![refusal], ..Reasons::default() };
                    self.answer.strand(departure.vm, from, by_itself, reasons);
                    continue;
                }
                Step::Migrating { .. } | Step::Waits => StayReason::Leaving,
                Step::Stops(_) if !has_begun => StayReason::StopsOrKept,
                Step::Stops(_) | Step::Stopping => StayReason::Stops,
                Step::Stays(_) if may_run(departure.vm) => StayReason::Kept,
                Step::Stays(_) => StayReason::Off,
            };
            self.answer.stays.push(StayingVm { vm, name, from, how });
        }
        self.after = after.clone();
    }
}

impl WhatIf {
    /// Number of hosts whose messages are wanted for the next stuck VM.
    fn worded(&self) -> usize {
        if self.stuck.len() < ADVISED_MAX { REASONS_MAX } else { 0 }
    }

    fn strand(&mut self, vm: &Vm, from: NodeId, by_itself: bool, reasons: Reasons) {
        let Reasons { counts, mut refusals, .. } = reasons;
        if self.stuck.len() >= ADVISED_MAX {
            refusals.clear();
        }
        self.stuck.push(StuckVm { vm: vm.id, name: vm.name.clone(), from, refusals, counts, by_itself });
    }
}

/// Begins a drain as apply does; how it will treat pinned VMs is not known yet.
fn begin_drain(node: &mut Node) {
    let stop_timeout_s = DEFAULT_STOP_TIMEOUT_S;
    let asked =
        Drain { since: Timestamp::default(), stop_timeout_s, pinned: DrainPinned::Stop, migration: None };
    node.drain = node.drain.or(Some(asked));
    if node.enabled {
        node.enabled = false;
        node.disabled_reason = Some(codes::draining());
    }
}
