//! Binds a run to the node's lease or releases it, as the record asks (FENCING.md, rule 12).
//!
//! To become failover: the need of a lease is recorded durably, the shim is armed, then the cluster hears of it. To
//! become pinned: the record says so first, as this replica has surely seen, then the shim is released. So whenever the
//! claim in force says failover, all processes of the VM here are bound; and a replica that a power cut set back cannot
//! undo it.

use holm_model::vm::{Availability, ObservedState, StopMode, Vm, WantPower};
use holm_model::{Epoch, Revision};
use holm_vmm::hypervisor::{Instance, InstanceState};

use super::context::{PlanContext, alive};
use super::step::{Report, Step};

/// Note for a run that began before Holm had leases.
const TOO_OLD: &str = "the VM was started by an earlier version of Holm, which does not support leases. It stays pinned until you \
 stop it and start it again";

/// The step that binds or releases the run. If none is needed, `next`, with a note for its report.
pub fn bound(
    on: PlanContext,
    vm: &Vm,
    epoch: Epoch,
    here: Option<&Instance>,
    next: impl FnOnce() -> Step,
) -> Step {
    let in_force = vm.claim.as_ref().map_or(Availability::Pinned, |claim| claim.availability);
    match (vm.spec.availability, in_force, here) {
        (Availability::Pinned, _, Some(instance)) => pinned(on, epoch, instance).unwrap_or_else(next),
        (Availability::Pinned, _, None) => next(),
        (Availability::Failover, Availability::Failover, here) => {
            here.and_then(|instance| failover(on, instance)).unwrap_or_else(next)
        }
        (Availability::Failover, Availability::Pinned, here) => becoming(on, vm, epoch, here, next),
    }
}

/// Releases a pinned VM. Pinned holds from its log entry on; only a replica that has caught up knows that it is the
/// latest.
fn pinned(on: PlanContext, epoch: Epoch, instance: &Instance) -> Option<Step> {
    if !on.caught_up {
        return None;
    }
    if alive(&instance.state) && instance.armed.is_some() {
        return Some(Step::Disarm);
    }
    instance.bound.then_some(Step::Bind { epoch, bound: false })
}

/// Binds a VM for which failover is in force: none of its processes may run unbound. A run that is bound to another
/// lease than the present one is left to its shim, which ends it.
fn failover(on: PlanContext, instance: &Instance) -> Option<Step> {
    if !alive(&instance.state) || instance.armed.is_some() {
        return None;
    }
    match on.lease.id() {
        Some(lease) if instance.can_arm => Some(Step::Arm(lease)),
        _ if on.caught_up => Some(Step::Stop(StopMode::Force)),
        _ => None,
    }
}

/// Binds a VM that is to become failover. Pinned stays in force until this node reports that all its processes are
/// bound.
fn becoming(
    on: PlanContext,
    vm: &Vm,
    epoch: Epoch,
    here: Option<&Instance>,
    next: impl FnOnce() -> Step,
) -> Step {
    let asked = vm.recovery.availability_revision;
    let Some(instance) = here else { return report_bound(vm, epoch, asked, None, next()) };
    if !instance.bound {
        return Step::Bind { epoch, bound: true };
    }
    if !alive(&instance.state) {
        return report_bound(vm, epoch, asked, Some(instance), next());
    }
    match (instance.armed, on.lease.id()) {
        (Some(armed), Some(lease)) if armed == lease => {
            report_bound(vm, epoch, asked, Some(instance), next())
        }
        (None, Some(lease)) if instance.can_arm => Step::Arm(lease),
        (None, _) if !instance.can_arm => noted(vm, epoch, instance, next()),
        // Wait for a lease; or the shim ends the run with its lease, which has ended.
        _ => next(),
    }
}

/// Reports that the run is bound, in the report of the next step or in one of its own.
fn report_bound(vm: &Vm, epoch: Epoch, asked: Revision, here: Option<&Instance>, next: Step) -> Step {
    let armed_for = Some(asked);
    match next {
        Step::Report(report) => Step::Report(Report { armed_for, ..report }),
        Step::Nothing => match repeatable_state(vm, here) {
            Some((run, state)) => Step::Report(Report { epoch, run, state, armed_for, note: None }),
            None => Step::Nothing,
        },
        other => other,
    }
}

/// Reports once that the run cannot be bound.
fn noted(vm: &Vm, epoch: Epoch, instance: &Instance, next: Step) -> Step {
    let note = Some(TOO_OLD.to_owned());
    let known = vm.fault.as_ref().is_some_and(|fault| fault.message.as_text() == Some(TOO_OLD));
    match next {
        Step::Report(report) => Step::Report(Report { note, ..report }),
        Step::Nothing if !known => match repeatable_state(vm, Some(instance)) {
            Some((run, state)) => Step::Report(Report { epoch, run, state, armed_for: None, note }),
            None => Step::Nothing,
        },
        other => other,
    }
}

/// The last state, if repeating it does not change the record. The end of a run cannot be repeated: it would count
/// twice.
fn repeatable_state(vm: &Vm, here: Option<&Instance>) -> Option<(u64, ObservedState)> {
    match here.map(|instance| (instance.run, &instance.state)) {
        Some((run, InstanceState::Running)) => Some((run, ObservedState::Running)),
        Some((run, InstanceState::Paused | InstanceState::Frozen { .. })) => {
            Some((run, ObservedState::Paused))
        }
        Some((run, InstanceState::Unresponsive { reason })) => {
            Some((run, ObservedState::Unknown { reason: reason.clone() }))
        }
        _ if vm.power.want == WantPower::Off => Some((vm.power.run, ObservedState::Stopped)),
        _ => None,
    }
}
