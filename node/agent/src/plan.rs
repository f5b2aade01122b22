//! Decides the next step for one VM, from its record and what was observed. Pure: the whole policy of the agent is this
//! function, and its tests are a table.
//!
//! The rules are FENCING.md's: a released epoch never starts (2), a run of an older epoch is ended and a newer epoch
//! waited for (3), a failover VM starts only under a live lease (11) and is bound to it before the cluster hears of it
//! (12), a pinned VM starts without a quorum only on the node where it already was (13), disks are deleted only after
//! the applied end of their epoch's claim (14), and a migrating guest runs on at most one node (21).

mod binding;
mod context;
mod hardware;
mod migration;
mod pause;
mod power;
mod step;

use holm_model::Epoch;
use holm_model::vm::{ObservedState, StopMode, TaskState, Vm, VmStatus, WantPower};
use holm_vmm::hypervisor::{ExitCause, Instance, InstanceState, Observation};

use self::context::lags;
pub use self::context::{Migrating, PlanContext, alive, is_foreign, needs_lease};
pub use self::hardware::{satisfies, with_hardware};
pub use self::migration::has_reset;
pub use self::step::{Guest, HardwareTarget, Report, Step};

/// Decides the next step for one VM; `vm` is its record, if there is one.
pub fn plan(on: PlanContext, vm: Option<&Vm>, observed: &Observation) -> Step {
    let here = match observed {
        Observation::Unknown { .. } => return Step::Wait("the VM's state on this host is unknown"),
        Observation::Absent => None,
        Observation::Known(instance) => Some(instance),
    };
    let ours = vm.and_then(|vm| vm.claim.as_ref().map(|claim| (vm, claim)).filter(|(_, c)| c.node == on.me));
    if let Some(instance) = here.filter(|_| on.is_discarded) {
        return clean_up(instance);
    }
    // The epochs of another cluster's VM mean nothing to this one.
    if here.is_some_and(|instance| is_foreign(on.cluster, instance)) {
        return match ours {
            Some((vm, claim)) => displaced(on, vm, claim.epoch, None)
                .unwrap_or(Step::Wait("a VM of another cluster occupies this VM's directory")),
            None => Step::Nothing,
        };
    }
    // Nothing is known of this placement: it may hold the only copy of the VM's disks.
    if on.is_stray {
        return match ours {
            Some((vm, claim)) => displaced(on, vm, claim.epoch, here).unwrap_or(Step::Wait(
                "this VM's directory contains a placement that is missing from the cluster state",
            )),
            None => Step::Nothing,
        };
    }
    if let Some(step) = migration::reserved(on, vm, here) {
        return step;
    }
    match (ours, here) {
        (Some((_, claim)), Some(instance)) if lags(instance.epoch > claim.epoch) => {
            Step::Wait("this node's copy of the cluster state is out of date")
        }
        (Some((_, claim)), Some(instance)) if instance.epoch < claim.epoch => clean_up(instance),
        (Some((vm, claim)), here) => converge(on, vm, claim.epoch, here),
        (None, None) => Step::Nothing,
        (None, Some(instance)) if lags(instance.epoch.0 > on.applied) => {
            Step::Wait("this node's copy of the cluster state is out of date")
        }
        (None, Some(instance)) => clean_up(instance),
    }
}

/// The step for a request to stop or delete a VM whose directory belongs to an orphan. The orphan keeps its files. `same_vm`
/// is the orphan if it is a later placement of this VM, whose guest a stop must end.
fn displaced(on: PlanContext, vm: &Vm, epoch: Epoch, same_vm: Option<&Instance>) -> Option<Step> {
    match (vm.status, vm.task_state) {
        _ if !on.caught_up => None,
        (VmStatus::Deleting, _) => Some(Step::Abandon(epoch)),
        (_, Some(TaskState::PoweringOff)) if same_vm.is_some_and(|it| alive(&it.state)) => {
            Some(Step::Stop(vm.power.stop))
        }
        (_, Some(TaskState::PoweringOff)) => {
            Some(power::report(on, vm, epoch, vm.power.run, ObservedState::Stopped))
        }
        _ => None,
    }
}

