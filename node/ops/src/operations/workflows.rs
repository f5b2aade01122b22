//! Workflows as operations, and the commands that cancel them.

use holm_api::operation::{OperationKind, WaitStatus};
use holm_api::{Code, Operation, OperationTarget};
use holm_model::access::AccessRole;
use holm_model::command::{
    AdoptionChange, CancelReboot, FleetChange, RolloutChange, SetNodeDrain, SiteChange, UpgradeStep,
    WorkflowChange,
};
use holm_model::project::DEFAULT;
use holm_model::workflow::{Ending, Task, Workflow};
use holm_model::{Command, State, VmId, lost_disks};
use holm_wording::Worded;

use super::rendered::Rendered;
use super::workflow_status::status;
use crate::cells::adoption::progress;
use crate::spares::verdict;
use crate::{Failure, Intent, Result, node_name, timestamp};

pub fn render(state: &State, workflow: &Workflow) -> Rendered {
    let (target, end) = (&workflow.target, workflow.end.as_ref());
    let WaitStatus { state: current, progress, next_step, result, .. } = match (&workflow.adoption, end) {
        (Some(adoption), Some((_, ending))) => verdict::result(state, adoption, ending),
        // The machine's report includes the next step.
        (_, Some((_, Ending::Failed(reason)))) if workflow.cell_adoption.is_some() => {
            WaitStatus::failed("failed", reason.worded())
        }
        (_, None) if let Some(adoption) = &workflow.cell_adoption => progress::status(state, adoption),
        _ => status(state, workflow.task, workflow.began, &workflow.vms, end.map(|(_, ending)| ending)),
    };
    let (kind, description) = described(state, workflow);
    let notes: Vec<String> = workflow.notes.iter().map(Worded::worded).collect();
    let operation = Operation {
        id: workflow.id.0,
        kind: kind.as_str().to_owned(),
        description,
        project: workflow.project.as_deref().unwrap_or(DEFAULT).to_owned(),
        target: OperationTarget {
            kind: target.kind.to_string().to_lowercase().replace(' ', "-"),
            id: target.id,
            name: target.name.clone(),
        },
        details: migrations(state, workflow).map(|ids| ("migrations".to_owned(), ids)).into_iter().collect(),
        actor: workflow.actor.clone(),
        node: match workflow.task {
            Task::Drain(node) | Task::Return(node) => Some(node_name(state, node)),
            _ => None,
        },
        cell: None,
        state: current,
        progress,
        next_step,
        continue_command: None,
        may_cancel: end.is_none() && cancellation(state, workflow).is_ok(),
        result,
        started_at: timestamp(workflow.started_at),
        finished_at: end.map(|(at, _)| timestamp(*at)),
        revision: workflow.revision.0,
        warnings: match workflow.task {
            Task::Rollout { .. } if !notes.is_empty() => {
                let work = if holm_model::rollout::is_for_hosts(&target.name) {
                    "finished"
                } else {
                    "applied the file"
                };
                vec![format!("these cells had not {work}: {}", notes.join(", "))]
            }
            Task::Evacuation(vm) => loss_warning(state, workflow, vm).into_iter().collect(),
            Task::CellAdoption => workflow.cell_adoption.iter().flat_map(|it| it.warnings.clone()).collect(),
            _ => notes,
        },
        next_actions: Vec::new(),
    };
    Rendered { began: workflow.began, is_cluster_wide: workflow.project.is_none(), operation }
}

/// The ids of the migrations of a rebalancing, separated by spaces.
fn migrations(state: &State, workflow: &Workflow) -> Option<String> {
    let Task::Rebalance { migrates: true, .. } = workflow.task else { return None };
    let ids: Vec<_> = state
        .operations
        .values()
        .filter(|it| it.migration().is_some() && (workflow.began..=workflow.revision).contains(&it.began))
        .filter(|it| workflow.vms.iter().any(|moved| it.vm() == Some(moved.vm)))
        .map(|it| it.id.0.to_string())
        .collect();
    (!ids.is_empty()).then(|| ids.join(" "))
}

/// The warning is not stored, because its advice would be harmful after the restore.
fn loss_warning(state: &State, evacuation: &Workflow, vm: VmId) -> Option<String> {
    state.vault.lost.get(&vm).filter(|loss| loss.at <= evacuation.started_at)?;
    Some(lost_disks::describe(state, state.vms.get(&vm)?)?.worded())
}

