//! The two paths that `Holm-Wait` leads to: an operation, and the goal of any other request.

use axum::extract::State;
use axum::http::{HeaderMap, header::USER_AGENT};
use holm_api::operation::{OperationKind, WaitQuery, WaitStatus};
use holm_api::wait::{self, step};
use holm_api::{Consistency, Feature, Operation, OperationQuery, header};
use holm_macros::documented;
use holm_model::vm::WantPower;
use holm_node_base::app::Shared;
use holm_node_ops::{Project, Result, Snapshot, operations, waits};
use holm_node_server::{Answer, Named, ProjectHeader, Query, Route, route};

use crate::nodes::drain;
use crate::operations::refuse_cell;
use crate::vms::convert;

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
    headers: HeaderMap,
) -> Result<(LastStep, Answer<Operation>)> {
    refuse_cell(query.cell.as_deref())?;
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    // Before cluster version 8, only its node has the record of a download.
    let state = Box::new(app.image_downloads.added_to(snapshot.state()));
    let mut shown = operations::find(&state, &project, &prefix)?;
    operations::add_progress(&app.raft, &state, std::slice::from_mut(&mut shown)).await;
    add_step(&state, &project, &mut shown);
    // Up to 0.6.0, `holm` takes its exit code from its own wait for a VM that should run, which follows a success.
    if let Some([b'0'..=b'6', b'.', ..]) =
        headers.get(USER_AGENT).and_then(|it| it.as_bytes().strip_prefix(b"holm/0."))
        && let Some(result) = shown.result.as_mut().filter(|result| result.code == wait::NOT_STARTED)
        && state.vms.get(&holm_model::VmId(shown.target.id)).is_some_and(|vm| vm.power.want == WantPower::On)
    {
        (shown.state, result.code) = (holm_api::OperationState::Succeeded, "succeeded".to_owned());
    }
    let revision = shown.revision;
    Ok((last_step(&state), Answer::read(&snapshot, shown).etag(revision)))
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
) -> Result<(LastStep, Answer<WaitStatus>)> {
    refuse_cell(query.cell.as_deref())?;
    let snapshot = Snapshot::take(&app.raft, Consistency::Linearizable).await?;
    let status =
        waits::check(&app, snapshot.state(), &project, show_vm, &token, query.problem_timeout_s).await?;
    Ok((last_step(snapshot.state()), Answer::read(&snapshot, status)))
}

type LastStep = Option<[(&'static str, &'static str); 1]>;

fn last_step(state: &holm_model::State) -> LastStep {
    state.supports(Feature::LastSteps).then_some([(header::LAST_STEP, "included")])
}

/// Describes the progress by the operation's target, which shows whether it is blocked. That takes too long for lists.
fn add_step(state: &holm_model::State, project: &Project, operation: &mut Operation) {
    let Some(shown) = &mut operation.progress else { return };
    let described = match operation.kind.as_str() {
        kind if kind == OperationKind::Drain.as_str() => drain::status(state, &operation.target.name),
        kind if kind == OperationKind::Move.as_str() => {
            show_vm(state, project, holm_model::VmId(operation.target.id)).as_ref().and_then(wait::of_move)
        }
        _ => None,
    };
    let Some(WaitStatus { progress: Some(described), next_step, .. }) = described else { return };
    shown.message = described.message;
    if [step::NODE_DOWN, step::BLOCKED].contains(&described.step.as_str()) {
        (shown.step, operation.next_step) = (described.step, next_step.or(operation.next_step.take()));
    }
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
