//! Decides the next step for one VM, from its record and what was observed. Pure: the whole policy of the agent is this
//! function, and its tests are a table.
//!
//! The rules are FENCING.md's: a released epoch never starts (2), a run of an older epoch is ended and a newer epoch
//! waited for (3), a failover VM starts only under a live lease (11) and is bound to it before the cluster hears of it
//! (12), a pinned VM starts without a quorum only on the node where it already was (13), disks are deleted only after
//! the applied end of their epoch's claim (14).

mod binding;
mod power;

use holm_model::vm::{Availability, ObservedState, StopMode, Vm, VmStatus, WantPower};
use holm_model::{BootId, ClusterId, Epoch, NodeId, Revision};
use holm_vmm::hypervisor::{ExitCause, Instance, InstanceState, Observation};
use holm_vmm::lease::LeaseId;

use crate::lease;

/// One step for a VM. The worker performs it, observes again and asks for the next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Nothing to do until the record or the host changes.
    Nothing,
    /// Nothing may be done yet; ask again later.
    Wait(&'static str),
    /// Report the VM to the cluster.
    Report(Report),
    /// Begin a run. `confirm`: only after a linearizable read still asks for it.
    Start { epoch: Epoch, run: u64, confirm: bool },
    /// End the run.
    Stop(StopMode),
    /// Record on disk whether the epoch may run only under a lease.
    Bind { epoch: Epoch, bound: bool },
    /// End a run whose lease has ended, since its shim did not.
    Enforce,
    /// Bind the run to the lease, so that it ends with it.
    Arm(LeaseId),
    /// Release the run from its lease.
    Disarm,
    /// Mark the epoch released, durably; the next step depends on the record.
    Release(Epoch),
    /// Mark the epoch of a failed build released, only after a linearizable read confirms that it never ran.
    GiveUp { epoch: Epoch, run: u64, reason: String },
    /// The epoch is marked: delete its disks and report the claim as deleted.
    FinishDelete(Epoch),
    /// The epoch is marked and the VM has left: give the claim back. Its disk is deleted once that is applied.
    FinishVacate(Epoch),
    /// The epoch is marked and the VM could not be built here: give the claim back.
    GiveBack { epoch: Epoch, reason: String },
    /// Remove the last files of a VM that no longer belongs here.
    Forget,
}

/// The report of one VM to the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    pub epoch: Epoch,
    pub run: u64,
    pub state: ObservedState,
    /// Revision of the availability under which all processes of the VM are bound to the node's lease.
    pub armed_for: Option<Revision>,
    /// A demand that the running VM does not meet.
    pub note: Option<String>,
}

/// Facts that the plan uses besides record and observation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Standing {
    pub me: NodeId,
    pub cluster: ClusterId,
    /// This host's current boot.
    pub boot: BootId,
    /// Revision of the replica from which the record was read.
    pub applied: Revision,
    /// Whether a linearizable read has succeeded since the cluster recognised this host: the replica has caught up.
    pub caught_up: bool,
    /// Whether no quorum has answered for so long that the daemon may start the VMs that it already had.
    pub waited: bool,
    /// Whether the cluster said that this node is no longer a member: no VM may start.
    pub removed: bool,
    /// Whether the guests of this host were powered off for its shutdown: no VM may start.
    pub held: bool,
    /// Whether the run was ended for a shutdown that was then called off.
    pub allowed_again: bool,
    /// Whether the record of this node says that it is fenced.
    pub fenced: bool,
    /// Permissions under this node's lease, with the replica from which the record was read.
    pub lease: lease::Standing,
    /// Whether the VM runs although the lease to which it is bound ended a while ago.
    pub overdue: bool,
    /// Whether the cluster cannot tell what became of the placement that is here (see [`super::orphans::stray`]).
    pub is_stray: bool,
    /// Whether entries that the cluster has lost may have changed or ended the VM's claim.
    pub is_uncertain: bool,
    /// Whether it is this VM's turn among the VMs that start because the host was down.
    pub turn: bool,
}

/// Other VMs start first; the worker asks again soon.
pub const NOT_ITS_TURN: &str = "other VMs of this host start first";

