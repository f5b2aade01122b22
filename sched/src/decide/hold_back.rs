//! Holds waiting VMs back under a policy that refuses what breaks N+1: pinned VMs must not take room that failover VMs
//! need. Admission judges that (`admission.rs`), but a VM that was admitted and fits nowhere waits, and would take the
//! next free room. So it is held back while placing it would cost a failover VM its place, and its record names that
//! VM. The queue goes on as if the held back VM were not there.
//!
//! VMs are judged in halves: usually no VM of a run does harm, and one look finds that. The judgement of a VM that has
//! waited holds only until something else is admitted, which apply checks.

use std::collections::{BTreeMap, BTreeSet};

use holm_model::Message;
use holm_model::codes;
use holm_model::policy::NPlusOne as Rule;
use holm_model::vm::{HostReason, Vm, WantPower};
use holm_model::{NodeId, State, VmId};

use crate::decide::hypothetical_state::{displace, migrate, place};
use crate::decide::n_plus_one::{NPlusOne, NPlusOneChecker};
use crate::decide::preempt::Eviction;
use crate::decide::queue;
use crate::rules::policy::Policy;
use crate::rules::request::same_shape;

/// Most judgements of one run. Further VMs are held back unjudged, which happens only if many unlike VMs would all do
/// harm.
const LOOKS_MAX: usize = 100;

/// A state with its N+1 verdict, which takes only changes that cost no failover VM its place. A change that takes none
/// of their room is not refused for room that is missing already.
pub struct GuardedState {
    state: State,
    /// The verdict, worked out when it is first needed: usually every failover VM has a place, and then it makes no
    /// difference.
    verdict: Option<NPlusOne>,
    judge: NPlusOneChecker,
}

impl GuardedState {
    pub fn of(state: State) -> Self {
        Self { state, verdict: None, judge: NPlusOneChecker::default() }
    }

    /// Puts the VMs on these nodes, from the queue or from their present hosts.
    ///
    /// # Errors
    /// What would no longer hold; then nothing changed.
    pub fn put(&mut self, vms: &[(VmId, NodeId)]) -> Result<(), NPlusOne> {
        let mut after = self.state.clone();
        for (id, node) in vms {
            if let Some(vm) = self.state.vms.get(id) {
                displace(&mut after, vm);
                place(&mut after, *id, *node);
            }
        }
        self.become_if_steady(after)
    }

    /// Migrates the VM to `node`.
    ///
    /// # Errors
    /// As for [`Self::put`].
    pub fn migrate(&mut self, vm: VmId, node: NodeId) -> Result<(), NPlusOne> {
        let mut after = self.state.clone();
        migrate(&mut after, vm, node);
        self.become_if_steady(after)
    }

    /// Checks that the victims of `eviction` may go back to the queue to make room for `vm`.
    fn evict(&mut self, vm: VmId, eviction: &Eviction) -> Result<(), NPlusOne> {
        let mut after = self.state.clone();
        for victim in eviction.victims.iter().filter_map(|id| self.state.vms.get(id)) {
            displace(&mut after, victim);
            if victim.power.want == WantPower::On {
                after.waiting.insert(victim.id);
            }
        }
        place(&mut after, vm, eviction.node);
        self.become_if_steady(after)
    }

    fn become_if_steady(&mut self, after: State) -> Result<(), NPlusOne> {
        let verdict = self.judge.judge(&after);
        if !verdict.holds() {
            let before = self.verdict.get_or_insert_with(|| self.judge.judge(&self.state));
            let taken = verdict.clone().beyond(before);
            if !taken.holds() {
                return Err(taken);
            }
        }
        (self.state, self.verdict) = (after, Some(verdict));
        Ok(())
    }
}

/// Whether the VM takes room without being a failover VM, for which N+1 keeps room.
fn is_other(vm: &Vm) -> bool {
    vm.spec.availability.is_pinned()
}

