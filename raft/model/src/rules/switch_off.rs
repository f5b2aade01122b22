//! Whether a node may go off. Maintenance, drains, rolling reboots and removals all use this rule.
//!
//! The advice changes with the state. A rolling reboot obeys it, and a drain fails with its first obstacle. Apply therefore uses
//! these rules, and a change needs a new cluster version.

use std::collections::BTreeSet;

use crate::records::mirror::Mirror;
use crate::records::mirror::record::CopyState;
use crate::records::node::{Node, orphan_runs};
use crate::records::vm::{ObservedState, Vm, VmStatus, WantPower};
use crate::rules::names::qualified_name;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::{NodeId, VmId};
use crate::values::message::Message;

/// The number of VMs that one obstacle names.
const NAMES_MAX: usize = 8;

/// The advice for the operator of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Advice {
    pub summary: Message,
    /// The reasons to leave the node on, each with its next step. Empty if it may go off.
    pub obstacles: Vec<Message>,
}

/// Whether `node` may go off now.
pub fn advice(state: &State, node: &Node) -> Advice {
    let obstacles = obstacles(state, node, &BTreeSet::new());
    let summary = match (obstacles.is_empty(), node.up) {
        (true, true) if node.maintenance.is_some() => codes::off_safe(&node.name),
        // The advice for other nodes counts on this one until its maintenance begins.
        (true, true) => codes::off_after_maintenance(&node.name),
        (true, false) => codes::off_not_needed(&node.name),
        (false, true) => codes::off_unsafe(&node.name),
        (false, false) => codes::off_needed(&node.name),
    };
    Advice { summary, obstacles }
}

/// Whether `node` could go off after the VMs in `leaving` have moved or stopped.
pub fn forecast(state: &State, node: &Node, leaving: &BTreeSet<VmId>) -> Advice {
    let obstacles = obstacles(state, node, leaving);
    let summary = match obstacles.is_empty() {
        true => codes::off_would_be_safe(&node.name),
        false => codes::off_would_be_unsafe(&node.name),
    };
    Advice { summary, obstacles }
}

/// The advice if the state may be outdated.
pub fn unknown(node: &Node) -> Advice {
    Advice { summary: codes::off_unsafe(&node.name), obstacles: vec![codes::off_state_outdated()] }
}

/// The reasons to leave the machine of a removed node on. `before` is the state before the removal, and has no `node` if the
/// request was repeated. The removal itself refuses a node that is up and has VMs or needed copies.
pub fn after_removal(before: &State, node: Option<&Node>, still_votes: bool) -> Vec<Message> {
    let mut obstacles = Vec::from_iter(still_votes.then(codes::off_still_votes));
    if let Some(node) = node.filter(|node| node.up) {
        let is_cause = |risk: &VoteRisk<'_>| still_votes && matches!(risk, VoteRisk::Down(_));
        obstacles
            .extend(vote_risks(before, node).into_iter().filter(is_cause).map(|risk| risk.message(node)));
        obstacles.extend(runs_orphan(node).then(|| codes::off_orphan_runs(&node.name)));
    }
    obstacles
}

fn obstacles(state: &State, node: &Node, leaving: &BTreeSet<VmId>) -> Vec<Message> {
    let name = |vm: &Vm| qualified_name(&vm.project, &vm.name);
    let mut found = Vec::new();
    if !keeps_majority(state, node) {
        found.extend(vote_risks(state, node).into_iter().map(|risk| risk.message(node)));
    }
    found.extend(only_current_copies(state, node.id).map(|vm| codes::off_only_copy(&name(vm), &node.name)));
    let guests: BTreeSet<String> =
        guests(state, node.id).filter(|vm| !leaving.contains(&vm.id)).map(name).collect();
    if !guests.is_empty() {
        let names: Vec<&String> = guests.iter().take(NAMES_MAX).collect();
        found.push(codes::off_guests(&node.name, &guests.len(), &names));
    }
    found.extend(runs_orphan(node).then(|| codes::off_orphan_runs(&node.name)));
    found
}

