//! Refuses to copy a cell's VM through the top. The copy would be a record of that cell alone, which the top's checks of names
//! and quotas do not cover.

use axum::extract::{FromRequest, Request};
use axum::response::Response;
use holm_api::{CloneVm, Code, CreateVmImage};
use holm_model::State;
use holm_model::cell_vm::CellVm;
use holm_node_base::app::Shared;
use holm_node_ops::vms::project_option;
use holm_node_ops::{Failure, Result, checked_name};
use holm_node_server::Change;

pub async fn refuse_clone(app: &Shared, state: &State, vm: &CellVm, request: Request) -> Result<Response> {
    let CloneVm { name, snapshot, stopped, run_user_data } = Change::from_request(request, app).await?.body;
    checked_name(&name)?;
    let flags = [(stopped, " --stopped"), (run_user_data, " --run-user-data")];
    let flags: String = flags.iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| *flag).collect();
    Err(refusal(state, vm, &format!("holm vm clone {} {name}{}{flags}", vm.name(), option(snapshot))))
}

pub async fn refuse_image(app: &Shared, state: &State, vm: &CellVm, request: Request) -> Result<Response> {
    let CreateVmImage { name, snapshot } = Change::from_request(request, app).await?.body;
    checked_name(&name)?;
    Err(refusal(state, vm, &format!("holm image create {name} --vm {}{}", vm.name(), option(snapshot))))
}

fn option(snapshot: Option<String>) -> String {
    snapshot.map(|name| format!(" --snapshot {name}")).unwrap_or_default()
}

fn refusal(state: &State, vm: &CellVm, command: &str) -> Failure {
    let cell = vm.cell.and_then(|cell| state.cells.cells.get(&cell)).map_or("", |cell| cell.name.as_str());
    let detail = format!("VM `{}` is in cell `{cell}`, and cannot be copied through the top", vm.name());
    Failure::new(Code::WrongState, detail).hint(format!(
        "on a node of cell `{cell}`, run `{command}{}`. You can add --in-cell {cell} instead",
        project_option(vm.project())
    ))
}
