//! Places the waiting VMs in the order of the queue by the replicated policy, in one `PlaceVms`; atomic batches get one
//! each, as do the VMs between them. For VMs that fit nowhere it records new reasons, reserves hosts or has VMs of
//! lesser priority evicted if the policy says so, and gives up on VMs that would not wait or have waited too long.

mod rest;
mod retry;

use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

use holm_model::command::{self, Choice, Command, NoHost, PlaceVms, PreemptVms};
use holm_model::id::Revision;
use holm_model::vm::{HostReason, OnNoHost, StopMode, Vm};
use holm_model::{NodeId, State, Timestamp, VmId};

use self::retry::retry_pause_ms;
pub use self::retry::{RETRY_DOUBLINGS, RETRY_PAUSE_MS};
use crate::controllers::controller::{Controller, Facts, IdleDecision};
use crate::controllers::node_health::doubtful;
use crate::decide::preempt::Eviction;
use crate::decide::reasons::Reasons;
use crate::decide::select::Batch;
use crate::decide::{hold_back, queue};
use crate::rules::policy::Policy;
use crate::rules::queue_order::turns;
use crate::rules::request;

/// Most `NoHost` of one decision; the rest follows in the next. Changed reasons are recorded again only for this many
/// VMs at the front of the queue: a node that goes down changes the reasons of thousands, and each would be written.
pub const NO_HOST_MAX: usize = 100;

/// Most VMs, or batches, for which one decision records new reasons: VMs with the same reasons share an entry.
pub const TOLD_MAX: usize = 1_000;

/// How long an evicted guest may take to shut down before it is powered off, in seconds; Kubernetes' grace period.
pub const EVICTION_STOP_S: u32 = 30;

/// Shapes whose refusals are kept during a decision.
const SHAPES_MAX: usize = 16;

/// The scheduler.
#[derive(Clone, Copy, Debug, Default)]
pub struct Placement;

impl Controller for Placement {
    fn name(&self) -> &'static str {
        "placement"
    }

    fn decide(&self, state: &State, facts: &Facts) -> Vec<Command> {
        let Some(leadership) = state.leadership else { return Vec::new() };
        if state.waiting.is_empty() {
            return Vec::new();
        }
        let leadership = leadership.revision;
        let policy = Policy::of(&state.scheduler);
        let withheld = doubtful(facts);
        let held = hold_back::held_back(state, &policy, &withheld);
        let offered = queue::without(state, held.keys());
        let queue::Run { placements, unplaced, short, batch } = queue::run(&offered, &policy, &withheld);
        let batch_of = |placement: &command::Placement| state.vms.get(&placement.vm).and_then(|vm| vm.batch);
        let mut commands: Vec<Command> = placements
            .chunk_by(|a, b| batch_of(a) == batch_of(b))
            .map(|some| PlaceVms {
                leadership,
                placements: some.to_vec(),
                atomic: batch_of(&some[0]).is_some(),
            })
            .map(Command::PlaceVms)
            .take(hold_back::entries_max(state))
            .collect();
        if unplaced.is_empty() && held.is_empty() {
            return commands;
        }
        let eviction = batch.eviction(&unplaced).filter(|(vm, of)| hold_back::may_evict(&offered, *vm, of));
        let preempting = eviction.as_ref().map(|(vm, _)| *vm);
        let reservations = batch.reservations(&unplaced, facts.now);
        let mut said = ReasonCache::of(state, &batch, queue::no_choice(state, &withheld), &short);
        // The first VM of a batch stands for the whole batch.
        let first = turns(&unplaced).map(|turn| turn[0]);
        let no_hosts = first.enumerate().filter_map(|(place, vm)| {
            let kept = vm.reserved.as_ref().map(|reserved| reserved.node);
            // The eviction itself reserves the node.
            let reserve = if preempting == Some(vm.id) { kept } else { reservations.get(&vm.id).copied() };
            let in_front = place < NO_HOST_MAX;
            said.no_host(leadership, facts.now, vm, reserve, in_front)
        });
        commands.extend(joined(no_hosts));
        let held = held.into_iter().filter_map(|(id, why)| Some((state.vms.get(&id)?, why)));
        let held = held.filter_map(|(vm, why)| said.held_back(leadership, facts.now, vm, why));
        commands.extend(joined(held));
        commands.extend(eviction.map(|(vm, eviction)| {
            let Eviction { node, victims } = eviction;
            let stop = StopMode::Graceful { timeout_s: EVICTION_STOP_S };
            Command::PreemptVms(PreemptVms { leadership, vm, node, victims, stop })
        }));
        commands
    }

    fn rests_until(&self, state: &State, facts: &Facts) -> Option<Timestamp> {
        Some(rest::until(state, facts.now))
    }

    fn sees_the_same(&self, rest: &IdleDecision, state: &State, facts: &Facts) -> bool {
        doubtful(&rest.facts) == doubtful(facts) && rest::is_same(&rest.state, state)
    }
}

