//! The two paths that `Holm-Wait` leads to: an operation, and the goal of any other request.

use axum::extract::State;
use holm_api::operation::{WaitQuery, WaitStatus};
use holm_api::{Consistency, Operation, OperationQuery};
use holm_macros::documented;

use crate::app::Shared;
use crate::http::nodes::drain;
use crate::http::operations::refuse_cell;
use crate::http::server::{Answer, Named, ProjectHeader, Query, Route, route};
use crate::http::vms::convert;
use crate::ops::{Project, Result, Snapshot, operations, waits};

pub fn routes() -> Vec<Route> {
    vec![route!(show, Reader, Project, OwnCells, Relayed), route!(wait, Reader, Project, OwnCells, Relayed)]
}

/// Show an operation with its progress or its result.
#[documented(get, path = "/v1/operations/{operation}", tag = "operations",
    params(("operation" = String, Path, description = "Id, or a unique prefix of it"), OperationQuery, ProjectHeader),
    responses((status = 200, body = Operation)))]
async fn show(
    State(app): State<Shared>,
    project: Project,
    Named(prefix): Named,
    Query(query): Query<OperationQuery>,
) -> Result<Answer<Operation>> {
    refuse_cell(query.cell.as_deref())?;
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    // Before cluster version 8, only its node has the record of a download.
    let state = Box::new(app.image_downloads.added_to(snapshot.state()));
    let mut shown = operations::find(&state, &project, &prefix)?;
    operations::add_progress(&app.raft, &state, std::slice::from_mut(&mut shown)).await;
    drain::add_step(&state, &mut shown);
    let revision = shown.revision;
    Ok(Answer::read(&snapshot, shown).etag(revision))
}

/// Show whether a request without an operation has reached its goal.
///
/// Take the path from the header `Holm-Wait`. The result describes the current state, so a later request can change it.
#[documented(get, path = "/v1/waits/{wait}", tag = "operations",
    params(("wait" = String, Path, description = "An opaque token"), WaitQuery, ProjectHeader),
    responses((status = 200, body = WaitStatus)))]
async fn wait(
    State(app): State<Shared>,
    project: Project,
    Named(token): Named,
    Query(query): Query<WaitQuery>,
) -> Result<Answer<WaitStatus>> {
    refuse_cell(query.cell.as_deref())?;
    let snapshot = Snapshot::take(&app.raft, Consistency::Linearizable).await?;
    let status =
        waits::check(&app, snapshot.state(), &project, show_vm, &token, query.problem_timeout_s).await?;
    Ok(Answer::read(&snapshot, status))
}

fn show_vm(state: &holm_model::State, project: &Project, id: holm_model::VmId) -> Option<holm_api::Vm> {
    match project.visible(state.vms.get(&id), |vm| &vm.project).filter(|_| !project.has_cell_limit()) {
        Some(vm) => Some(convert::vm(state, project, vm)),
        None => state
            .cells
            .vms()
            .get(&id)
            .filter(|vm| project.sees_cell_vm(state, vm))
            .map(|vm| convert::cell_vm(state, vm)),
    }
}
