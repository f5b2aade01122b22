//! Decides whether a run has to begin, to end, or only to be reported. The restart policy is the leader's: an
//! unexpected end is reported once, and the record then asks for the next run.

use holm_model::vm::{ObservedState, TaskState, Vm, VmStatus};
use holm_model::{Epoch, limits};
use holm_vmm::hypervisor::{ExitCause, Instance, InstanceState};

use super::context::{PlanContext, alive, lags, needs_lease};
use super::step::{Report, Step};

/// The next step for a VM that the record wants on.
pub fn on(on: PlanContext, vm: &Vm, epoch: Epoch, here: Option<&Instance>) -> Step {
    let run = vm.power.run;
    let Some(instance) = here else { return start(on, vm, epoch, None) };
    if lags(instance.run > run) {
        return Step::Wait("this node's copy of the cluster state is out of date");
    }
    if let Some(step) = super::pause::step(on, vm, instance) {
        return step;
    }
    let begin = || start(on, vm, epoch, Some(instance));
    let report = |state| report(on, vm, epoch, instance.run, state);
    match &instance.state {
        InstanceState::Prepared => begin(),
        InstanceState::Incoming
        | InstanceState::Running
        | InstanceState::Paused
        | InstanceState::Frozen { .. }
        | InstanceState::Unresponsive { .. }
            if instance.run < run =>
        {
            Step::Stop(vm.power.stop)
        }
        InstanceState::Ended(_) if instance.run < run => begin(),
        InstanceState::Incoming => Step::Wait("the VM is arriving from another node"),
        InstanceState::Running => report(ObservedState::Running),
        InstanceState::Paused => report(ObservedState::Paused),
        InstanceState::Unresponsive { reason } => report(ObservedState::Unknown { reason: reason.clone() }),
        InstanceState::Frozen { reason } => report_frozen(on, vm, epoch, instance.run, reason),
        // The run was lost with its host or its lease, not by a fault of the VM: the same run begins again.
        InstanceState::Ended(ExitCause::HostLost | ExitCause::LeaseEnded) => begin(),
        // The run was powered off with the host, which is up again.
        InstanceState::Ended(ExitCause::Requested) if instance.boot_id != Some(on.boot) => begin(),
        InstanceState::Ended(ExitCause::Requested) if on.held => Step::Wait("the host is shutting down"),
        InstanceState::Ended(ExitCause::Requested) if on.allowed_again => begin(),
        // The run ended by a stop that this replica has not seen, or by hand; the record knows which.
        InstanceState::Ended(ExitCause::Requested) => report(ObservedState::Stopped),
        InstanceState::Ended(ExitCause::GuestOff) => report(ObservedState::GuestOff),
        // The guest only wanted to reboot, and its migration has ended for another reason meanwhile.
        InstanceState::Ended(ExitCause::GuestReset) => begin(),
        // The VM never became ACTIVE: another host may do better.
        InstanceState::Ended(ExitCause::Failed { reason }) if vm.status == VmStatus::Build => {
            Step::GiveUp { epoch, run, reason: reason.clone() }
        }
        InstanceState::Ended(ExitCause::Failed { reason }) => {
            // Clipped as the record stores it, since the next observation is compared with the record.
            report(ObservedState::Failed { reason: limits::clip(reason) })
        }
    }
}

/// Why this node must not let the VM's guest begin to run at present.
pub fn obstacle(on: PlanContext, vm: &Vm) -> Option<&'static str> {
    if on.removed {
        Some("this node was removed from the cluster")
    } else if on.held {
        Some("the guests of this host stay off, because the host is shutting down")
    } else if needs_lease(vm) && on.fenced {
        Some("this node is fenced and cannot start failover VMs")
    } else if needs_lease(vm) && !on.lease.is_ready() {
        Some("waiting for a lease and the current cluster state, which a failover VM needs")
    } else {
        None
    }
}

/// Begins the record's run, if everything allows it; `here` is the instance of an earlier run.
fn start(on: PlanContext, vm: &Vm, epoch: Epoch, here: Option<&Instance>) -> Step {
    let run = vm.power.run;
    if let Some(reason) = obstacle(on, vm) {
        return Step::Wait(reason);
    }
    if (vm.recovery.failing_over || on.was_stopped_for_reboot) && !on.turn {
        return Step::WaitForTurn;
    }
    let Some(here) = here else { return Step::Start { epoch, run, confirm: true } };
    if !on.caught_up {
        if !on.waited {
            return Step::Wait("waiting for a quorum before restarting the VMs of this host");
        }
        if here.bound && !needs_lease(vm) {
            // The record is older than this node's last knowledge: the VM may run elsewhere by now.
            return Step::Wait("waiting for a quorum, because the VM may have failed over to another node");
        }
    }
    let host_was_down = here.run == run && (here.boot_id != Some(on.boot) || on.allowed_again);
    if host_was_down && !on.turn {
        return Step::WaitForTurn;
    }
    Step::Start { epoch, run, confirm: false }
}

/// The next step for a VM that the record wants off.
pub fn off(on: PlanContext, vm: &Vm, epoch: Epoch, here: Option<&Instance>) -> Step {
    match here.map(|instance| &instance.state) {
        // The instance has a later run than the record: an entry that this replica has not seen started it.
        _ if lags(here.is_some_and(|instance| instance.run > vm.power.run)) => {
            Step::Wait("this node's copy of the cluster state is out of date")
        }
        Some(state) if alive(state) => Step::Stop(vm.power.stop),
        // The record already has the end of this run.
        _ if vm.task_state.is_none() && vm.observed.as_ref().is_some_and(|seen| is_over(&seen.state)) => {
            Step::Nothing
        }
        _ => match report(on, vm, epoch, vm.power.run, ObservedState::Stopped) {
            // The record would keep the reason of the pause, which promises a resume.
            Step::Report(report) if vm.status == VmStatus::Paused && vm.fault.is_some() => {
                let note = Some("the guest was still paused when it was stopped".to_owned());
                Step::Report(Report { note, ..report })
            }
            step => step,
        },
    }
}

/// Reports the VM as paused, with the reason as its fault, unless the record already has both.
fn report_frozen(on: PlanContext, vm: &Vm, epoch: Epoch, run: u64, reason: &str) -> Step {
    let (state, note) = (ObservedState::Paused, limits::clip(reason));
    let has_reason = vm.fault.as_ref().is_some_and(|fault| fault.message.as_text() == Some(note.as_str()));
    match report(on, vm, epoch, run, state.clone()) {
        Step::Nothing if has_reason => Step::Nothing,
        _ => Step::Report(Report { epoch, run, state, armed_for: None, note: Some(note) }),
    }
}

fn is_over(told: &ObservedState) -> bool {
    matches!(told, ObservedState::Stopped | ObservedState::GuestOff | ObservedState::Failed { .. })
}

/// Reports the state, unless the record already has it.
pub fn report(on: PlanContext, vm: &Vm, epoch: Epoch, run: u64, state: ObservedState) -> Step {
    let known = vm.observed.as_ref().is_some_and(|observed| {
        observed.boot_id == on.boot && observed.run == run && observed.state == state
    });
    // The record has asked for something new since the last report: repeat the report. If the restart policy will begin
    // another run, nothing is asked of this one; and an unknown state changes no record, however often it is reported.
    let settled = matches!(vm.task_state, None | Some(TaskState::Restarting))
        || run != vm.power.run
        || matches!(state, ObservedState::Unknown { .. });
    if known && settled {
        return Step::Nothing;
    }
    Step::Report(Report { epoch, run, state, armed_for: None, note: None })
}
