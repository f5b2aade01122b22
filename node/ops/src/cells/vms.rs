//! Operations on the top's records of VMs that are in a cell or wait for one. The cell itself performs all other
//! actions on its VMs.

use holm_api::Code;
use holm_model::access::AccessRole;
use holm_model::cell_vm::CellVm;
use holm_model::cells::FoundInCells;
use holm_model::command::{DeleteCellVm, MoveCellVm, RetryCellVm};
use holm_model::names::{split_cell, with_cell};
use holm_model::reply::Kind;
use holm_model::{Command, State as Model, VmId};
use holm_node_base::app::App;

use crate::{Accepted, Basis, Failure, Intent, Project, READ_TIMEOUT, Result, perform};

/// Most VMs in the refusal of an ambiguous name.
const CHOICES_MAX: usize = 10;

/// Finds the VM of a cell that a request names. Returns none if the VM is in this cluster or does not exist.
/// A caller that is limited to cells gets `not_found` instead, so that no handler for this cluster's own VMs runs.
pub async fn find(app: &App, project: &Project, name: &str) -> Result<Option<(Model, CellVm)>> {
    let here = app.raft.state();
    if let Some(found) = look_up(&here.state, project, name)? {
        return Ok(found.map(|vm| (here.state.clone(), vm)));
    }
    // It may have been created a moment ago, through another node.
    let published = app.raft.read(READ_TIMEOUT).await?;
    match look_up(&published.state, project, name)?.flatten() {
        None if project.has_cell_limit() => Err(Failure::not_found(Kind::Vm, name)),
        found => Ok(found.map(|vm| (published.state.clone(), vm))),
    }
}

/// None if there is no VM of this name; `Some(None)` for a VM of this cluster itself.
pub fn look_up(state: &Model, project: &Project, name: &str) -> Result<Option<Option<CellVm>>> {
    let known = project.name();
    if !project.has_cell_limit() && state.find_vm(known, name).is_some() {
        return Ok(Some(None));
    }
    match state.cells.find_vm(known, name) {
        FoundInCells::Nothing => Ok(None),
        FoundInCells::One(vm) => Ok(project.sees_cell_vm(state, vm).then(|| Some(vm.clone()))),
        FoundInCells::Several(mut vms) => {
            vms.retain(|vm| project.sees_cell_vm(state, vm));
            match vms[..] {
                [] => Ok(None),
                [vm] => Ok(Some(Some(vm.clone()))),
                _ => Err(ambiguous(state, name, &vms)),
            }
        }
    }
}

fn ambiguous(state: &Model, name: &str, vms: &[&CellVm]) -> Failure {
    let choice = |vm: &&CellVm| match state.cells.site_name(vm) {
        Some(cell) if split_cell(name).1.is_none() => with_cell(name, Some(cell)),
        _ => vm.id.to_string(),
    };
    let mut choices: Vec<String> = vms.iter().map(choice).collect();
    choices.sort();
    let more = if choices.len() > CHOICES_MAX { ". `holm vm list` shows the others" } else { "" };
    choices.truncate(CHOICES_MAX);
    Failure::new(Code::WrongState, format!("`{name}` is the name of {} VMs", vms.len()))
        .hint(format!("use one of these: {}{more}", choices.join(", ")))
}

/// Looks for a cell again, for a VM that no cell has accepted.
pub async fn retry(app: &App, intent: &Intent, vm: &CellVm) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    perform(&app.raft, intent, Basis::Local, |_| Ok(Command::RetryCellVm(RetryCellVm { vm: vm.id }))).await
}

/// Records that a VM is to be deleted, without waiting for its cell.
pub async fn delete(app: &App, intent: &Intent, vm: &CellVm) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    let (vm, expected) = (vm.id, intent.expected);
    perform(&app.raft, intent, Basis::Local, |_| Ok(Command::DeleteCellVm(DeleteCellVm { vm, expected })))
        .await
}

/// Begins to move a VM with its disk to another cell.
pub async fn move_to(app: &App, intent: &Intent, name: &str, cell: &str) -> Result<(Accepted, VmId)> {
    intent.require(AccessRole::Operator)?;
    let Some((_, vm)) = find(app, &intent.project, name).await? else {
        let published = app.raft.read(READ_TIMEOUT).await?;
        let vm = intent.project.find_vm(&published.state, name)?;
        let detail = format!("VM `{}` is on a node of this cluster, not in a cell", vm.name);
        return Err(Failure::new(Code::WrongState, detail)
            .hint("to move it to another cluster, use `holm vm backup` and `holm vm restore`"));
    };
    let accepted = perform(&app.raft, intent, Basis::Fresh, |state| {
        let to = intent
            .project
            .find_cell(state, cell)
            .ok_or_else(|| Failure::unknown_reference("cell", Kind::Cell, cell))?;
        Ok(Command::MoveCellVm(MoveCellVm { vm: vm.id, to: to.id, expected: intent.expected }))
    })
    .await?;
    Ok((accepted, vm.id))
}
