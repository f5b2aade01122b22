//! Decides the steps of a migrating VM on both nodes (FENCING.md, rule 21). The copy itself is the work of
//! [`migration`](crate::migration).
//!
//! ```text
//! source        running ─► sealed ─┬─ the claim ends ───────► stopped and removed, like any ended epoch
//!                                  └─ the reservation ends ─► unsealed
//! destination   reserved ─► receiver ─┬─ the claim arrives ────► resumed ─► FinishMigration
//!                                     └─ the reservation ends ─► stopped and removed
//! ```

use holm_model::Epoch;
use holm_model::operation::Arrival;
use holm_model::vm::{ObservedState, StopMode, Vm, WantPower};
use holm_vmm::hypervisor::{ExitCause, Instance, InstanceState};

use super::context::{PlanContext, alive, lags, needs_lease};
use super::power;
use super::step::Step;

const SEAL_IN_DOUBT: &str = "a change that the cluster has lost may have moved the VM to another node. It continues here when \
 all nodes have reported and none of them runs it. Check this with `holm node orphans`";

/// The step for the directory of a reservation on this node, which is kept while the reservation exists (21g).
pub fn reserved(on: PlanContext, vm: Option<&Vm>, here: Option<&Instance>) -> Option<Step> {
    let reservation = vm?.destination.as_ref().filter(|reservation| reservation.node == on.me)?;
    let instance = here.filter(|instance| instance.epoch == reservation.epoch)?;
    Some(if alive(&instance.state) && on.overdue { Step::Enforce } else { Step::Nothing })
}

/// The step for a sealed epoch whose claim the replica still shows. It is neither started nor reported (21c, 21e).
pub fn sealed(on: PlanContext, vm: &Vm, instance: &Instance) -> Option<Step> {
    let to = instance.sealed_for.filter(|_| !instance.released)?;
    if lags(to.0 > on.applied) {
        return Some(Step::Wait("waiting for a quorum, because the VM may have migrated to another node"));
    }
    if vm.destination.as_ref().is_some_and(|reservation| reservation.epoch == to) {
        return Some(Step::Nothing);
    }
    match (on.is_seal_uncertain, vm.power.want) {
        (false, _) => Some(Step::Unseal { epoch: instance.epoch, to }),
        (true, WantPower::On) => {
            let state = ObservedState::Unknown { reason: SEAL_IN_DOUBT.to_owned() };
            Some(power::report(on, vm, instance.epoch, vm.power.run, state))
        }
        (true, WantPower::Off) => alive(&instance.state).then_some(Step::Stop(StopMode::Force)),
    }
}

/// Ends a receiver that the record no longer wants. Its guest has never run here, so it cannot shut down.
pub fn unwanted_receiver(vm: &Vm, instance: &Instance) -> Option<Step> {
    let is_wanted =
        vm.power.want == WantPower::On && vm.recovery.vacate.is_none() && instance.run >= vm.power.run;
    (instance.state == InstanceState::Incoming && !is_wanted).then_some(Step::Stop(StopMode::Force))
}

/// The step of a migration that takes the place of the usual steps of a claimed VM, if there is one.
pub fn step(on: PlanContext, vm: &Vm, epoch: Epoch, here: Option<&Instance>) -> Option<Step> {
    if here.is_some_and(|instance| instance.state == InstanceState::Incoming) {
        return Some(resume(on, vm, epoch));
    }
    let migration = on.migration?;
    let operation = migration.operation;
    if migration.is_handed_over {
        let arrival = if migration.is_live { live_arrival(on, here)? } else { Arrival::Stored };
        return Some(Step::FinishMigration { operation, arrival });
    }
    let instance =
        here.filter(|here| migration.is_live && vm.destination.is_some() && here.run == vm.power.run)?;
    match &instance.state {
        // The VMM pauses the guest for the migration and may not respond meanwhile. Neither is a status of the VM.
        state if alive(state) => Some(Step::Nothing),
        state @ InstanceState::Ended(
            ExitCause::GuestReset | ExitCause::Failed { .. } | ExitCause::GuestOff,
        ) => Some(Step::FailMigration { operation, restart: has_reset(state) }),
        // A run that was lost with its host begins again as usual, even without a quorum.
        _ => None,
    }
}

/// Whether a guest that is in this state during a live migration must run again. A reset ends a VMM that is sending, and
/// a shim of an earlier release records that as a failure.
pub fn has_reset(state: &InstanceState) -> bool {
    matches!(state, InstanceState::Ended(ExitCause::GuestReset | ExitCause::Failed { .. }))
}

/// Resumes the receiver, whose claim the replica shows (21a). The guest is paused, so this needs no read.
fn resume(on: PlanContext, vm: &Vm, epoch: Epoch) -> Step {
    if let Some(reason) = power::obstacle(on, vm) {
        return Step::Wait(reason);
    }
    if !on.caught_up && !on.waited && !needs_lease(vm) {
        return Step::Wait("waiting for a quorum before resuming a guest that has migrated to this node");
    }
    Step::ResumeIncoming { epoch, keep_paused: vm.paused }
}

/// How the guest has arrived. None while that is unknown, or cannot be reported.
fn live_arrival(on: PlanContext, here: Option<&Instance>) -> Option<Arrival> {
    let Some(instance) = here else { return Some(Arrival::GuestLost) };
    match instance.state {
        InstanceState::Incoming | InstanceState::Unresponsive { .. } => None,
        InstanceState::Running
        | InstanceState::Paused
        | InstanceState::Frozen { .. }
        | InstanceState::Ended(ExitCause::GuestOff) => Some(match on.has_booted_again {
            true => Arrival::GuestLost,
            false => Arrival::Resumed { pause_ms: None },
        }),
        // After a power cut there may be no quorum, and a pinned VM must start all the same (13).
        InstanceState::Ended(_) if !on.caught_up => None,
        InstanceState::Prepared | InstanceState::Ended(_) => Some(Arrival::GuestLost),
    }
}
