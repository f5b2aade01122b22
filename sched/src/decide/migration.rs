//! Chooses the destination of a migration, and names the obstacles before anything moves.
//!
//! The filters and weighers are those of a placement. The VM's snapshots and local volumes count as a part of its claim, and
//! they do not tie it to its node, because they move with it.

pub(crate) mod obstacles;

use std::collections::BTreeSet;

use holm_model::actions::{self, VmAction};
use holm_model::migration::{check_destination, check_source, is_live};
use holm_model::operation::{MigrationCause, MigrationRequest};
use holm_model::policy::NPlusOne;
use holm_model::vm::{HostReason, Vm};
use holm_model::{Message, NodeId, Reason, State, codes, fitness};

pub use self::obstacles::{Obstacle, ObstacleKind};
use crate::decide::hold_back::GuardedState;
use crate::decide::{other_copy, queue};
use crate::rules::policy::Policy;

/// Most nodes whose refusals a summary names.
const NODES_NAMED_MAX: usize = 5;

/// The expected course of a migration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outlook {
    /// Whether the request is for a live migration: the VM is on, and the request is not `cold`.
    pub is_live: bool,
    /// The node that the VM would migrate to. None if the migration is impossible.
    pub destination: Option<NodeId>,
    /// The node that a cold migration would choose. None if that is impossible too.
    pub cold_destination: Option<NodeId>,
    /// Why the VM cannot migrate in this way now, whatever the destination is.
    pub source_refusal: Option<Message>,
    /// The other nodes that cannot take the VM even in a cold migration, by id. Only the named node, if there is
    /// one, or else the node with the other copy of a replicated VM.
    pub refusals: Vec<HostReason>,
    /// The obstacles to a live migration: those of the VM, and those of the nodes that are not in `refusals`. Empty unless
    /// `is_live`. A migration is possible despite the obstacles of other nodes than `destination`.
    pub obstacles: Vec<Obstacle>,
    /// Whether the source finds changed blocks with reflinks. Without them, a live migration rereads the disks while the
    /// guest is paused. None if the node has not reported it, and for a replicated VM, whose disks are not copied.
    pub source_can_reflink: Option<bool>,
}

impl Outlook {
    /// Why the migration is impossible, in one message. None if it is possible.
    pub fn failure(&self, state: &State) -> Option<Message> {
        if self.destination.is_some() {
            return None;
        }
        let of_vm = self.obstacles.iter().find(|obstacle| obstacle.node.is_none());
        if let Some(message) = self.source_refusal.as_ref().or(of_vm.map(|obstacle| &obstacle.message)) {
            return Some(message.clone());
        }
        let obstacles = self.obstacles.iter().filter_map(|of| Some((of.node?, &of.message)));
        let all: Vec<_> = obstacles.chain(self.refusals.iter().map(|of| (of.node, &of.message))).collect();
        let named = all.iter().take(NODES_NAMED_MAX).filter_map(|(node, message)| {
            Some(codes::destination_refused(&state.nodes.get(node)?.name, message))
        });
        let more = (all.len() > NODES_NAMED_MAX).then(|| codes::more(&(all.len() - NODES_NAMED_MAX)));
        let reasons: Vec<Message> = named.chain(more).collect();
        Some(if reasons.is_empty() { codes::no_other_node() } else { codes::no_destination(&reasons) })
    }
}

/// The outlook of a migration of `vm` that begins now.
pub fn outlook(state: &State, vm: &Vm, request: &MigrationRequest) -> Outlook {
    let mut outlook = choose(state, vm, request, is_live(vm, request.cold), &BTreeSet::new());
    let refusal = |cold| source_refusal(state, vm, cold).or_else(|| fixed_node(state, vm, request));
    // A device or a screen is listed among the obstacles, and is not named twice.
    outlook.source_refusal = refusal(request.cold || obstacles::of_vm(state, vm).is_some());
    outlook.destination = outlook.destination.filter(|_| outlook.source_refusal.is_none());
    outlook.cold_destination = outlook.cold_destination.filter(|_| refusal(true).is_none());
    outlook
}

/// Why apply would refuse to begin a migration of `vm`, whatever its destination is.
pub(crate) fn source_refusal(state: &State, vm: &Vm, cold: bool) -> Option<Message> {
    match actions::check(state, VmAction::Migrate, vm) {
        Err(Reason::WrongState { message }) => Some(message),
        _ => check_source(state, vm, cold).err().or_else(|| other_copy::missing(state, vm)),
    }
}

