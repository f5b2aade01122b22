//! The goals of requests about a VM, which may be in a cell.

use std::time::Duration;

use holm_api::operation::WaitStatus;
use holm_api::wait::{self, System, VmGoal, step};
use holm_api::{OperationState, Vm, VmStatus};
use holm_model::{State, VmId, VolumeId};
use holm_node_base::app::Shared;
use holm_node_cells::client::CellClient;

use crate::{Project, operations};

const CELL_TIMEOUT: Duration = Duration::from_secs(3);

/// Shows a VM as REST does, if the caller may see it. A cell reports its VMs in that form too.
pub type ShowVm = fn(&State, &Project, VmId) -> Option<Vm>;

/// The facts that decide about a goal when no work remains.
#[derive(Default)]
struct Facts {
    /// None if the VM does not exist.
    status: Option<VmStatus>,
    fault: Option<String>,
    system: System,
    wants_pause: bool,
    lacks_node: bool,
    failed_change: Option<String>,
    retry: Option<String>,
}

/// The top's record of a cell's VM can be older than the request, so this reads the VM from its cell.
pub async fn current(app: &Shared, state: &State, id: VmId, shown: Option<Vm>, goal: VmGoal) -> WaitStatus {
    let Some(shown) = shown else { return compare(id, None, goal) };
    let in_cell = state.cells.vms().get(&id).filter(|vm| vm.is_built() && goal != VmGoal::Gone);
    let Some(cell) = in_cell.and_then(|vm| vm.cell) else {
        let mut status = compare(id, Some(&shown), goal);
        if let Some(progress) = status.progress.as_mut().filter(|it| it.step == step::FILLING_COPY)
            && let Some(resync) = shown.replication.and_then(|it| it.operation)
            && let Some(copied) = operations::show(&app.raft, state, resync).await.and_then(|it| it.progress)
        {
            (progress.done_bytes, progress.total_bytes) = (copied.done_bytes, copied.total_bytes);
        }
        return status;
    };
    let (client, path) = (CellClient::new(app, cell), format!("/v1/vms/{id}"));
    match app.links.within(cell, CELL_TIMEOUT, client.find::<Vm>(&path)).await {
        Ok(Ok(Some(vm))) => compare(
            id,
            Some(&Vm { cell: shown.cell, name_with_cell: shown.name_with_cell, cell_up: Some(true), ..vm }),
            goal,
        ),
        _ if shown.cell_up == Some(false) => wait::vm_down(&shown),
        _ => WaitStatus::running("unknown", "the cell does not report the VM").advise(Some(look(id))),
    }
}

