//! The progress and the results of workflows, in words.

use holm_api::OperationState;
use holm_api::operation::WaitStatus;
use holm_model::cell_vm::MovePhase;
use holm_model::version::Feature;
use holm_model::workflow::{Ending, MoveStage, MovedVm, Task};
use holm_model::workflows::site_of;
use holm_model::{NodeId, Revision, State, VmId, codes, switch_off};
use holm_wording::Worded;

use super::render::result_message;
use crate::{node_name, reboot, vm_name};

pub fn status(
    state: &State,
    task: Task,
    began: Revision,
    vms: &[MovedVm],
    end: Option<&Ending>,
) -> WaitStatus {
    let Some(end) = end else {
        return progress(state, task, began, vms)
            .unwrap_or_else(|| WaitStatus::running("unknown", "not reported yet"));
    };
    let corrected = obstacle_after_drain(state, task, began).filter(|_| *end == Ending::Succeeded);
    let end = corrected.as_ref().unwrap_or(end);
    let (done, remedy) = outcomes(state, task, vms);
    let (code, cause) = match end {
        Ending::Succeeded => return WaitStatus::succeeded(done),
        Ending::Cancelled(by) => {
            let mut status = WaitStatus::ended(
                OperationState::Cancelled,
                "cancelled",
                format!("`{by}` ended it early. {remedy}"),
            );
            if let Some(result) = &mut status.result {
                result.args.insert("by".to_owned(), by.clone());
            }
            return status;
        }
        Ending::Superseded => {
            return WaitStatus::ended(OperationState::Cancelled, "superseded", "A later request replaced it");
        }
        Ending::TargetDeleted => return WaitStatus::failed("target_deleted", "Its target was deleted"),
        Ending::GuestsRestarted(names) => {
            let names = names.join(", ");
            return WaitStatus::failed(
                "guest_restarted",
                format!("{done}, but these guests lost their memory and were restarted: {names}"),
            );
        }
        Ending::Failed(reason) if [codes::move_vm_deleted(), codes::move_vm_deleting()].contains(reason) => {
            return WaitStatus::failed(
                "target_deleted",
                format!("The move ended because {}", reason.worded()),
            );
        }
        Ending::Failed(reason) if matches!(task, Task::Move { .. }) => {
            ("failed", format!("The VM stays in its cell: {}", reason.worded()))
        }
        Ending::Failed(reason) if matches!(task, Task::Drain(_)) => {
            return WaitStatus::failed(
                holm_api::wait::MUST_STAY_ON,
                format!("{done}, but you must leave it on: {}", reason.worded()),
            );
        }
        Ending::Failed(reason) => ("failed", format!("The work stopped: {}", reason.worded())),
        Ending::Incomplete => ("incomplete", shortfall(state, task, vms)),
        Ending::Recovered => ("recovered", "The cluster was recovered, and the result was lost".to_owned()),
    };
    WaitStatus::failed(code, format!("{cause}. {remedy}"))
}

/// Before version 11, apply records a success even if the node must stay on. The present advice replaces it while that drain lasts.
fn obstacle_after_drain(state: &State, task: Task, began: Revision) -> Option<Ending> {
    let Task::Drain(id) = task else { return None };
    let node =
        state.nodes.get(&id).filter(|node| node.drain.is_some() && !state.supports(Feature::KeptDisks))?;
    if state.workflows.all().any(|later| later.task == task && later.began > began) {
        return None;
    }
    switch_off::advice(state, node).obstacles.into_iter().next().map(Ending::Failed)
}

fn counted(count: usize) -> String {
    format!("{count} {}", if count == 1 { "VM" } else { "VMs" })
}

