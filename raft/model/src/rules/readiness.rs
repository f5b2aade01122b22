//! When a VM's readiness check runs, when its failure is a problem, and when it may reboot the guest.

mod tracker;

pub use self::tracker::{Attempt, Tracker};
use crate::records::backup::DAY_MS;
pub use crate::records::readiness::{Readiness, ReadinessRecord, ReadinessState};
use crate::records::vm::{Vm, VmStatus};
use crate::rules::actions::{self, VmAction, VmPhase};
use crate::rules::fitness;
use crate::rules::names::qualified_name;
use crate::rules::screen::has_iso_disk;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::Timestamp;
use crate::values::message::Message;

/// The VM's check, if its guest is expected to pass it now. An update runs the check itself, and undoes a failure.
pub fn active_check<'a>(state: &State, vm: &'a Vm) -> Option<&'a Readiness> {
    vm.spec.readiness.as_deref().filter(|_| {
        vm.status == VmStatus::Active
            && VmPhase::basic(vm) == VmPhase::Running
            && VmPhase::additional(state, vm).all(|phase| phase == VmPhase::Copying)
            && !state.fleet.sites.values().any(|site| site.update.as_ref().is_some_and(|it| it.vm == vm.id))
    })
}

/// The record, if it is about the VM's present run.
pub fn current(vm: &Vm) -> Option<&ReadinessRecord> {
    let epoch = vm.claim.as_ref()?.epoch;
    vm.readiness.as_deref().filter(|it| vm.is_on() && (it.epoch, it.run) == (epoch, vm.power.run))
}

pub fn state_of(vm: &Vm) -> ReadinessState {
    current(vm).map_or(ReadinessState::Waiting, |it| it.state)
}

pub fn has_passed(vm: &Vm, boot: &str) -> bool {
    current(vm).is_some_and(|it| it.passed_in.as_deref() == Some(boot))
}

/// The cause, if the guest fails its check at present.
pub fn failure(vm: &Vm) -> Option<&str> {
    let record = current(vm).filter(|it| it.state == ReadinessState::Failed)?;
    record.last_failure.as_ref().map(|(_, cause)| cause.as_str())
}

pub fn problem(vm: &Vm, cause: &str) -> Message {
    codes::problem_vm_not_ready(&qualified_name(&vm.project, &vm.name), &cause)
}

/// The reboots that count towards the limit.
pub fn recent_reboots(vm: &Vm, now: Timestamp) -> impl Iterator<Item = Timestamp> {
    vm.readiness.iter().flat_map(|it| &it.reboots).copied().filter(move |at| now.since_ms(*at) < DAY_MS)
}

/// Whether the cluster state allows a reboot of a guest that has passed in its present boot.
pub fn may_reboot(state: &State, now: Timestamp, vm: &Vm) -> bool {
    let node = vm.claim.as_ref().and_then(|claim| state.nodes.get(&claim.node));
    let mut applied = state.fleet.sites.values().filter(|it| it.project == vm.project && it.is_at_work());
    active_check(state, vm).is_some_and(|it| recent_reboots(vm, now).count() < it.max_reboots as usize)
        && node.is_some_and(|node| node.up && fitness::fault(state, vm, node).is_none())
        && actions::check(state, VmAction::Reboot, vm).is_ok()
        && !has_iso_disk(vm)
        && state.holding_shutdown().is_none()
        && state.switching_upgrade().is_none()
        && !applied.any(|site| site.unverified.contains(&vm.name))
}
