//! Decides whether a guest must be paused or resumed for its user.

use holm_model::vm::Vm;
use holm_vmm::hypervisor::{Instance, InstanceState};

use super::context::PlanContext;
use super::step::Step;

/// The step that gives the guest the requested state. None if it has that state, or if the record may be outdated.
pub fn step(on: PlanContext, vm: &Vm, instance: &Instance) -> Option<Step> {
    let responds = matches!(instance.state, InstanceState::Running | InstanceState::Paused);
    if !on.caught_up || !responds || instance.run != vm.power.run {
        return None;
    }
    // A request from before the host restarted is about a guest that no longer exists.
    // A guest that has migrated here has no report yet, and keeps its pause.
    let is_same_guest =
        vm.observed.as_ref().map_or(instance.paused_by_user, |observed| observed.boot_id == on.boot);
    let is_wanted = vm.paused && is_same_guest;
    match (is_wanted, instance.paused_by_user) {
        (true, false) => Some(Step::Pause { epoch: instance.epoch, run: instance.run }),
        (false, true) => Some(Step::Resume),
        _ => None,
    }
}