/// The sentence for a success, and the next step after any other end.
fn outcomes(state: &State, task: Task, vms: &[MovedVm]) -> (String, String) {
    let show = |vm: VmId| format!("Check the VM with `holm vm show {vm}`");
    match task {
        Task::Drain(node) => {
            let node = node_name(state, node);
            (
                format!("Node {node} is drained"),
                format!("VMs that have left do not return. Check the node with `holm node show {node}`"),
            )
        }
        Task::Return(node) => {
            let node = node_name(state, node);
            let done = match vms.len() {
                0 => format!("The cluster has no record of VMs that could return to {node}"),
                count => format!("{} returned to {node}", counted(count)),
            };
            let again = format!("To try again, run `holm node maintenance {node} off --return-vms`");
            (
                done,
                format!(
                    "{again}. If a VM cannot migrate live, run `holm vm migrate VM --node {node} --cold`"
                ),
            )
        }
        Task::Adoption(_) => (
            "The spare has joined".into(),
            "Check the spare with `holm node spares` and `holm node list`. A spare that is erasing a disk continues until you switch it off. Unless it has joined or is still joining, repeat `holm node adopt`".into(),
        ),
        Task::CellAdoption => (
            "The machine serves its cell".into(),
            "Finished steps stay. If `holm cell spares` still lists the machine, you can adopt it again. If `holm cell list` shows its cell as up, `holm --in-cell CELL backup restore --all` restores any VMs that still lack their disks. Otherwise, install the machine again".into(),
        ),
        Task::Evacuation(vm) => ("The VM has left the node that was down".into(), show(vm)),
        Task::Rebalance { .. } => (
            format!("{} moved", counted(vms.len())),
            "To make a new plan, run `holm cluster rebalance`".into(),
        ),
        Task::RollingReboot(_) => (
            "All selected nodes have rebooted".into(),
            "To continue, run `holm cluster reboot --resume`".into(),
        ),
        Task::Upgrade(_) => (
            "All nodes run the release".into(),
            "Check the nodes with `holm cluster upgrade --status`".into(),
        ),
        Task::Shutdown => {
            ("All guests are off".into(), "Check the VMs with `holm vm list --all-projects`".into())
        }
        Task::KeyRotation => (
            "The cluster has a new certificate authority, and every node has a new key".into(),
            "Check the keys with `holm access show`".into(),
        ),
        Task::Move { vm, .. } => ("The VM is in its new cell".into(), show(vm)),
        Task::SiteApplication => (
            "The site file is applied".into(),
            "Finished changes stay. To continue, apply the file again".into(),
        ),
        Task::Rollout { number, .. } => {
            ("The cells have carried out the rollout".into(), format!("Check the cells with `holm rollout status {number}`"))
        }
    }
}

fn shortfall(state: &State, task: Task, vms: &[MovedVm]) -> String {
    let whole = match task {
        Task::Drain(_) => Some(
            "A VM has not started on its new node. `holm vm list --all-projects` shows it in ERROR"
                .to_owned(),
        ),
        Task::Shutdown => Some("Some guests have not confirmed that they are off".to_owned()),
        Task::Move { .. } => Some("The VM is in its new cell, but has failed there".to_owned()),
        Task::Rollout { number, .. } => Some(crate::rollouts::waiting::shortfall(state, number)),
        Task::Rebalance { postponed: count @ 1.., .. } => {
            Some(format!("{} of the plan could not move yet", counted(count as usize)))
        }
        _ => None,
    };
    vms.iter().filter_map(|moved| failure(state, moved)).chain(whole).collect::<Vec<_>>().join(". ")
}

fn failure(state: &State, moved: &MovedVm) -> Option<String> {
    let name = vm_name(state, moved.vm);
    Some(match &moved.stage {
        MoveStage::Queued | MoveStage::Migrating(_) | MoveStage::Placing(_) | MoveStage::Arrived => {
            return None;
        }
        MoveStage::Planned { to, .. } => {
            format!("The move of VM {name} to {} is no longer possible or useful", node_name(state, *to))
        }
        MoveStage::Refused(reason) => format!("VM {name} could not move: {}", reason.worded()),
        MoveStage::NotMigrated(id) => {
            let result = state
                .operations
                .get(id)
                .and_then(|it| Some(result_message(state, it, &it.end.as_ref()?.result)));
            result.unwrap_or_else(|| format!("The migration of VM {name} did not succeed"))
        }
        MoveStage::NotStarted(fault) => format!("VM {name} did not start: {}", fault.worded()),
        MoveStage::Stayed => format!("VM {name} was placed on its former node again"),
        MoveStage::Deleted => format!("VM {name} was deleted"),
    })
}

