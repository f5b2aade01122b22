//! Reads the end of a workflow from the records that do its work. Apply uses these rules, so a change needs a new cluster version.

use crate::records::cell_vm::MovePhase;
use crate::records::node::Node;
use crate::records::operation::{Operation, OperationState};
use crate::records::rolling_reboot::RebootResult;
use crate::records::rollout::{Rollout, RolloutState, Target};
use crate::records::shutdown::ShutdownPhase;
use crate::records::site::{Site, Stage};
use crate::records::upgrade::UpgradeStop;
use crate::records::vm::{Vm, VmStatus};
use crate::records::workflow::{Ending, MoveStage, MovedVm, Task};
use crate::rules::names::qualified_name;
use crate::rules::switch_off;
use crate::rules::wanted::due;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::{ClusterId, NodeId, Revision, VmId};
use crate::values::message::Message;
use crate::values::reply::{Moved, Outcome};
use crate::values::version::Feature;

/// The VMs that the node's latest drain has moved to other nodes.
pub fn displaced<'a>(state: &'a State, node: &'a Node) -> impl Iterator<Item = &'a Vm> {
    node.drained_vms.iter().filter_map(|id| state.vms.get(id)).filter(|vm| {
        vm.status != VmStatus::Deleting && vm.claim.as_ref().is_some_and(|claim| claim.node != node.id)
    })
}

/// The site whose latest application was requested at `began`.
pub fn site_of(state: &State, began: Revision) -> Option<&Site> {
    state.fleet.sites.values().find(|site| site.application.number == began)
}

/// The rebalancing that the entry `began` started with this outcome.
pub fn rebalancing(state: &State, began: Revision, outcome: &Outcome) -> Option<(Task, Vec<MovedVm>)> {
    let Outcome::Moved { begun, planned, refused } = outcome else { return None };
    let migrations: Vec<_> =
        state.operations.values().filter(|it| it.began == began && it.migration().is_some()).collect();
    let stage = |moved: &Moved| match migrations.iter().find(|it| it.vm() == Some(moved.vm)) {
        Some(migration) => MoveStage::Migrating(migration.id),
        None => MoveStage::Placing(Some(moved.from)),
    };
    let mut vms: Vec<_> = begun.iter().map(|moved| MovedVm { vm: moved.vm, stage: stage(moved) }).collect();
    vms.extend(
        refused.iter().map(|(vm, reason)| MovedVm { vm: *vm, stage: MoveStage::Refused(reason.clone()) }),
    );
    let migrates = !migrations.is_empty();
    // Without migrations, a request promises only the first few moves of its plan.
    let postponed = if migrates { planned.saturating_sub(vms.len() as u32) } else { 0 };
    Some((Task::Rebalance { migrates, postponed }, vms))
}

/// `vms` with the stages that they have reached in `state`.
pub fn advanced(state: &State, vms: &[MovedVm]) -> Vec<MovedVm> {
    vms.iter()
        .map(|it| MovedVm { vm: it.vm, stage: last_stage(state, it).unwrap_or_else(|| it.stage.clone()) })
        .collect()
}

fn last_stage(state: &State, moved: &MovedVm) -> Option<MoveStage> {
    if !moved.stage.is_open() {
        return None;
    }
    let Some(vm) = state.vms.get(&moved.vm).filter(|vm| vm.status != VmStatus::Deleting) else {
        return Some(MoveStage::Deleted);
    };
    match moved.stage {
        MoveStage::Migrating(id) => match state.operations.get(&id).map(|it| it.state()) {
            Some(OperationState::Running) => None,
            Some(OperationState::Succeeded) if !state.supports(Feature::KeptDisks) => {
                Some(MoveStage::Arrived)
            }
            Some(OperationState::Succeeded) if vm.recovery.starts_after == Some(id) => None,
            Some(OperationState::Succeeded) => {
                let failure = state.operations.get(&id).and_then(|it| it.start_failure.clone());
                Some(failure.map_or(MoveStage::Arrived, MoveStage::NotStarted))
            }
            _ => Some(MoveStage::NotMigrated(id)),
        },
        // Another request has made this move.
        MoveStage::Planned { to, .. } if vm.claim.as_ref().is_some_and(|claim| claim.node == to) => {
            state.migration_of(vm).is_none().then_some(MoveStage::Arrived)
        }
        MoveStage::Placing(from) if vm.task_state.is_none() && vm.recovery.vacate.is_none() => {
            match vm.status {
                VmStatus::Build => None,
                VmStatus::Error => Some(MoveStage::NotStarted(
                    vm.fault.as_ref().map(|it| it.message.clone()).unwrap_or_default(),
                )),
                _ if vm.claim.as_ref().is_some_and(|claim| Some(claim.node) == from) => {
                    Some(MoveStage::Stayed)
                }
                _ => Some(MoveStage::Arrived),
            }
        }
        _ => None,
    }
}