/// The VMs that are held back now, each with the reason: the node it would get, and the failover VMs that need it.
pub fn held_back(state: &State, policy: &Policy, withheld: &BTreeSet<NodeId>) -> BTreeMap<VmId, HostReason> {
    let mut held = BTreeMap::new();
    if state.scheduler.n_plus_one != Rule::Refuse {
        return held;
    }
    loop {
        let offered = queue::without(state, held.keys());
        let placements = queue::run(&offered, policy, withheld).placements;
        let all = placements.iter().map(|placement| (placement.vm, placement.node));
        let (others, free): (Vec<_>, Vec<_>) =
            all.partition(|(vm, _)| offered.vms.get(vm).is_some_and(is_other));
        if others.is_empty() {
            return held;
        }
        let batch = |(vm, _): &(VmId, NodeId)| offered.vms.get(vm).and_then(|vm| vm.batch);
        let turns = others.chunk_by(|a, b| batch(a).is_some() && batch(a) == batch(b));
        let mut sieve = AdmissionFilter {
            steady: GuardedState::of(among_failover(&offered, &free)),
            looks: 0,
            held: Vec::new(),
        };
        sieve.sift(&turns.collect::<Vec<_>>());
        if sieve.held.is_empty() {
            return held;
        }
        // Other VMs may fit in the place of the held back ones.
        held.extend(sieve.held);
    }
}

/// Most entries by which one decision may place VMs: the first entry changes the state that a judgement for the second
/// was made on.
pub fn entries_max(state: &State) -> usize {
    if state.scheduler.n_plus_one == Rule::Refuse { 1 } else { usize::MAX }
}

/// Whether `vm` may have other VMs evicted: a pinned VM only if no failover VM loses its place by it.
pub fn may_evict(state: &State, vm: VmId, eviction: &Eviction) -> bool {
    let judged = state.scheduler.n_plus_one == Rule::Refuse && state.vms.get(&vm).is_some_and(is_other);
    !judged || GuardedState::of(among_failover(state, &[])).evict(vm, eviction).is_ok()
}

/// The state as if only failover VMs waited, with some placed.
fn among_failover(state: &State, placed: &[(VmId, NodeId)]) -> State {
    let others = state.waiting.iter().filter(|id| state.vms.get(*id).is_some_and(is_other));
    let mut among = queue::without(state, others);
    placed.iter().for_each(|(vm, node)| place(&mut among, *vm, *node));
    among
}

/// Admits VMs in order, if they cost no failover VM its place. VMs of an atomic batch have one turn.
struct AdmissionFilter {
    steady: GuardedState,
    looks: usize,
    held: Vec<(VmId, HostReason)>,
}

impl AdmissionFilter {
    fn sift(&mut self, turns: &[&[(VmId, NodeId)]]) {
        let mut left = Vec::new();
        for turn in turns {
            match self.is_like_held(turn) {
                Some(message) => self.hold(turn, &message),
                None => left.push(*turn),
            }
        }
        self.look(&left);
    }

    /// The reason why an equal VM is held back already: since then room was only taken, so it holds for this VM too.
    fn is_like_held(&self, turn: &[(VmId, NodeId)]) -> Option<Message> {
        let [(vm, _)] = turn else { return None };
        let record = |vm: &VmId| self.steady.state.vms.get(vm).filter(|vm| vm.batch.is_none());
        let vm = record(vm)?;
        let is_alike = |other: &VmId| record(other).is_some_and(|other| same_shape(other, vm));
        self.held.iter().find(|(other, _)| is_alike(other)).map(|(_, reason)| reason.message.clone())
    }

    fn look(&mut self, turns: &[&[(VmId, NodeId)]]) {
        if turns.is_empty() {
            return;
        }
        self.looks += 1;
        let taken = match self.looks > LOOKS_MAX {
            true => codes::failover_check_pending(),
            false => match self.steady.put(&turns.concat()) {
                Ok(()) => return,
                Err(taken) => codes::failover_needs_capacity(&taken.failures(&self.steady.state)),
            },
        };
        if let [turn] = turns {
            self.hold(turn, &taken);
            return;
        }
        let (first, rest) = turns.split_at(turns.len() / 2);
        self.sift(first);
        self.sift(rest);
    }

    fn hold(&mut self, turn: &[(VmId, NodeId)], message: &Message) {
        let reason = |node| HostReason { node, by: queue::HELD_BACK_BY.to_owned(), message: message.clone() };
        self.held.extend(turn.iter().map(|(vm, node)| (*vm, reason(*node))));
    }
}