/// Ends a VM whose claim has ended, as the replica has seen.
fn clean_up(instance: &Instance) -> Step {
    if alive(&instance.state) {
        Step::Stop(StopMode::Force)
    } else if !instance.released {
        Step::Release(instance.epoch)
    } else {
        Step::Forget
    }
}

/// Brings a VM that this node has a claim on to the state that its record asks for.
fn converge(on: PlanContext, vm: &Vm, epoch: Epoch, here: Option<&Instance>) -> Step {
    let running = here.is_some_and(|instance| alive(&instance.state));
    let released = here.is_some_and(|instance| instance.released);
    if running && on.overdue {
        return Step::Enforce;
    }
    if vm.status == VmStatus::Deleting {
        return match (running, released) {
            (true, _) => Step::Stop(StopMode::Force),
            (false, false) => Step::Release(epoch),
            (false, true) => Step::FinishDelete(epoch),
        };
    }
    let decided = |here| migration::sealed(on, vm, here).or_else(|| migration::unwanted_receiver(vm, here));
    if let Some(step) = here.and_then(decided) {
        return step;
    }
    if let Some(vacate) = &vm.recovery.vacate {
        return match (running, released) {
            (true, _) => Step::Stop(vacate.stop),
            (false, false) => Step::Release(epoch),
            (false, true) => Step::FinishVacate(epoch),
        };
    }
    if released {
        // A released epoch cannot run: marking and starting look under one lock. If it runs all the same, it must be
        // ended.
        return if running { Step::Stop(StopMode::Force) } else { given_back(on, vm, epoch, here) };
    }
    // The job that copies the disks has not finished. A start would make a new root disk from the image.
    if vm.clone_of.is_some() {
        return Step::Nothing;
    }
    if on.is_uncertain {
        let run = vm.power.run;
        match here {
            None if !on.caught_up => {
                return Step::Wait("waiting for a quorum, because the VM may have been moved");
            }
            // A lost entry began this run, since the replica has all that the cluster knows.
            Some(instance) if instance.run > run && on.caught_up => {
                let step = "the VM was started by a change that the cluster has lost".to_owned();
                return power::report(on, vm, epoch, instance.run, ObservedState::Progress { step });
            }
            None if vm.power.want == WantPower::On => {
                let reason = "the VM's files are not on this host. A change that the cluster has lost may have moved or deleted the VM. Run \
                 `holm check` to look for it"
                    .to_owned();
                return power::report(on, vm, epoch, run, ObservedState::Failed { reason });
            }
            _ => {}
        }
    }
    let power = || match vm.power.want {
        WantPower::On => power::on(on, vm, epoch, here),
        WantPower::Off => power::off(on, vm, epoch, here),
    };
    let next = || migration::step(on, vm, epoch, here).unwrap_or_else(power);
    binding::bound(on, vm, epoch, here, next)
}

/// The epoch was marked before its proposal was known to be applied: propose it again. A VM that has run since keeps
/// its disk and is reported as failed, since a released epoch never starts.
fn given_back(on: PlanContext, vm: &Vm, epoch: Epoch, here: Option<&Instance>) -> Step {
    if vm.status == VmStatus::Build {
        let reason = match here.map(|instance| &instance.state) {
            Some(InstanceState::Ended(ExitCause::Failed { reason })) => reason.clone(),
            _ => "the VM could not be built. The reason was lost when the daemon restarted".to_owned(),
        };
        return Step::GiveBack { epoch, reason };
    }
    if vm.power.want == WantPower::Off {
        return displaced(on, vm, epoch, None).unwrap_or(Step::Nothing);
    }
    let reason =
        "the node has released this VM. Its disk still exists, but the VM cannot start again".to_owned();
    power::report(on, vm, epoch, vm.power.run, ObservedState::Failed { reason })
}

#[cfg(test)]
#[path = "plan_tests.rs"]
pub(super) mod tests;
