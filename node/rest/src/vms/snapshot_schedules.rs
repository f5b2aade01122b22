//! `/v1/snapshot-schedules` and `/v1/vms/{vm}/snapshot-schedule`.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{Code, Deleted, List, ProjectListQuery, SetSnapshotSchedule, SnapshotSchedule};
use holm_macros::documented;
use holm_model::VmId;
use holm_model::reply::{Kind, Outcome};
use holm_model::vm::Vm;
use holm_node_base::app::Shared;
use holm_node_ops::snapshots::{self, shown_schedule};
use holm_node_ops::{Accepted, Failure, Result};
use holm_node_server::{
    Answer, Change, Keys, MatchHeader, Named, NoBody, ProjectHeader, Route, WriteHeaders, route,
};

use crate::record::{Items, ListRequest, Listed, View};

pub fn routes() -> Vec<Route> {
    vec![
        route!(list_schedules, Reader, Project, AllCells, Relayed),
        route!(set_schedule, Operator, Project, OwnCells, Relayed => "Set the snapshot schedule of {VM}", AtOnce),
        route!(remove_schedule, Operator, Project, OwnCells, Relayed => "Remove the snapshot schedule of {VM}", Recorded),
    ]
}

/// List the snapshot schedules of all VMs.
///
/// At a top, the list does not include the VMs of cells.
#[documented(get, path = "/v1/snapshot-schedules", tag = "snapshots", params(ProjectListQuery, ProjectHeader),
    responses((status = 200, body = List<SnapshotSchedule>)))]
async fn list_schedules(request: ListRequest<SnapshotSchedule>) -> Result<Answer<List<SnapshotSchedule>>> {
    request.answer().await
}

/// Set the snapshot schedule of a VM.
///
/// The first snapshot is taken after one interval. `If-Match` refers to the VM's revision.
#[documented(put, path = "/v1/vms/{vm}/snapshot-schedule", tag = "snapshots",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = SetSnapshotSchedule,
    responses((status = 200, body = SnapshotSchedule)))]
async fn set_schedule(
    State(app): State<Shared>,
    Named(name): Named,
    Change { body, intent }: Change<SetSnapshotSchedule>,
) -> Result<Answer<SnapshotSchedule>> {
    let accepted = snapshots::set_schedule(&app, &intent, &name, Some(body)).await?;
    let schedule = shown_schedule(&accepted.published.state, changed_vm(&accepted)?);
    let removed =
        || Failure::new(Code::NotFound, "the request succeeded, but the schedule has been removed since");
    Ok(Answer::accepted(StatusCode::OK, &accepted, schedule.ok_or_else(removed)?))
}

/// Remove the snapshot schedule of a VM, and keep its snapshots.
#[documented(delete, path = "/v1/vms/{vm}/snapshot-schedule", tag = "snapshots",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn remove_schedule(
    State(app): State<Shared>,
    Named(name): Named,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<Deleted>> {
    let accepted = snapshots::set_schedule(&app, &intent, &name, None).await?;
    let vm = changed_vm(&accepted)?;
    Ok(Answer::deleted(&accepted, vm.id.to_string(), Some(vm.name.clone())))
}

fn changed_vm(accepted: &Accepted) -> Result<&Vm> {
    let Outcome::Vm(id) = accepted.done.outcome else { return Err(Failure::unexpected(accepted)) };
    accepted.published.state.vms.get(&id).ok_or_else(|| Failure::gone(Kind::Vm, accepted))
}

impl Listed for SnapshotSchedule {
    type Key = VmId;
    type Query = ProjectListQuery;

    fn list<'a>(
        view: &'a View<'a>,
        query: &'a ProjectListQuery,
        keys: Keys<VmId>,
    ) -> Result<impl Items<'a, Self>> {
        let project = view.project.known(view.state)?;
        let vms =
            view.state.vms.range(keys).filter(move |(_, vm)| query.all_projects || vm.project == project);
        Ok(vms.filter_map(|(id, vm)| Some((*id, shown_schedule(view.state, vm)?))))
    }
}