/// How the work has ended, or none while it continues. `actor` made the latest change to `state`.
pub fn ending(state: &State, task: Task, began: Revision, vms: &[MovedVm], actor: &str) -> Option<Ending> {
    let cancelled = || Some(Ending::Cancelled(actor.to_owned()));
    match task {
        Task::Drain(id) => match state.nodes.get(&id) {
            None => Some(Ending::TargetDeleted),
            Some(node) if node.drain.is_none() => cancelled(),
            Some(_) => is_emptied(state, id).then(|| drained(state, id)),
        },
        Task::Return(_) | Task::Evacuation(_) => of_vms(vms, 0),
        Task::Rebalance { postponed, .. } => of_vms(vms, postponed),
        Task::RollingReboot(run) => match state.reboot.as_deref().filter(|it| it.began == run) {
            None => Some(Ending::Superseded),
            Some(run) => run.end.as_ref().map(|end| match &end.result {
                RebootResult::Succeeded => Ending::Succeeded,
                RebootResult::Failed { reason } => Ending::Failed(reason.clone()),
                RebootResult::Cancelled { by } => Ending::Cancelled(by.clone()),
            }),
        },
        Task::Shutdown => match state.shutdown.as_deref().filter(|it| it.began == began).map(|it| it.phase) {
            Some(ShutdownPhase::Stopping) => None,
            Some(ShutdownPhase::Off) if state.vms.values().any(|vm| vm.is_on() || vm.is_powering_off()) => {
                Some(Ending::Incomplete)
            }
            Some(ShutdownPhase::Off) => Some(Ending::Succeeded),
            Some(ShutdownPhase::Starting | ShutdownPhase::Ended) | None => cancelled(),
        },
        Task::Upgrade(id) => match state.upgrade.as_deref().filter(|it| it.id == id) {
            None => Some(Ending::Superseded),
            Some(run) => run.ended_at.map(|_| match &run.stop {
                None => Ending::Succeeded,
                Some(UpgradeStop::Failed(reason)) => Ending::Failed(reason.clone()),
                Some(UpgradeStop::Cancelled(by)) => Ending::Cancelled(by.clone()),
            }),
        },
        // Only the leader can contact the spare.
        Task::Adoption(_) => None,
        // The machine reports the end.
        Task::CellAdoption => None,
        Task::KeyRotation => state.access.rotation.is_none().then_some(Ending::Succeeded),
        Task::Move { vm, to } => of_move(state, vm, to, began),
        Task::SiteApplication => match site_of(state, began).map(|site| &site.application.progress) {
            None => Some(Ending::Superseded),
            Some(progress) => match progress.stage {
                Stage::Pending | Stage::Fetching | Stage::Waiting | Stage::Applying => None,
                Stage::Succeeded => Some(Ending::Succeeded),
                Stage::Failed => Some(Ending::Failed(progress.message.as_str().into())),
                Stage::Skipped => Some(Ending::Superseded),
            },
        },
        Task::Rollout { number, is_undo } => {
            let is_done = state
                .fleet
                .rollouts
                .get(&number)
                .is_some_and(|it| (it.state, it.is_undo) == (RolloutState::Done, is_undo));
            // Earlier cluster versions store a success as soon as all waves are released.
            if is_done && !state.supports(Feature::RolloutResults) {
                return Some(Ending::Succeeded);
            }
            let has_one_success =
                |it: &Rollout| it.targets.values().any(|it| it.progress.stage == Stage::Succeeded);
            if is_done
                && !state.supports(Feature::CompleteRollouts)
                && state.fleet.rollouts.get(&number).is_some_and(has_one_success)
            {
                return Some(Ending::Succeeded);
            }
            of_rollout(state, number, is_undo)
        }
    }
}

/// A VM leaves the node at its handover, but its migration can still fail.
fn is_emptied(state: &State, node: NodeId) -> bool {
    let is_leaving = |it: &Operation| it.is_running() && it.migration().is_some_and(|of| of.from == node);
    state.vms_on(node).next().is_none()
        && !(state.supports(Feature::LastSteps) && state.operations.values().any(is_leaving))
        && !(state.supports(Feature::KeptDisks) && switch_off::takes_part_in_migration(state, node))
}

/// The result of a drain that has no more work to do. It has failed if its node must stay on, and is incomplete if a VM has
/// not started after its migration.
pub fn drained(state: &State, node: NodeId) -> Ending {
    let restarted = state.operations.values().filter(|it| state.drain_that_restarted_guest(it) == Some(node));
    let names: Vec<_> = restarted.map(|it| qualified_name(&it.project, &it.target.name)).collect();
    if !names.is_empty() {
        return Ending::GuestsRestarted(names);
    }
    let Some(node) = state.nodes.get(&node).filter(|_| state.supports(Feature::KeptDisks)) else {
        return Ending::Succeeded;
    };
    let is_down = |it: &Operation| {
        let vm = it.vm().filter(|vm| node.drained_vms.contains(vm)).and_then(|vm| state.vms.get(&vm));
        it.start_failure.is_some()
            && it.migration().is_some_and(|of| of.from == node.id)
            && vm.is_some_and(|vm| vm.status == VmStatus::Error)
    };
    match switch_off::advice(state, node).obstacles.into_iter().next() {
        Some(obstacle) => Ending::Failed(obstacle),
        None if state.operations.values().any(is_down) => Ending::Incomplete,
        None => Ending::Succeeded,
    }
}