/// A reason why the other voters may not be a majority.
#[derive(Clone, Copy, Debug)]
pub(crate) enum VoteRisk<'a> {
    Unknown,
    /// The cluster has only this many voters.
    TooFew(usize),
    /// A removed node still votes.
    Changing,
    Down(&'a Node),
    /// Its operator may switch it off at any time.
    InMaintenance(&'a Node),
}

impl VoteRisk<'_> {
    fn message(self, node: &Node) -> Message {
        match self {
            Self::Unknown => codes::reboot_voters_unknown(),
            Self::TooFew(voters) => codes::off_too_few_voters(&node.name, &voters),
            Self::Changing => codes::reboot_voters_changing(),
            Self::Down(voter) if voter.witness => codes::off_witness_down(&voter.name, &node.name),
            Self::Down(voter) => codes::off_voter_down(&voter.name, &node.name),
            Self::InMaintenance(voter) => codes::off_voter_in_maintenance(&voter.name, &node.name),
        }
    }
}

/// The risks to a majority without `node`. Apply refuses a reboot with the first one, so a change needs new rules.
pub(crate) fn vote_risks<'a>(state: &'a State, node: &Node) -> Vec<VoteRisk<'a>> {
    let others = || state.voters.iter().filter(|voter| **voter != node.id);
    match state.voters.len() {
        0 => vec![VoteRisk::Unknown],
        voters if others().count() <= voters / 2 => vec![VoteRisk::TooFew(voters)],
        _ => others().filter_map(|voter| absence(state, *voter)).collect(),
    }
}

pub(crate) fn absence(state: &State, voter: NodeId) -> Option<VoteRisk<'_>> {
    match state.nodes.get(&voter) {
        None => Some(VoteRisk::Changing),
        Some(voter) if !voter.up => Some(VoteRisk::Down(voter)),
        Some(voter) => voter.maintenance.is_some().then_some(VoteRisk::InMaintenance(voter)),
    }
}

/// A cluster of one node has no other VMs that would need a majority.
fn keeps_majority(state: &State, node: &Node) -> bool {
    let staying = state.voters.iter().filter(|voter| **voter != node.id && absence(state, **voter).is_none());
    state.nodes.len() == 1 || staying.count() > state.voters.len() / 2
}

/// The replicated VMs that may have no usable current copy without `node`.
pub fn only_current_copies(state: &State, node: NodeId) -> impl Iterator<Item = &Vm> {
    state
        .mirrors_on(node)
        .filter(move |(vm, mirror)| vm.status != VmStatus::Deleting && needs_copy(state, vm, mirror, node))
        .map(|(vm, _)| vm)
}

fn needs_copy(state: &State, vm: &Vm, mirror: &Mirror, node: NodeId) -> bool {
    let Some((own, other)) = mirror.record.pair(node) else { return false };
    let is_behind = matches!(other.state, CopyState::Dropped | CopyState::Joining);
    // The copy below a running guest has every write, even before it has been compared with the other one.
    let is_primary =
        mirror.record.owner == Some(other.node) && matches!(vm.status, VmStatus::Active | VmStatus::Paused);
    let is_current = !is_behind && (is_primary || mirror.stands_alone(other.node));
    let is_usable = is_current && state.is_copy_available(mirror, other);
    own.state != CopyState::Dropped && !is_usable
}

/// The VMs that may run on `node`, or that migrate from or to it. A VM can appear twice.
fn guests(state: &State, node: NodeId) -> impl Iterator<Item = &Vm> {
    let migrations =
        state.migrations().into_iter().filter(move |(_, it)| it.from == node || it.to == Some(node));
    let migrating = migrations.filter_map(move |(operation, _)| state.vms.get(&operation.vm()?));
    state.vms_on(node).filter(|vm| may_run(vm)).chain(migrating)
}

/// Whether `node` is the source or the destination of a migration that is running, or whose VM is still starting.
pub fn takes_part_in_migration(state: &State, node: NodeId) -> bool {
    state.operations.values().any(|operation| {
        let is_starting = |vm: &Vm| vm.recovery.starts_after == Some(operation.id);
        operation.migration().is_some_and(|it| it.from == node || it.to == Some(node))
            && (operation.is_running()
                || operation.vm().and_then(|vm| state.vms.get(&vm)).is_some_and(is_starting))
    })
}

/// Whether a VMM of the VM may be alive on its node, according to the VM's record.
pub fn may_run(vm: &Vm) -> bool {
    let ended = |state: &ObservedState| {
        matches!(state, ObservedState::Stopped | ObservedState::GuestOff | ObservedState::Failed { .. })
    };
    vm.power.want == WantPower::On || !vm.observed.as_ref().is_some_and(|observed| ended(&observed.state))
}

pub(crate) fn runs_orphan(node: &Node) -> bool {
    node.report.as_ref().is_some_and(|report| report.orphans.values().any(orphan_runs))
}
