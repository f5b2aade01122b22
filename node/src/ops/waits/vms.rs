//! The goals of requests about a VM, which may be in a cell.

use std::time::Duration;

use holm_api::OperationState;
use holm_api::operation::WaitStatus;
use holm_model::disk_faults::missing_disk;
use holm_model::vm::{Obstacle, TaskState, Vm, VmStatus};
use holm_model::{State, VmId};
use holm_wording::Worded;
use serde::{Deserialize, Serialize};

use crate::app::Shared;
use crate::cells::client::CellClient;
use crate::ops::Project;

const CELL_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum VmGoal {
    Running,
    Off,
    Paused,
    Gone,
    /// The VM is on or off, without a task or an error.
    Settled,
    /// As `Settled`, and the node has confirmed the VM's hardware.
    Reconfigured,
    /// As `Settled`, after a new report of the node.
    Reported,
    /// The VM is on, and has booted this system.
    Booted(System),
}

/// The system that a VM boots.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum System {
    #[default]
    Own,
    Rescue,
}

/// The facts that decide about a goal.
#[derive(Default)]
struct Facts {
    /// None if the VM does not exist.
    status: Option<VmStatus>,
    task: Option<TaskState>,
    fault: Option<String>,
    system: System,
    wants_pause: bool,
    awaits_report: bool,
    has_pending_change: bool,
    failed_change: Option<String>,
    missing_disk: Option<String>,
}

/// The top's record of a cell's VM can be older than the request, so this reads the VM from its cell.
pub async fn current(app: &Shared, state: &State, project: &Project, id: VmId, goal: VmGoal) -> WaitStatus {
    let in_cell = project.visible(state.cells.vms().get(&id), |vm| vm.project());
    let Some(cell) = in_cell.filter(|vm| vm.is_built() && goal != VmGoal::Gone).and_then(|vm| vm.cell) else {
        return judge(id, &recorded(state, project, id), goal);
    };
    let (client, path) = (CellClient::new(app, cell), format!("/v1/vms/{id}"));
    let Ok(Ok(Some(vm))) = tokio::time::timeout(CELL_TIMEOUT, client.find::<holm_api::Vm>(&path)).await
    else {
        return WaitStatus::running("unknown", "the cell does not report the VM").advise(Some(look(id)));
    };
    let facts = Facts {
        status: Some(vm.status),
        missing_disk: None,
        task: vm.task_state,
        system: if vm.rescue.is_some() { System::Rescue } else { System::Own },
        wants_pause: vm.pause_requested,
        awaits_report: vm.node.is_some() && vm.observed.is_none(),
        has_pending_change: vm.pending.is_some(),
        failed_change: vm.pending.filter(|change| change.has_failed()).and_then(|change| change.reason),
        fault: vm.fault.map(|fault| fault.message),
    };
    judge(id, &facts, goal)
}

/// A batch ends when each of its VMs is built or has failed.
pub fn all_built(state: &State, project: &Project, created: &[VmId], refused: usize) -> WaitStatus {
    let each: Vec<_> =
        created.iter().map(|id| judge(*id, &recorded(state, project, *id), VmGoal::Settled)).collect();
    let first = |wanted: OperationState| each.iter().find(|it| it.state == wanted).cloned();
    first(OperationState::Running).or_else(|| first(OperationState::Failed)).unwrap_or_else(
        || match refused {
            0 => WaitStatus::succeeded("All VMs are built"),
            _ => WaitStatus::failed(
                "incomplete",
                "Some VMs were not created. `refused` in the response has the reasons",
            ),
        },
    )
}

fn recorded(state: &State, project: &Project, id: VmId) -> Facts {
    if let Some(vm) = project.visible(state.vms.get(&id), |vm| &vm.project) {
        return Facts { missing_disk: missing_disk(state, vm).map(|it| it.worded()), ..own(vm) };
    }
    project.visible(state.cells.vms().get(&id), |vm| vm.project()).map_or_else(Facts::default, |vm| Facts {
        status: Some(vm.status),
        task: vm.task_state,
        fault: vm.fault.as_deref().map(Worded::worded),
        ..Facts::default()
    })
}

fn own(vm: &Vm) -> Facts {
    Facts {
        status: Some(vm.status),
        task: vm.task_state,
        fault: vm.fault.as_ref().map(|fault| fault.message.worded()),
        system: if vm.rescue.is_some() { System::Rescue } else { System::Own },
        missing_disk: None,
        wants_pause: vm.paused,
        awaits_report: vm.claim.is_some() && vm.observed.is_none(),
        has_pending_change: vm.pending.is_some(),
        failed_change: match vm.pending.as_ref().and_then(|change| change.obstacle.as_ref()) {
            Some(Obstacle::Failed { reason }) => Some(reason.clone()),
            _ => None,
        },
    }
}

