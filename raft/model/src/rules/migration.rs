//! The hard rules of a migration, which the scheduler and apply share.

use crate::records::disk_snapshot::SnapshotState;
use crate::records::node::Node;
use crate::records::node_files::Orphan;
use crate::records::operation::Migration;
use crate::records::vm::{Vm, VmStatus, WantPower};
use crate::rules::disk_faults::describe_orphan;
use crate::rules::feasible::{capacity, claim_of, compute_status, devices_for, group_members, server_group};
use crate::rules::firewall;
use crate::rules::names::qualified_name;
use crate::rules::replication::check_migration;
use crate::rules::screen::prevents_live_migration;
use crate::rules::usb;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::message::Message;
use crate::values::resources::Resources;

/// Whether a migration of `vm` that begins now keeps the guest running. A VM in ERROR has no guest to keep.
pub fn is_live(vm: &Vm, cold: bool) -> bool {
    let has_failed = vm.status == VmStatus::Error && vm.task_state.is_none();
    !cold && vm.power.want == WantPower::On && !has_failed
}

/// Checks that `vm` can leave its node. The [table of actions](crate::actions) checks the VM's phase.
///
/// # Errors
/// The obstacle and the next step.
pub fn check_source(state: &State, vm: &Vm, cold: bool) -> Result<(), Message> {
    let name = qualified_name(&vm.project, &vm.name);
    let claim = vm.claim.as_ref().ok_or_else(|| codes::vm_not_placed(&name))?;
    if let Some(node) = state.nodes.get(&claim.node).filter(|node| !node.up) {
        return Err(codes::migration_source_unavailable(&name, &node.name));
    }
    if state.snapshots_of(vm).any(|snapshot| snapshot.state != SnapshotState::Ready) {
        return Err(codes::migration_awaits_snapshots(&name));
    }
    if let Some((volume, _)) = state.local_volumes_of(vm).find(|(volume, _)| volume.file.confirmed_gib == 0) {
        return Err(codes::migration_awaits_volume(&name, &volume.name));
    }
    if vm.mirror.is_some() && !(vm.keeps_disks() && vm.spec.policies.is_replicated) {
        return Err(codes::migration_needs_copies(&name));
    }
    if !is_live(vm, cold) {
        return Ok(());
    }
    if !claim.parts.devices.is_empty() {
        return Err(codes::live_migration_with_device(&name));
    }
    if prevents_live_migration(state, vm) {
        return Err(codes::live_migration_with_screen(&name));
    }
    if let Some(obstacle) = usb::live_obstacle(state, vm) {
        return Err(codes::live_migration_obstacle(&name, &obstacle));
    }
    if vm.pending.is_some() || claim.availability != vm.spec.availability {
        return Err(codes::live_migration_with_pending_change(&name));
    }
    Ok(())
}

/// A value for `--max-pause`, in seconds, that leaves a margin above the expected pause.
pub fn suggested_pause_s(expected_ms: u64) -> u64 {
    expected_ms.saturating_mul(3) / 2_000 + 1
}

/// The refusal of a live migration from a file system without reflinks, if its expected pause exceeds the limit.
pub fn refuse_long_pause(vm: &str, source: &str, expected_ms: u64, max_pause_ms: u64) -> Option<Message> {
    let suggested_s = suggested_pause_s(expected_ms);
    (expected_ms > max_pause_ms)
        .then(|| codes::transfer_without_reflinks(&vm, &source, &expected_ms, &max_pause_ms, &suggested_s))
}

/// The resources that a destination must reserve for `vm`.
pub fn reservation_of(state: &State, vm: &Vm) -> Resources {
    let mut needs = vm.claim.as_ref().map_or_else(|| claim_of(&vm.spec), |claim| claim.resources.clone());
    let stored_gib = state.stored_gib_of(vm);
    if stored_gib > 0 && vm.mirror.is_none() {
        needs.add(&Resources::disk(stored_gib));
    }
    needs
}

/// Checks that `node` can take `vm`.
///
/// # Errors
/// The name of the filter, and its refusal.
pub fn check_destination(state: &State, vm: &Vm, node: &Node) -> Result<(), (&'static str, Message)> {
    if vm.claim.as_ref().is_some_and(|claim| claim.node == node.id) {
        return Err(("RequestedNode", codes::migration_to_own_node()));
    }
    compute_status(node).map_err(|refusal| ("ComputeStatus", refusal))?;
    let is_own =
        |orphan: &&Orphan| orphan.id == vm.id.0 || vm.spec.volumes.iter().any(|volume| volume.0 == orphan.id);
    if let Some(orphan) = state.files.get(&node.id).and_then(|files| files.orphans.iter().find(is_own)) {
        return Err(("Orphans", describe_orphan(state, node.id, orphan)));
    }
    check_migration(state, vm, node.id).map_err(|refusal| ("Replication", refusal))?;
    firewall::check_node(firewall::needs_of(state, vm), node).map_err(|refusal| ("Networks", refusal))?;
    if let Some((group, members)) = group_members(state, node.id, vm) {
        server_group(group, members).map_err(|refusal| ("ServerGroup", refusal))?;
    }
    capacity(node, &node.allocated, &reservation_of(state, vm), &vm.spec)
        .map_err(|refusal| ("Capacity", refusal))?;
    devices_for(node, &node.free.devices, vm).map(drop)
}

/// Why a migration that has not been handed over cannot continue with `vm` as it is now.
pub(crate) fn interruption(vm: &Vm, migration: &Migration) -> Option<Message> {
    let is_on = vm.power.want == WantPower::On;
    let runs = is_on && vm.task_state.is_none() && matches!(vm.status, VmStatus::Active | VmStatus::Paused);
    if vm.recovery.vacate.is_some() {
        Some(codes::migration_overtaken_by_move())
    } else if migration.is_live && !runs {
        Some(codes::migration_guest_stopped())
    } else if !migration.is_live && is_on {
        Some(codes::migration_guest_started())
    } else {
        None
    }
}