fn progress(state: &State, task: Task, began: Revision, vms: &[MovedVm]) -> Option<WaitStatus> {
    Some(match task {
        Task::Drain(node) => {
            let (name, left) = (node_name(state, node), counted(state.vms_on(node).count()));
            let look = format!("To see the next step of each VM, run `holm node drain {name} --dry-run`");
            WaitStatus::running("draining", format!("{left} left on the node"))
                .advise(if_down(state, node).or(Some(look)))
        }
        Task::Return(_) | Task::Evacuation(_) | Task::Rebalance { .. } => {
            let done = vms.iter().filter(|it| !it.stage.is_open()).count();
            let waiting = vms.iter().find(|it| state.waiting.contains(&it.vm));
            WaitStatus::running("moving_vms", format!("{done} of {} done", counted(vms.len()))).advise(
                waiting.map(|it| {
                    format!("A VM has no node yet. Check the reason with `holm vm explain {}`", it.vm)
                }),
            )
        }
        Task::Adoption(_) | Task::CellAdoption => WaitStatus::running("joining", "the spare is joining"),
        Task::RollingReboot(_) => {
            let (run, counts) = (state.reboot.as_deref()?, reboot::render::summary(state)?);
            let (number, message) =
                ((counts.nodes_done + 1).min(counts.nodes_total), reboot::render::message(state, run));
            let step = counts.step.map_or("unknown", |step| step.as_str());
            WaitStatus::running(step, format!("[{number}/{}] {message}", counts.nodes_total))
        }
        Task::Upgrade(_) => {
            let run = state.upgrade.as_deref()?;
            WaitStatus::running(run.phase.as_str(), crate::upgrade::render::message(state, run))
        }
        Task::Shutdown => {
            let left = state.vms.values().filter(|vm| vm.is_on() || vm.is_powering_off()).count();
            WaitStatus::running("stopping_vms", format!("stopping {}", counted(left)))
        }
        Task::KeyRotation => {
            let rotation = state.access.rotation.as_ref()?;
            let nodes = rotation.nodes.iter().filter_map(|id| state.nodes.get(id));
            let waiting: Vec<_> = nodes.map(|node| (node.name.as_str(), node.up)).collect();
            holm_api::wait::of_rotation(rotation.needs_authority, &waiting)?
                .advise(rotation.nodes.iter().find_map(|node| if_down(state, *node)))
        }
        Task::Move { vm, .. } => {
            of_move(state.cells.vms().get(&vm)?.move_under_way().map(|moving| &moving.phase))
        }
        Task::SiteApplication => {
            let progress = &site_of(state, began)?.application.progress;
            let step = progress.stage.as_str();
            WaitStatus::running(
                step,
                if progress.message.is_empty() { step } else { progress.message.as_str() },
            )
        }
        Task::Rollout { number, .. } => {
            crate::rollouts::waiting::progress(state, state.fleet.rollouts.get(&number)?)
        }
    })
}

fn of_move(phase: Option<&MovePhase>) -> WaitStatus {
    match phase {
        Some(&MovePhase::Copying { done_bytes, total_bytes }) => {
            let mut status = WaitStatus::running("copying_disks", "copying the disks");
            if let Some(progress) = &mut status.progress {
                (progress.done_bytes, progress.total_bytes) =
                    (done_bytes, (total_bytes > 0).then_some(total_bytes));
            }
            status
        }
        Some(MovePhase::Abandoning { message }) => {
            WaitStatus::running("undoing", format!("undoing the move: {}", message.worded()))
        }
        Some(MovePhase::Switching { .. } | MovePhase::Ended) | None => {
            WaitStatus::running("handing_over", "handing the VM over")
        }
    }
}

fn if_down(state: &State, node: NodeId) -> Option<String> {
    state
        .nodes
        .get(&node)
        .filter(|node| !node.up)
        .map(|node| format!("Node `{}` is down. Start it", node.name))
}
