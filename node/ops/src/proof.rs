//! The rule by which the VMs of a cell prove a rollout, whether it brings a site file, a release or reboots.
//!
//! `since` is the end of the change, if that is known. An error is the message with which the cell fails.

use holm_model::event::Since;
use holm_model::shutdown::ShutdownPhase;
use holm_model::upgrade::is_unreachable;
use holm_model::vm::{Vm, VmStatus, WantPower};
use holm_model::{State, Timestamp, readiness};
use holm_node_cells::exchange::Evidence;
use holm_wording::Worded;

/// A VM that must run after the change.
pub struct Guest<'a> {
    pub vm: &'a Vm,
    /// Whether it has needed its restart policy since.
    pub has_restarted: bool,
}

/// The cause that keeps a VM off for now, although it is meant to run.
pub fn held_off_by(state: &State, vm: &Vm) -> Option<&'static str> {
    let shutdown = state.shutdown.as_deref().filter(|it| it.phase != ShutdownPhase::Ended);
    if shutdown.is_some_and(|it| {
        it.stopped.contains_key(&vm.id) || it.holds_guests() && vm.power.want == WantPower::On
    }) {
        return Some("the shutdown of the cluster");
    }
    vm.recovery.stopped_for.map(|_| "the drain of its node")
}

pub fn is_meant_to_run(state: &State, vm: &Vm) -> bool {
    vm.power.want == WantPower::On || state.starts_again(vm) || held_off_by(state, vm).is_some()
}

/// Checks that the VM has had no failure since the change.
pub fn check_faults(vm: &Vm, since: Option<Timestamp>) -> Result<(), String> {
    if let Some(why) = new_fault(vm, since).filter(|_| vm.status == VmStatus::Error) {
        return Err(format!("VM {} failed after the change: {why}", vm.name));
    }
    // This counts even if a reboot has cured the guest.
    if let Some((at, why)) = vm.readiness.as_ref().and_then(|it| it.last_failure.as_ref())
        && since.is_some_and(|since| *at >= since)
    {
        let tense =
            if readiness::failure(vm).is_some() { "is no longer ready" } else { "was not ready for a while" };
        return Err(format!("VM {} {tense}: {why}", vm.name));
    }
    Ok(())
}

/// None if there are no guests.
pub fn of_guests(
    state: &State,
    guests: &[Guest<'_>],
    since: Option<Timestamp>,
) -> Result<Option<Evidence>, String> {
    let mut pending = None;
    for guest in guests {
        pending = pending.or(check_running(state, guest, since)?);
    }
    Ok((!guests.is_empty()).then(|| pending.map_or(Evidence::Proved, Evidence::Pending)))
}

/// Explains that a cell proves nothing, because this VM has ended without a request.
pub fn stopped_by_itself(state: &State, vm: &Vm) -> Option<String> {
    (vm.fault.is_some() && !is_meant_to_run(state, vm))
        .then(|| format!("VM {} has stopped by itself, and is still off", vm.name))
}

pub fn not_ready(vm: &Vm) -> Option<String> {
    Some(format!("VM {} is not ready: {}", vm.name, readiness::failure(vm)?))
}

/// Returns a reason to wait, if the VM is expected to run again by itself.
fn check_running(
    state: &State,
    guest: &Guest<'_>,
    since: Option<Timestamp>,
) -> Result<Option<String>, String> {
    let (vm, name) = (guest.vm, &guest.vm.name);
    check_faults(vm, since)?;
    if guest.has_restarted {
        return Err(format!(
            "VM {name} crashed or powered itself off after the change. Check `holm vm log {name}`"
        ));
    }
    if vm.status == VmStatus::Error && vm.task_state.is_none() {
        return Err(format!("VM {name} is in ERROR. Check `holm vm show {name}`"));
    }
    if !is_meant_to_run(state, vm) {
        return Err(no_longer_runs(vm, since));
    }
    let is_node_up = vm.claim.as_ref().and_then(|it| state.nodes.get(&it.node)).is_some_and(|it| it.up);
    Ok(match (held_off_by(state, vm), vm.task_state) {
        (Some(cause), _) => Some(format!("VM {name} is off for {cause}")),
        _ if !is_node_up => Some(format!("VM {name} has no node that is up")),
        _ if is_unreachable(vm) => Some(format!("the node of VM {name} cannot control it")),
        (_, Some(task)) => Some(format!("VM {name} is {task}")),
        _ => (vm.status != VmStatus::Active).then(|| format!("VM {name} is {}", vm.status)),
    })
}

pub fn no_longer_runs(vm: &Vm, since: Option<Timestamp>) -> String {
    let why = new_fault(vm, since).map(|why| format!(": {why}")).unwrap_or_default();
    format!("VM {} has stopped after the change{why}", vm.name)
}

pub fn new_fault(vm: &Vm, since: Option<Timestamp>) -> Option<String> {
    let since = since?;
    vm.fault.as_ref().filter(|fault| fault.at >= since).map(|fault| fault.message.worded())
}

/// Whether the VM has crashed, or has powered itself off repeatedly. Only the events tell the two apart after a restart.
pub fn has_crashed(state: &State, vm: &Vm, since: Timestamp) -> bool {
    if vm.recovery.restarts > 1 && vm.recovery.restarts_since >= Some(since) {
        return true;
    }
    let Since::Events(events) = state.events.since(state.events.oldest()) else { return false };
    let id = vm.id.to_string();
    events.iter().any(|it| it.at >= since && it.what == "error" && it.id == id)
}