fn of_vms(vms: &[MovedVm], postponed: u32) -> Option<Ending> {
    let is_complete = postponed == 0 && vms.iter().all(|it| it.stage == MoveStage::Arrived);
    vms.iter().all(|it| !it.stage.is_open()).then_some(if is_complete {
        Ending::Succeeded
    } else {
        Ending::Incomplete
    })
}

fn of_move(state: &State, vm: VmId, to: ClusterId, began: Revision) -> Option<Ending> {
    let Some(vm) = state.cells.vms().get(&vm) else { return Some(Ending::TargetDeleted) };
    match vm.moving.as_deref().filter(|moving| moving.began == began) {
        Some(moving) => (moving.phase == MovePhase::Ended).then(|| {
            let refusal = moving.refusals.iter().find(|refusal| refusal.cell == to);
            Ending::Failed(refusal.map(|it| it.message.clone()).unwrap_or_default())
        }),
        None if vm.cell != Some(to) => Some(Ending::Superseded),
        None if vm.task_state.is_some() => None,
        None if vm.status == VmStatus::Error => Some(Ending::Incomplete),
        None => Some(Ending::Succeeded),
    }
}

/// The end of a rollout or of its undo, or none while it continues.
pub fn of_rollout(state: &State, number: u32, is_undo: bool) -> Option<Ending> {
    let Some(rollout) = state.fleet.rollouts.get(&number).filter(|it| it.is_undo == is_undo) else {
        return Some(Ending::Superseded);
    };
    match rollout.state {
        RolloutState::Running | RolloutState::Paused => None,
        RolloutState::Done => of_released_rollout(state, rollout),
        RolloutState::Replaced => {
            Some(rollout.cancelled_by.clone().map_or(Ending::Superseded, Ending::Cancelled))
        }
        RolloutState::Failed => {
            let failed = rollout.targets.values().find(|it| it.progress.stage == Stage::Failed);
            Some(Ending::Failed(
                failed.map(|it| codes::rollout_cell(&it.name, &it.progress.message)).unwrap_or_default(),
            ))
        }
    }
}

/// At least one cell must have done the work, and every other one must have been skipped or removed.
fn of_released_rollout(state: &State, rollout: &Rollout) -> Option<Ending> {
    let is_untouched = |it: &Target| it.progress.stage == Stage::Skipped && !it.is_partial;
    if rollout.targets.values().any(|it| it.progress.stage == Stage::Succeeded)
        && unfinished_cells(state, rollout).next().is_none()
        || rollout.is_undo && rollout.targets.values().all(is_untouched)
    {
        return Some(Ending::Succeeded);
    }
    let mut cells = rollout.targets.keys().filter_map(|id| state.cells.cells.get(id));
    let has_returned =
        cells.any(|cell| cell.up && due(state, cell.id).iter().any(|(it, _)| it.number == rollout.number));
    (!has_returned).then_some(Ending::Incomplete)
}

/// The names of the cells that have yet to carry out the rollout.
pub fn unfinished_cells<'a>(state: &'a State, rollout: &'a Rollout) -> impl Iterator<Item = &'a str> {
    let present = rollout.targets.iter().filter(|(id, _)| state.cells.cells.contains_key(*id));
    present
        .filter(|(_, it)| !matches!(it.progress.stage, Stage::Succeeded | Stage::Skipped))
        .map(|(_, it)| it.name.as_str())
}

/// The notes that a workflow keeps with its result.
pub fn notes(state: &State, task: Task, began: Revision) -> Vec<Message> {
    let texts = |texts: &[String]| texts.iter().cloned().map(Message::from).collect::<Vec<_>>();
    let notes = match task {
        Task::Shutdown => {
            state.shutdown.as_deref().filter(|it| it.began == began).map(|it| it.problems.clone())
        }
        Task::Move { vm, to } => {
            state.cells.vms().get(&vm).filter(|it| it.cell == Some(to)).map(|it| texts(&it.move_changes))
        }
        Task::SiteApplication => site_of(state, began).map(|site| texts(&site.application.progress.notes)),
        Task::Rollout { number, is_undo } => {
            state.fleet.rollouts.get(&number).filter(|it| it.is_undo == is_undo).map(|rollout| {
                let is_reached =
                    |stage: Stage| stage == Stage::Succeeded || is_undo && stage == Stage::Skipped;
                rollout
                    .targets
                    .values()
                    .filter(|it| !is_reached(it.progress.stage))
                    .map(|it| Message::from(it.name.as_str()))
                    .collect()
            })
        }
        _ => None,
    };
    notes.unwrap_or_default()
}