/// Reasons, worked out once for all VMs of a shape: thousands may wait for the same.
struct ReasonCache<'b, 'a> {
    state: &'b State,
    batch: &'b Batch<'a>,
    /// The choice that is recorded for each VM.
    choice: Choice,
    build_timeout_ms: u64,
    /// Reasons of atomic batches, by batch.
    short: &'b BTreeMap<VmId, Reasons>,
    /// Whether VMs of a shape share reasons. Not while hosts are reserved: then the reasons depend on the place in the
    /// queue too.
    shared: bool,
    /// Reasons by shape, the latest last.
    by_shape: VecDeque<(&'a Vm, Rc<Reasons>)>,
}

impl<'b, 'a> ReasonCache<'b, 'a> {
    fn of(
        state: &'b State,
        batch: &'b Batch<'a>,
        choice: Choice,
        short: &'b BTreeMap<VmId, Reasons>,
    ) -> Self {
        let (shared, by_shape) = (!batch.keeps_hosts(), VecDeque::new());
        let build_timeout_ms = state.scheduler.build_timeout_ms();
        Self { state, batch, choice, build_timeout_ms, short, shared, by_shape }
    }

    fn reasons(&mut self, vm: &'a Vm) -> Rc<Reasons> {
        if let Some(reasons) = vm.batch.and_then(|batch| self.short.get(&batch)) {
            return Rc::new(reasons.clone().for_cluster(self.state));
        }
        let same = |(other, _): &&(&Vm, Rc<Reasons>)| self.shared && request::same_shape(other, vm);
        if let Some((_, reasons)) = self.by_shape.iter().rev().find(same) {
            return Rc::clone(reasons);
        }
        let reasons = Rc::new(self.batch.reasons(vm).for_cluster(self.state));
        if self.by_shape.len() == SHAPES_MAX {
            self.by_shape.pop_front();
        }
        self.by_shape.push_back((vm, Rc::clone(&reasons)));
        reasons
    }

    /// The entry about a VM that fits nowhere, if there is something new to record.
    fn no_host(
        &mut self,
        leadership: Revision,
        now: Timestamp,
        vm: &'a Vm,
        reserve: Option<NodeId>,
        in_front: bool,
    ) -> Option<NoHost> {
        let give_up = gives_up(vm, now, self.build_timeout_ms);
        let retry = is_to_retry(vm, now);
        let must = give_up || retry || vm.reserved.as_ref().map(|reserved| reserved.node) != reserve;
        let told = !vm.refusals.is_empty();
        if told && !in_front && !must {
            return None;
        }
        if self.batch.fits_withheld(vm) && !waited_too_long(vm, now, self.build_timeout_ms) {
            // Within seconds the withheld host is heard and takes the VM, or is down and refuses it.
            return None;
        }
        let reasons = self.reasons(vm);
        let news = must || reasons.differ_from_record(self.state, vm);
        let no_host = self.entry(leadership, vm, reasons.as_ref().clone());
        news.then_some(NoHost { give_up, reserve, retry, ..no_host })
    }
}

/// Joins entries with the same reasons, so that they name several VMs.
fn joined(no_hosts: impl Iterator<Item = NoHost>) -> impl Iterator<Item = Command> {
    let mut entries: Vec<NoHost> = Vec::new();
    for no_host in no_hosts.take(TOLD_MAX) {
        match entries.iter().position(|entry| says_the_same(entry, &no_host)) {
            Some(at) => entries[at].also.push(no_host.vm),
            None if entries.len() == NO_HOST_MAX => break,
            None => entries.push(no_host),
        }
    }
    entries.into_iter().map(Command::NoHost)
}

/// Whether two entries of one decision differ in the VM only.
fn says_the_same(a: &NoHost, b: &NoHost) -> bool {
    let how = |c: &NoHost| (c.give_up, c.retry, c.reserve, c.batch);
    how(a) == how(b) && a.counts == b.counts && a.refusals == b.refusals
}

impl ReasonCache<'_, '_> {
    fn entry(&self, leadership: Revision, vm: &Vm, reasons: Reasons) -> NoHost {
        let Reasons { counts, refusals, batch } = reasons;
        let (give_up, reserve, retry, choice) = (false, None, false, Some(self.choice.clone()));
        let (vm, also) = (vm.id, Vec::new());
        NoHost { leadership, vm, refusals, give_up, counts, reserve, retry, choice, batch, also }
    }

    /// The entry about a VM that fits but is held back, if there is something new to record.
    fn held_back(&self, leadership: Revision, now: Timestamp, vm: &Vm, why: HostReason) -> Option<NoHost> {
        let give_up = gives_up(vm, now, self.build_timeout_ms);
        let counts = [(why.by.clone(), 1)].into();
        let reasons = Reasons { counts, refusals: vec![why], batch: None }.for_cluster(self.state);
        let news = give_up || vm.reserved.is_some() || reasons.differ_from_record(self.state, vm);
        let no_host = self.entry(leadership, vm, reasons);
        news.then_some(NoHost { give_up, ..no_host })
    }
}

fn gives_up(vm: &Vm, now: Timestamp, build_timeout_ms: u64) -> bool {
    if vm.recovery.failing_over {
        // A VM that lost its node waits on, since nobody may be there to start it again.
        return false;
    }
    match vm.spec.on_no_host {
        OnNoHost::Fail => true,
        OnNoHost::Queue => waited_too_long(vm, now, build_timeout_ms),
    }
}

fn is_to_retry(vm: &Vm, now: Timestamp) -> bool {
    let paused = vm.waiting_since.is_some_and(|since| now.since_ms(since) >= retry_pause_ms(vm));
    // A round that found no host left to try ends at once.
    vm.recovery.failing_over && !vm.excluded.is_empty() && (paused || vm.failed_this_round() == 0)
}

fn waited_too_long(vm: &Vm, now: Timestamp, build_timeout_ms: u64) -> bool {
    vm.waiting_since.is_some_and(|since| now.since_ms(since) >= build_timeout_ms)
}