fn look(id: VmId) -> String {
    format!("For details, run `holm vm show {id}`")
}

fn judge(id: VmId, vm: &Facts, goal: VmGoal) -> WaitStatus {
    let running = |message: &str| WaitStatus::running("waiting_for_node", message).advise(Some(look(id)));
    let failed = |cause: String| WaitStatus::failed("failed", format!("{cause}. {}", look(id)));
    let status = match (goal, vm.status) {
        (VmGoal::Gone, None) => return WaitStatus::succeeded("The VM is deleted"),
        (VmGoal::Gone, Some(_)) => return running("deleting"),
        (_, None | Some(VmStatus::Deleting)) => {
            return WaitStatus::failed("vm_deleted", "The VM was deleted");
        }
        (_, Some(status)) => status,
    };
    if let Some(task) = vm.task {
        return running(task.as_str());
    }
    match (goal, status) {
        (_, VmStatus::Build | VmStatus::Migrating) => running(status.as_str()),
        (VmGoal::Reported, _) if vm.awaits_report => running("waiting for the node's report"),
        (VmGoal::Reconfigured, _) if vm.has_pending_change => match &vm.failed_change {
            Some(reason) => failed(format!("The VM could not be changed: {reason}. Its node keeps trying")),
            None => running("the change is pending, and may need a restart of the VM"),
        },
        (VmGoal::Reconfigured, _) if vm.missing_disk.is_some() => {
            failed(format!("The change is recorded, but {}", vm.missing_disk.as_deref().unwrap_or_default()))
        }
        (VmGoal::Paused, VmStatus::Active) if vm.wants_pause => running("pausing"),
        (VmGoal::Running, VmStatus::Paused) if !vm.wants_pause => running("resuming"),
        (VmGoal::Booted(system), VmStatus::Active | VmStatus::Paused) if system != vm.system => {
            let message = match vm.system {
                System::Own => "The rescue has ended, and the VM runs its own system",
                System::Rescue => "A later request began another rescue",
            };
            WaitStatus::ended(OperationState::Cancelled, "superseded", message)
        }
        (VmGoal::Running, VmStatus::Active)
        | (VmGoal::Booted(_), VmStatus::Active | VmStatus::Paused)
        | (VmGoal::Off, VmStatus::Shutoff)
        | (VmGoal::Paused, VmStatus::Paused)
        | (
            VmGoal::Settled | VmGoal::Reconfigured | VmGoal::Reported,
            VmStatus::Active | VmStatus::Paused | VmStatus::Shutoff,
        ) => WaitStatus::succeeded(format!("The VM is {status}")),
        _ => failed(format!(
            "The VM is {status}{}",
            vm.fault.as_ref().map(|fault| format!(": {fault}")).unwrap_or_default()
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn change_of_a_vm_without_its_disk_is_no_success() {
        let facts = Facts {
            status: Some(VmStatus::Shutoff),
            missing_disk: Some("its disk is missing".into()),
            ..Facts::default()
        };
        assert_eq!(judge(VmId::default(), &facts, VmGoal::Reconfigured).state.as_str(), "failed");
    }

    #[test]
    fn rescue_and_its_end_succeed_only_if_the_requested_system_runs() {
        for (wanted, system, status, expected) in [
            (System::Rescue, System::Rescue, VmStatus::Active, "succeeded"),
            (System::Rescue, System::Rescue, VmStatus::Shutoff, "failed"),
            (System::Rescue, System::Own, VmStatus::Active, "cancelled"),
            (System::Own, System::Own, VmStatus::Active, "succeeded"),
            (System::Own, System::Own, VmStatus::Shutoff, "failed"),
            (System::Own, System::Rescue, VmStatus::Active, "cancelled"),
        ] {
            let facts = Facts { status: Some(status), system, ..Facts::default() };
            let found = judge(VmId::default(), &facts, VmGoal::Booted(wanted));
            assert_eq!(found.state.as_str(), expected, "{wanted:?} {system:?} {status}");
        }
    }

    #[test]
    fn only_a_reached_goal_is_a_success() {
        for (goal, status, task, expected) in [
            (VmGoal::Running, Some(VmStatus::Active), Some(TaskState::Rebooting), "running"),
            (VmGoal::Running, Some(VmStatus::Active), None, "succeeded"),
            (VmGoal::Running, Some(VmStatus::Shutoff), None, "failed"),
            (VmGoal::Settled, Some(VmStatus::Error), None, "failed"),
            (VmGoal::Off, None, None, "failed"),
            (VmGoal::Gone, Some(VmStatus::Deleting), None, "running"),
            (VmGoal::Gone, None, None, "succeeded"),
        ] {
            let facts = Facts { status, task, ..Facts::default() };
            assert_eq!(judge(VmId::default(), &facts, goal).state.as_str(), expected, "{goal:?} {status:?}");
        }
    }
}