fn described(state: &State, workflow: &Workflow) -> (OperationKind, String) {
    let name = &workflow.target.name;
    match workflow.task {
        Task::Adoption(_) => (OperationKind::Adoption, format!("Adopt a spare as node {name}")),
        Task::CellAdoption => (
            OperationKind::Adoption,
            workflow.cell_adoption.as_deref().map(progress::description).unwrap_or_default(),
        ),
        Task::Drain(_) => (OperationKind::Drain, format!("Drain node {name}")),
        Task::Return(_) => (OperationKind::Return, format!("Return the VMs of node {name}")),
        Task::Evacuation(_) => (OperationKind::Evacuation, format!("Evacuate VM {name}")),
        Task::Rebalance { .. } => (OperationKind::Rebalance, "Rebalance the cluster".to_owned()),
        Task::RollingReboot(_) => (OperationKind::RollingReboot, "Reboot the nodes in turn".to_owned()),
        Task::Upgrade(_) => (OperationKind::Upgrade, "Upgrade the nodes in turn".to_owned()),
        Task::Shutdown => (OperationKind::Shutdown, "Stop all guests for a shutdown".to_owned()),
        Task::KeyRotation => (OperationKind::KeyRotation, "Replace the keys of the cluster".to_owned()),
        Task::Move { to, .. } => {
            let cell = state.cells.cells.get(&to).map_or_else(|| to.to_string(), |cell| cell.name.clone());
            (OperationKind::Move, format!("Move VM {name} to cell {cell}"))
        }
        Task::SiteApplication => (OperationKind::SiteApplication, format!("Apply site file {name}")),
        Task::Rollout { number, is_undo } => (
            OperationKind::Rollout,
            format!("{} rollout {number} of {name}", if is_undo { "Undo" } else { "Run" }),
        ),
    }
}

/// The command that cancels a running workflow. `intent` must have the workflow's project.
pub fn cancel(state: &State, intent: &Intent, workflow: &Workflow) -> Result<Command> {
    if workflow.project.is_none() {
        intent.require(AccessRole::Administrator)?;
    }
    cancellation(state, workflow).map_err(|hint| {
        Failure::new(
            Code::WrongState,
            format!("operation {} cannot be cancelled with this request", workflow.id),
        )
        .hint(hint)
    })
}

/// The command, or the user's alternative.
fn cancellation(state: &State, workflow: &Workflow) -> std::result::Result<Command, String> {
    match workflow.task {
        Task::Drain(node) => Ok(Command::SetNodeDrain(SetNodeDrain { node, drain: None, expected: None })),
        Task::Return(_) | Task::Rebalance { migrates: true, .. } => {
            Ok(Command::ChangeWorkflow(WorkflowChange::CancelMigrations(workflow.began)))
        }
        Task::Adoption(old) if state.access.authority.is_none() && state.nodes.contains_key(&old) => {
            Err("the spare needs no token to join an open cluster. To stop it, switch it off".into())
        }
        Task::Adoption(_) | Task::CellAdoption => {
            Ok(Command::ChangeAdoption(AdoptionChange::Cancel(workflow.began)))
        }
        Task::RollingReboot(run) => Ok(Command::CancelReboot(CancelReboot { run })),
        Task::Upgrade(id) => Ok(crate::upgrade::command(id, UpgradeStep::Cancel)),
        Task::SiteApplication => Ok(Command::ChangeFleet(Box::new(FleetChange::Site {
            name: workflow.target.name.clone(),
            change: SiteChange::Cancel,
        }))),
        Task::Shutdown => Err(
            "to start the VMs again, run `holm cluster shutdown --cancel`, which first checks the batteries"
                .into(),
        ),
        Task::Evacuation(vm) => {
            Err(format!("the VM has already left its node. Check it with `holm vm show {vm}`"))
        }
        Task::Rebalance { migrates: false, .. } => {
            Err("the VMs are already leaving their nodes. Wait until they have arrived".into())
        }
        Task::KeyRotation => {
            Err("start or remove each node that `holm access show` lists without a new key".into())
        }
        Task::Move { .. } => Err("wait until the move has ended, and then move the VM back".into()),
        Task::Rollout { number, .. } => {
            Ok(Command::ChangeFleet(Box::new(FleetChange::Rollout { number, change: RolloutChange::Cancel })))
        }
    }
}