/// Decides the next step for one VM; `vm` is its record, if there is one.
pub fn plan(on: Standing, vm: Option<&Vm>, observed: &Observation) -> Step {
    let here = match observed {
        Observation::Unknown { .. } => return Step::Wait("the VM's state on this host is unknown"),
        Observation::Absent => None,
        Observation::Known(instance) => Some(instance),
    };
    let ours = vm.and_then(|vm| vm.claim.as_ref().map(|claim| (vm, claim)).filter(|(_, c)| c.node == on.me));
    // The epochs of another cluster's VM mean nothing to this one.
    if here.is_some_and(|instance| is_foreign(on.cluster, instance)) {
        return match ours {
            Some(_) => Step::Wait("a VM of another cluster occupies this VM's directory"),
            None => Step::Nothing,
        };
    }
    // Nothing is known of this placement: it may hold the only copy of the VM's disks.
    if on.is_stray {
        return match ours {
            Some(_) => Step::Wait("a placement that the cluster does not know occupies this VM's directory"),
            None => Step::Nothing,
        };
    }
    match (ours, here) {
        (Some((_, claim)), Some(instance)) if lags(instance.epoch > claim.epoch) => {
            Step::Wait("the replica lags")
        }
        (Some((_, claim)), Some(instance)) if instance.epoch < claim.epoch => clean_up(instance),
        (Some((vm, claim)), here) => converge(on, vm, claim.epoch, here),
        (None, None) => Step::Nothing,
        (None, Some(instance)) if lags(instance.epoch.0 > on.applied) => Step::Wait("the replica lags"),
        (None, Some(instance)) => clean_up(instance),
    }
}

/// Whether another cluster placed this instance, so that this one must leave it alone.
pub fn is_foreign(cluster: ClusterId, instance: &Instance) -> bool {
    instance.cluster.is_some_and(|placed_by| placed_by != cluster)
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
fn converge(on: Standing, vm: &Vm, epoch: Epoch, here: Option<&Instance>) -> Step {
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
    if on.is_uncertain {
        let run = vm.power.run;
        match here {
            None if !on.caught_up => return Step::Wait("waiting for a quorum: the VM may have been moved"),
            // A lost entry began this run, since the replica has all that the cluster knows.
            Some(instance) if instance.run > run && on.caught_up => {
                let step = "its run is newer than its record".to_owned();
                return power::report(on, vm, epoch, instance.run, ObservedState::Progress { step });
            }
            None if vm.power.want == WantPower::On => {
                let reason = "its files are not on this host: changes that the cluster has lost may have moved or deleted \
                              it, see `holm node orphans`"
                    .to_owned();
                return power::report(on, vm, epoch, run, ObservedState::Failed { reason });
            }
            _ => {}
        }
    }
    let next = || match vm.power.want {
        WantPower::On => power::on(on, vm, epoch, here),
        WantPower::Off => power::off(on, vm, epoch, here),
    };
    binding::bound(on, vm, epoch, here, next)
}

/// The epoch was marked before its proposal was known to be applied: propose it again. A VM that has run since keeps
/// its disk and is reported as failed, since a released epoch never starts.
fn given_back(on: Standing, vm: &Vm, epoch: Epoch, here: Option<&Instance>) -> Step {
    if vm.status == VmStatus::Build {
        let reason = match here.map(|instance| &instance.state) {
            Some(InstanceState::Ended(ExitCause::Failed { reason })) => reason.clone(),
            _ => "it could not be built, and the daemon was restarted since".to_owned(),
        };
        return Step::GiveBack { epoch, reason };
    }
    if vm.power.want == WantPower::Off {
        return Step::Nothing;
    }
    let reason =
        "its host gave this placement back; its disk is still there, but it cannot start again".to_owned();
    power::report(on, vm, epoch, vm.power.run, ObservedState::Failed { reason })
}

/// Whether the VM may run only under a lease: failover is asked for, or in force.
pub fn needs_lease(vm: &Vm) -> bool {
    let in_force = vm.claim.as_ref().map_or(Availability::Pinned, |claim| claim.availability);
    vm.spec.availability == Availability::Failover || in_force == Availability::Failover
}

/// Waits if the host has seen a newer record than the replica: nothing follows from an outdated one.
fn lags(ahead: bool) -> bool {
    ahead
}

/// Whether the VM has a VMM process.
pub fn alive(state: &InstanceState) -> bool {
    match state {
        InstanceState::Running
        | InstanceState::Paused
        | InstanceState::Frozen { .. }
        | InstanceState::Unresponsive { .. } => true,
        InstanceState::Prepared | InstanceState::Ended(_) => false,
    }
}

#[cfg(test)]
#[path = "plan_tests.rs"]
pub(super) mod tests;