/// A batch ends when each of its VMs is built or has failed.
pub fn all_built(
    state: &State,
    project: &Project,
    show: ShowVm,
    created: &[VmId],
    refused: usize,
) -> WaitStatus {
    let each: Vec<_> = created
        .iter()
        .map(|id| compare(*id, show(state, project, *id).as_ref(), VmGoal::Protected))
        .collect();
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

/// The reason why the VM that uses a volume does not complete a change of it.
pub fn obstacle_of_user(
    state: &State,
    project: &Project,
    show: ShowVm,
    volume: VolumeId,
) -> Option<WaitStatus> {
    let id = state.users_of_volume(volume).next()?.id;
    let vm = show(state, project, id).filter(|vm| vm.pending.is_some() && vm.status != VmStatus::Deleting)?;
    Some(compare(id, Some(&vm), VmGoal::Reconfigured))
        .filter(|it| it.state == OperationState::Failed || it.step() == step::NEEDS_RESTART)
}

fn compare(id: VmId, vm: Option<&Vm>, goal: VmGoal) -> WaitStatus {
    let Some(vm) = vm else { return judge(id, &Facts::default(), goal) };
    wait::of_vm(vm, goal).unwrap_or_else(|| {
        let facts = Facts {
            status: Some(vm.status),
            fault: vm.fault.as_ref().map(|fault| fault.message.clone()),
            system: if vm.rescue.is_some() { System::Rescue } else { System::Own },
            wants_pause: vm.pause_requested,
            lacks_node: vm.node.is_none(),
            failed_change: match goal {
                VmGoal::Cd(drive) => vm.pending_cd(drive).and_then(|change| change.failure.clone()),
                _ => vm.pending.as_ref().and_then(|change| change.reason.clone()),
            },
            retry: wait::retry_notice(vm),
        };
        judge(id, &facts, goal)
    })
}

fn look(id: VmId) -> String {
    format!("For details, run `holm vm show {id}`")
}

fn judge(id: VmId, vm: &Facts, goal: VmGoal) -> WaitStatus {
    let failed = |cause: String| WaitStatus::failed("failed", format!("{cause}. {}", look(id)));
    let status = match (goal, vm.status) {
        (VmGoal::Gone, None) => return WaitStatus::succeeded("The VM is deleted"),
        (_, None | Some(VmStatus::Deleting)) => {
            return WaitStatus::failed("vm_deleted", "The VM was deleted");
        }
        (_, Some(status)) => status,
    };
    let fault = vm.fault.as_ref().map(|fault| format!(": {fault}")).unwrap_or_default();
    match (goal, status) {
        (VmGoal::Cd(_), _) if vm.failed_change.is_some() => {
            failed(format!("The change is recorded, but {}", vm.failed_change.as_deref().unwrap_or_default()))
        }
        (VmGoal::Reconfigured, _) if vm.failed_change.is_some() => {
            let reason = vm.failed_change.as_deref().unwrap_or_default();
            failed(format!("The VM could not be changed: {reason}. Its node keeps trying"))
        }
        // A VM that fits no node is in ERROR, and a change is the remedy.
        (VmGoal::Reconfigured | VmGoal::Cd(_), _) if vm.lacks_node => WaitStatus::recorded(),
        // The fault is not that of this request, which may be its remedy.
        (VmGoal::Reconfigured | VmGoal::Cd(_), VmStatus::Error) => {
            WaitStatus::succeeded(format!("The change applies from the next start. The VM is {status}"))
        }
        // A full disk also pauses a guest.
        (VmGoal::Paused, VmStatus::Paused) if vm.wants_pause => WaitStatus::succeeded("The VM is PAUSED"),
        (VmGoal::Booted(system), VmStatus::Active | VmStatus::Paused) if system != vm.system => {
            let message = match vm.system {
                System::Own => "The rescue has ended, and the VM runs its own system",
                System::Rescue => "A later request began another rescue",
            };
            WaitStatus::ended(OperationState::Cancelled, "superseded", message)
        }
        (VmGoal::Cd(drive), VmStatus::Active | VmStatus::Paused | VmStatus::Shutoff) => {
            WaitStatus::succeeded(format!("The change of CD drive {drive} is complete"))
        }
        (VmGoal::Running, VmStatus::Active)
        | (VmGoal::Booted(_), VmStatus::Active | VmStatus::Paused)
        | (VmGoal::Off, VmStatus::Shutoff)
        | (
            VmGoal::Settled | VmGoal::Reconfigured | VmGoal::Reported | VmGoal::Protected,
            VmStatus::Active | VmStatus::Paused | VmStatus::Shutoff,
        ) => WaitStatus::succeeded(format!("The VM is {status}")),
        _ => {
            let retry = vm.retry.as_ref().map(|notice| format!(". {notice}")).unwrap_or_default();
            failed(format!("The VM is {status}{fault}{retry}"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn completed_change_of_a_cd_names_the_drive() {
        let facts = Facts { status: Some(VmStatus::Active), ..Facts::default() };
        let result = judge(VmId::default(), &facts, VmGoal::Cd(2)).result.unwrap();
        assert!(result.message.contains("CD drive 2"), "{}", result.message);
    }

    #[test]
    fn failed_change_of_a_cd_is_no_success() {
        for (failure, expected) in [(None, "succeeded"), (Some("the disk is full".to_owned()), "failed")] {
            let facts = Facts { status: Some(VmStatus::Active), failed_change: failure, ..Facts::default() };
            assert_eq!(judge(VmId::default(), &facts, VmGoal::Cd(2)).state.as_str(), expected);
        }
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
        for (goal, status, expected) in [
            (VmGoal::Running, Some(VmStatus::Active), "succeeded"),
            (VmGoal::Running, Some(VmStatus::Shutoff), "failed"),
            (VmGoal::Settled, Some(VmStatus::Error), "failed"),
            (VmGoal::Reconfigured, Some(VmStatus::Error), "succeeded"),
            (VmGoal::Off, None, "failed"),
            (VmGoal::Paused, Some(VmStatus::Paused), "failed"),
            (VmGoal::Gone, None, "succeeded"),
        ] {
            let facts = Facts { status, ..Facts::default() };
            assert_eq!(judge(VmId::default(), &facts, goal).state.as_str(), expected, "{goal:?} {status:?}");
        }
    }
}
