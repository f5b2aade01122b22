//! The hard rules for the copies of a replicated VM, which the scheduler and apply share.

mod protection;

pub use self::protection::{Protection, ProtectionState, protection, waiting_reason};
use crate::records::access::AccessMode;
use crate::records::disk_snapshot::Snapshot;
use crate::records::mirror::record::{CopyState, Member};
use crate::records::node::Node;
use crate::records::vm::{Vm, VmStatus};
use crate::rules::feasible::{compute_status, shortage_of_space};
use crate::rules::names::qualified_name;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::{NodeId, Timestamp};
use crate::values::message::Message;

/// The way in which DRBD's packets travel between nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    WireGuard,
    /// In plain text, on the subnet that the policy names.
    TrustedLink,
    /// In plain text, because the cluster is open.
    Plain,
}

pub fn transport(state: &State) -> Transport {
    match (state.policy.replication.trusted_link, state.access.mode) {
        (Some(_), _) => Transport::TrustedLink,
        (None, AccessMode::Closed) => Transport::WireGuard,
        (None, _) => Transport::Plain,
    }
}

/// Checks that `node` has DRBD and the cluster's transport.
///
/// # Errors
/// The missing part, with the command that provides it.
pub fn check_can_replicate(state: &State, node: &Node) -> Result<(), Message> {
    if node.witness {
        return Err(codes::node_is_witness());
    }
    let facts = node.replication_facts().ok_or_else(codes::replication_not_reported)?;
    let missing = match (transport(state), state.policy.replication.trusted_link) {
        _ if facts.no_drbd.is_some() => facts.no_drbd.clone(),
        (Transport::WireGuard, _) => facts.no_mesh.clone(),
        (_, Some(link)) if !facts.trusted_address.is_some_and(|address| link.contains(&address)) => {
            Some(codes::no_address_on_trusted_link(&link.to_string()))
        }
        _ => None,
    };
    missing.map_or(Ok(()), Err)
}

/// The space of one copy of `vm`: its root disk, its local volumes and its snapshots.
pub fn copy_gib(state: &State, vm: &Vm) -> u64 {
    let disks = state.local_disks_of(vm).into_iter().map(|disk| disk.size_gib);
    disks.chain(state.snapshots_of(vm).map(Snapshot::space_gib)).sum()
}

/// Checks that `node` can receive a new copy of `vm`.
///
/// # Errors
/// The obstacle.
pub fn check_new_member(state: &State, vm: &Vm, node: &Node) -> Result<(), Message> {
    if vm.mirror.as_ref().is_some_and(|mirror| mirror.has_member(node.id)) {
        return Err(codes::node_has_copy());
    }
    compute_status(node)?;
    check_can_replicate(state, node)?;
    let gib = copy_gib(state, vm);
    shortage_of_space(node, gib).map_or(Ok(()), |free| Err(codes::no_space_for_copy(&gib, &free)))
}

/// Checks that the copies of `vm` allow it to be placed on `node`. Any node passes for a VM without copies.
///
/// # Errors
/// The obstacle.
pub fn check_node(state: &State, vm: &Vm, node: &Node) -> Result<(), Message> {
    let Some(mirror) = vm.mirror.as_deref() else {
        return if vm.spec.policies.is_replicated { check_can_replicate(state, node) } else { Ok(()) };
    };
    match mirror.record.pair(node.id) {
        _ if mirror.record.in_doubt => Err(codes::copy_in_doubt()),
        None => Err(codes::no_copy_here()),
        // Such a copy can run the VM only after the whole resynchronisation, and the other one at once.
        Some((own, _)) if own.state == CopyState::Joining => Err(codes::copy_catching_up()),
        Some(_) if mirror.record.eligible(node.id) => Ok(()),
        Some((own, _)) if own.state != CopyState::Dropped && own.attachment.is_none() => {
            Err(codes::copy_not_attached())
        }
        Some(_) => Err(codes::copy_not_current()),
    }
}

/// Checks that `vm` can migrate to `node` now. Any node passes for a VM without copies.
///
/// # Errors
/// The obstacle.
pub fn check_migration(state: &State, vm: &Vm, node: NodeId) -> Result<(), Message> {
    let Some(mirror) = vm.mirror.as_deref() else { return Ok(()) };
    let (there, here) = mirror.record.pair(node).ok_or_else(codes::no_copy_here)?;
    let is_ready = mirror.is_redundant() || here.state == CopyState::Dropped;
    match is_ready && state.survives_loss_of(vm, here.node) {
        true => Ok(()),
        false if there.state == CopyState::Joining => Err(codes::copy_catching_up()),
        false => Err(codes::copy_not_current()),
    }
}

/// The dropped member of `vm`, and the time from which another node may take its place.
pub fn replacement_due(state: &State, vm: &Vm) -> Option<(Member, Timestamp)> {
    let mirror = vm.mirror.as_deref().filter(|mirror| !mirror.record.in_doubt)?;
    let (dropped, kept) = mirror.record.pair(mirror.dropped()?.node)?;
    let is_wanted = vm.spec.policies.is_replicated && vm.status != VmStatus::Deleting;
    // While the kept copy is unusable, the dropped one is the only data that an operator could choose.
    let is_safe = !state.nodes.contains_key(&dropped.node)
        || state.is_copy_available(mirror, kept) && !mirror.is_seeding();
    (is_wanted && is_safe && mirror.record.owner != Some(dropped.node))
        .then_some(dropped)
        .zip(state.gives_up_at(mirror, dropped.node))
}

/// The member of `vm` that another node may replace now.
pub fn replaceable(state: &State, vm: &Vm, now: Timestamp) -> Option<Member> {
    replacement_due(state, vm).filter(|(_, at)| *at <= now).map(|(member, _)| member)
}

/// Checks that the copies of `vm` can be compared now.
///
/// # Errors
/// The obstacle and the next step.
pub fn check_verification(state: &State, vm: &Vm) -> Result<(), Message> {
    let name = qualified_name(&vm.project, &vm.name);
    let mirror = vm.mirror.as_deref().ok_or_else(|| codes::vm_not_replicated(&name))?;
    if let Some(operation) = mirror.operation {
        return Err(codes::copies_busy(&name, &operation));
    }
    let is_ready = mirror.is_redundant()
        && !mirror.needs_repair
        && vm.claim.is_some()
        && vm.status != VmStatus::Deleting
        && mirror.members().all(|member| state.is_copy_available(mirror, member));
    if is_ready { Ok(()) } else { Err(codes::verification_needs_both(&name)) }
}

/// When the schedule next compares the copies of `vm`.
pub fn verification_due_at(state: &State, vm: &Vm) -> Option<Timestamp> {
    Some(vm.mirror.as_ref()?.checked_at.after_ms(state.policy.replication.verify_every_ms?))
}

/// Whether the schedule compares the copies of `vm` now.
pub fn is_verification_due(state: &State, vm: &Vm, now: Timestamp) -> bool {
    verification_due_at(state, vm).is_some_and(|at| at <= now) && check_verification(state, vm).is_ok()
}
