//! Whether a replicated VM would survive the loss of a node now, and why a VM waits for its copies.

use crate::records::mirror::record::{CopyState, Member};
use crate::records::mirror::{Mirror, NO_NODE};
use crate::records::vm::{Vm, VmStatus, WantPower};
use crate::rules::feasible::feasible;
use crate::rules::fitness::lost_network;
use crate::rules::names::qualified_name;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::NodeId;
use crate::values::message::Message;

/// The condition of a VM's copies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Protection {
    pub state: ProtectionState,
    /// The cause and the next step. None if the VM is protected.
    pub reason: Option<Message>,
}

/// The condition of a VM's copies in one word.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProtectionState {
    /// The VM survives the loss of either node.
    Protected,
    /// A copy is being created, or is catching up.
    Resynchronising,
    /// The VM has its data, but does not survive the loss of its node.
    Degraded,
    /// No available copy is provably current, so the VM cannot run.
    Waiting,
    /// The guest was started before it got a second copy.
    RestartNeeded,
    /// The cluster was recovered from an older state. An operator must choose a copy.
    InDoubt,
    /// The VM is returning to one copy.
    Removing,
}

/// The condition of the copies of `vm`, or None if it is not replicated.
pub fn protection(state: &State, vm: &Vm) -> Option<Protection> {
    let weakness = match vm.mirror.as_deref() {
        Some(mirror) => weakness(state, vm, mirror),
        None if vm.spec.policies.is_replicated => {
            Some((ProtectionState::Degraded, codes::copies_not_placed()))
        }
        None => return None,
    };
    Some(match weakness {
        Some((state, reason)) => Protection { state, reason: Some(reason) },
        None => Protection { state: ProtectionState::Protected, reason: None },
    })
}

fn weakness(state: &State, vm: &Vm, mirror: &Mirror) -> Option<(ProtectionState, Message)> {
    use ProtectionState::{Degraded, InDoubt, Removing, RestartNeeded, Resynchronising, Waiting};
    let name = qualified_name(&vm.project, &vm.name);
    if let Some(reason) = waiting_reason(state, vm) {
        return Some((if mirror.record.in_doubt { InDoubt } else { Waiting }, reason));
    }
    if !vm.spec.policies.is_replicated {
        return Some((Removing, codes::copies_being_removed()));
    }
    let is_booted =
        vm.power.want == WantPower::On && matches!(vm.status, VmStatus::Active | VmStatus::Paused);
    if !mirror.is_established && is_booted && vm.task_state.is_none() {
        return Some((RestartNeeded, codes::copies_need_restart(&name)));
    }
    if let Some(reason) = mirror.record.members.iter().find_map(|member| absence(state, mirror, *member)) {
        return Some((Degraded, reason));
    }
    if let Some(reason) = obstacle(state, mirror) {
        return Some((Degraded, reason));
    }
    if !mirror.is_redundant() || mirror.needs_repair || !state.unmirrored_disks_of(vm).is_empty() {
        let rank = |member: &Member| (member.state.rank(), Some(member.node) == mirror.record.owner);
        let behind = mirror.members().min_by_key(rank)?;
        let is_chosen = mirror.record.members.iter().all(|member| state.nodes.contains_key(&member.node));
        return Some(match is_chosen {
            true => (Resynchronising, codes::copy_behind(&node_name(state, behind.node))),
            false => (Resynchronising, codes::copy_being_placed()),
        });
    }
    let claim = vm.claim.as_ref().filter(|_| vm.destination.is_none())?;
    let other = state.nodes.get(&mirror.other_than(claim.node)?.node)?;
    if !vm.is_failover_in_force() {
        return Some((Degraded, codes::failover_not_in_force()));
    }
    let refusal = feasible(state, other, vm).err().map(|(_, refusal)| refusal);
    let refusal = refusal.or_else(|| lost_network(state, vm, state.nodes.get(&claim.node)?, other))?;
    Some((Degraded, codes::other_node_cannot_run(&other.name, &refusal)))
}

/// Why `member` cannot become current by itself.
fn absence(state: &State, mirror: &Mirror, member: Member) -> Option<Message> {
    match state.nodes.get(&member.node) {
        None => match &mirror.refusal {
            Some(refusal) => Some(codes::no_node_for_copy(refusal)),
            None => (member.state != CopyState::Dropped).then(codes::copy_node_removed),
        },
        Some(node) if !node.up || node.fence.is_some() => Some(codes::copy_node_down(&node.name)),
        Some(node) => mirror.problems.get(&node.id).map(|problem| codes::copy_unusable(&node.name, problem)),
    }
}

fn obstacle(state: &State, mirror: &Mirror) -> Option<Message> {
    let (node, obstacle) = mirror.obstacles.first_key_value()?;
    Some(codes::cannot_replicate(&node_name(state, *node), obstacle))
}

/// Why `vm` cannot run although one of its copies may exist, with the command that starts it anyway.
pub fn waiting_reason(state: &State, vm: &Vm) -> Option<Message> {
    let mirror = vm.mirror.as_deref()?;
    let name = qualified_name(&vm.project, &vm.name);
    if mirror.record.in_doubt {
        let nodes: Vec<Message> = mirror.members().map(|member| node_name(state, member.node)).collect();
        return Some(codes::copies_in_doubt(&name, &nodes));
    }
    let is_available = |member: &Member| state.is_copy_available(mirror, *member);
    if !mirror.is_established || mirror.members().any(|it| is_available(&it) && mirror.stands_alone(it.node))
    {
        return None;
    }
    // An owner whose guest runs is primary, and so has every write although the other copy is still joining.
    let is_running = matches!(vm.status, VmStatus::Active | VmStatus::Paused) && vm.task_state.is_none();
    if is_running && mirror.members().any(|it| Some(it.node) == mirror.record.owner && is_available(&it)) {
        return None;
    }
    // A node that is up and has not reported a problem is about to attach its copy.
    let mut needed = mirror.members().filter(|member| member.state != CopyState::Dropped);
    let Some((missing, cause)) = needed.find_map(|member| Some((member, absence(state, mirror, member)?)))
    else {
        let best =
            mirror.members().max_by_key(|it| (it.state.rank(), Some(it.node) == mirror.record.owner))?;
        let cause = obstacle(state, mirror)?;
        return Some(codes::waits_for_comparison(&name, &cause, &node_name(state, best.node)));
    };
    let cause = if state.nodes.contains_key(&missing.node) { cause } else { codes::copy_node_removed() };
    let other = mirror.other_than(missing.node).filter(|other| state.nodes.contains_key(&other.node));
    Some(match other {
        None => codes::waits_for_only_copy(&name, &cause),
        Some(other) if other.state == CopyState::Unverified || other.state == CopyState::Verified => {
            codes::waits_for_comparison(&name, &cause, &node_name(state, other.node))
        }
        Some(other) => codes::waits_for_current_copy(&name, &cause, &node_name(state, other.node)),
    })
}

fn node_name(state: &State, node: NodeId) -> Message {
    debug_assert_ne!(node, NO_NODE);
    state.nodes.get(&node).map_or_else(|| node.to_string(), |node| node.name.clone()).into()
}
