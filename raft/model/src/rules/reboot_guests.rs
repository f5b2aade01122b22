//! The guests that stop for a rolling reboot, and the check that they are back.

use std::collections::BTreeMap;

use crate::records::readiness::ReadinessState;
use crate::records::rolling_reboot::Turn;
use crate::records::upgrade::is_unreachable;
use crate::records::vm::{Vm, VmStatus, WantPower};
use crate::rules::names::qualified_name;
use crate::rules::readiness;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::{NodeId, Timestamp, VmId};
use crate::values::message::Message;

/// The VMs that stop if `node` takes the quorum with it. Those on other nodes would lose their leases or their second copies.
pub fn stopped_with(state: &State, node: NodeId) -> impl Iterator<Item = &Vm> {
    state.vms.values().filter(move |vm| {
        vm.claim
            .as_ref()
            .is_some_and(|claim| claim.node == node || vm.is_failover_in_force() || vm.mirror.is_some())
    })
}

/// The node that is in maintenance for a reboot that takes the quorum away.
pub fn halting_node(state: &State) -> Option<NodeId> {
    let turn = state.reboot.as_deref()?.turn.as_ref().filter(|turn| turn.loses_quorum)?;
    state.nodes.get(&turn.node)?.is_in_reboot_maintenance().then_some(turn.node)
}

/// The VMs that must be off for the [`halting_node`].
pub fn halted(state: &State) -> impl Iterator<Item = &Vm> {
    halting_node(state).into_iter().flat_map(|node| stopped_with(state, node))
}

/// The value of [`Turn::guests`] at the beginning of the node's maintenance.
pub(crate) fn running(state: &State, turn: &Turn) -> BTreeMap<VmId, bool> {
    let runs =
        |vm: &&Vm| vm.status == VmStatus::Active && vm.is_on() && !state.vault.drill_vms.contains_key(&vm.id);
    state
        .vms_on(turn.node)
        .chain(stopped_with(state, turn.node).filter(|_| turn.loses_quorum))
        .filter(runs)
        .map(|vm| (vm.id, readiness::failure(vm).is_none()))
        .collect()
}

/// The turn of a run that has ended, if its node and its guests can now return to service.
pub fn to_restore(state: &State, now: Timestamp) -> Option<&Turn> {
    let run = state.reboot.as_deref().filter(|run| !run.is_running() && run.restores_guests())?;
    run.turn.as_ref().filter(|turn| match state.nodes.get(&turn.node) {
        Some(node) => node.is_in_reboot_maintenance() && state.node_about_to_reboot(now).is_none(),
        None => state.vms.values().any(|vm| vm.recovery.stopped_for == Some(turn.node)),
    })
}

/// Returns a reason to wait for a guest of the turn. Users may stop, pause and delete their VMs meanwhile.
///
/// # Errors
/// When a guest has failed.
pub fn awaited(state: &State, turn: &Turn) -> Result<Option<Message>, Message> {
    let mut reason = None;
    for (id, must_be_ready) in &turn.guests {
        let Some(vm) = state.vms.get(id).filter(|vm| vm.status != VmStatus::Deleting) else { continue };
        let name = qualified_name(&vm.project, &vm.name);
        let is_wanted = vm.power.want == WantPower::On || state.starts_again(vm);
        if let Some(fault) = vm.fault.as_ref().filter(|_| vm.status == VmStatus::Error || !is_wanted) {
            return Err(codes::reboot_guest_failed(&name, &fault.message));
        }
        let has_check = *must_be_ready && vm.spec.readiness.is_some();
        if let Some(cause) = readiness::failure(vm).filter(|_| has_check) {
            return Err(codes::reboot_guest_failed(&name, &cause));
        }
        let runs = vm.status == VmStatus::Active && vm.task_state.is_none() && !is_unreachable(vm);
        let is_ready = !has_check || readiness::state_of(vm) == ReadinessState::Ready;
        if is_wanted && vm.status != VmStatus::Paused && !(runs && is_ready) {
            reason.get_or_insert_with(|| codes::reboot_guest_not_ready(&name));
        }
    }
    Ok(reason)
}

/// Whether a start of the VM belongs to the end of a turn, and follows the start order.
pub fn starts_in_order(state: &State, vm: VmId, now: Timestamp) -> bool {
    state.reboot.as_deref().is_some_and(|run| {
        let is_recent = run
            .end
            .as_ref()
            .is_none_or(|end| now.since_ms(end.at) < u64::from(run.options.timeout_s) * 1_000);
        is_recent && run.turn.as_ref().is_some_and(|turn| turn.guests.contains_key(&vm))
    })
}