/// A VM that was created with `--node` leaves that node only for a destination that the operator names.
pub(crate) fn fixed_node(state: &State, vm: &Vm, request: &MigrationRequest) -> Option<Message> {
    let node = state.nodes.get(&vm.spec.node.filter(|_| request.node.is_none())?)?;
    Some(codes::destination_required(&node.name))
}

/// The outlook without the checks of the VM's own state, so also for a migration that has begun. No node of `withheld` is chosen.
pub(crate) fn choose(
    state: &State,
    vm: &Vm,
    request: &MigrationRequest,
    is_live: bool,
    withheld: &BTreeSet<NodeId>,
) -> Outlook {
    let mut outlook = Outlook { is_live, ..Outlook::default() };
    let Some(source) = vm.claim.as_ref().and_then(|claim| state.nodes.get(&claim.node)) else {
        return outlook;
    };
    let facts = source.migration_facts().filter(|_| vm.mirror.is_none());
    outlook.source_can_reflink = facts.map(|facts| facts.can_reflink);
    let only = request.node.or_else(|| other_copy::node(state, vm).map(|node| node.id));

    let (policy, unbound) = (Policy::of(&state.scheduler), unbound(vm));
    // VMs that wait for a node get their capacity first.
    let batch = queue::run(state, &policy, &BTreeSet::new()).batch.for_migrations();
    let mut filtered = batch.refusals(&unbound).into_iter().peekable();
    let (mut fitting, mut hindered, mut offline) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    let of_vm = obstacles::of_vm(state, vm).filter(|_| is_live);
    outlook.obstacles.extend(of_vm.clone());
    for node in state.nodes.values() {
        let filtered = filtered.next_if(|refusal| refusal.node == node.id);
        if node.id == source.id || only.is_some_and(|only| only != node.id) {
            continue;
        }
        let refused =
            |(by, message): (&str, Message)| HostReason { node: node.id, by: by.to_owned(), message };
        let refusal =
            filtered.or_else(|| check_destination(state, vm, node).err().map(refused)).or_else(|| {
                obstacles::of_platform(source, node).map(|of| refused((of.kind.as_str(), of.message)))
            });
        if let Some(refusal) = refusal {
            outlook.refusals.push(refusal);
            continue;
        }
        fitting.insert(node.id);
        offline.extend(fitness::fault(state, vm, node).map(|_| node.id));
        for obstacle in obstacles::between(state, vm, source, node) {
            hindered.insert(node.id);
            outlook.obstacles.extend(is_live.then_some(obstacle));
        }
    }

    // A drain must empty its node, and a VM must leave a failed disk, so N+1 holds neither back.
    let is_required = matches!(request.cause, MigrationCause::Drain | MigrationCause::DiskFailure);
    let is_guarded = state.scheduler.n_plus_one == NPlusOne::Refuse && !is_required;
    let mut best_without = |unwanted: &BTreeSet<NodeId>| loop {
        let offered =
            |node: NodeId| fitting.contains(&node) && !unwanted.contains(&node) && !withheld.contains(&node);
        let node = batch.best_among(&unbound, offered)?;
        let guard = || GuardedState::of(state.clone()).migrate(vm.id, node).err();
        let Some(taken) = is_guarded.then(guard).flatten() else { return Some(node) };
        let message = codes::failover_needs_capacity(&taken.failures(state));
        outlook.refusals.push(HostReason { node, by: queue::HELD_BACK_BY.to_owned(), message });
        fitting.remove(&node);
    };
    let live = (is_live && of_vm.is_none())
        .then(|| best_without(&(&hindered | &offline)).or_else(|| best_without(&hindered)))
        .flatten();
    // A guest can boot without one of its networks, but that is the last choice.
    outlook.cold_destination = best_without(&offline).or_else(|| best_without(&BTreeSet::new()));
    outlook.destination = if is_live { live } else { outlook.cold_destination };
    outlook.refusals.sort_by_key(|refusal| refusal.node);
    outlook
}

/// The record of `vm` as the filters must see it: not bound to a node, and without the failures of earlier builds.
pub(crate) fn unbound(vm: &Vm) -> Vm {
    let mut unbound = vm.clone();
    unbound.spec.node = None;
    unbound.recovery.move_to = None;
    unbound.forget_failed_builds();
    unbound
}
