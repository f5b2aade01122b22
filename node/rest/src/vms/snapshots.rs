//! `/v1/snapshots` and `/v1/vms/{vm}/snapshots`.

use axum::extract::{FromRequest, Request, State};
use axum::response::{IntoResponse, Response};
use holm_api::{
    Consistency, CreateSnapshot, CreateSnapshotQuery, Deleted, List, ListQuery, Operation, ProjectListQuery,
    ReadQuery, RestoreSnapshot, Snapshot, SnapshotCost,
};
use holm_macros::documented;
use holm_model::SnapshotId;
use holm_model::reply::Outcome;
use holm_node_base::app::Shared;
use holm_node_ops::snapshots::{self, shown};
use holm_node_ops::vms::location::{Place, place};
use holm_node_ops::{self as ops, Failure, Project, Result};
use holm_node_server::page::Page;
use holm_node_server::proxy::forward;
use holm_node_server::{
    Answer, Change, Keys, MatchHeader, Named, NamedPair, NoBody, ProjectHeader, Query, Route, WriteHeaders,
    route,
};

use crate::operations::begun;
use crate::record::{Items, ListRequest, Listed, View};

pub fn routes() -> Vec<Route> {
    vec![
        route!(create, Support, Project, OwnCells, Relayed => "Take {snapshot} of {VM}", ByHandler),
        route!(list_all, Reader, Project, AllCells, Relayed),
        route!(list, Reader, Project, OwnCells, Relayed),
        route!(show, Reader, Project, OwnCells, Relayed),
        route!(restore, Operator, Project, OwnCells, Relayed => "Return {VM} to {snapshot}", ByHandler),
        route!(delete, Operator, Project, OwnCells, Relayed => "Delete {snapshot} of {VM}", Removed),
    ]
}

/// Take a snapshot of all local disks of a VM.
///
/// The response is the operation that does the work. Its `details` name the snapshot. A dry run responds with the cost instead,
/// or with the refusal that the request would get.
#[documented(post, path = "/v1/vms/{vm}/snapshots", tag = "snapshots",
    params(("vm" = String, Path, description = "Name or id"), CreateSnapshotQuery, WriteHeaders),
    request_body = Option<CreateSnapshot>,
    responses((status = 202, body = Operation), (status = 200, body = SnapshotCost, description = "A dry run")))]
async fn create(
    State(app): State<Shared>,
    project: Project,
    Named(name): Named,
    Query(query): Query<CreateSnapshotQuery>,
    request: Request,
) -> Result<Response> {
    let vm = match place(&app, &project, &name).await? {
        Place::Here(vm) => vm,
        Place::There(node) => return forward(&app, &node, request).await,
    };
    let Change { body, intent } = Change::<CreateSnapshot>::from_request(request, &app).await?;
    if query.dry_run {
        holm_node_base::audit::notes::dry_run();
        holm_node_base::audit::notes::name(holm_model::reply::Kind::Vm, &name);
        let read = ops::Snapshot::take(&app.raft, Consistency::Linearizable).await?;
        let cost = snapshots::dry_run(&app, &intent, read.state(), vm, &body).await?;
        return Ok(Answer::read(&read, cost).into_response());
    }
    Ok(begun(&app, &snapshots::create(&app, &intent, vm, &body).await?).await?.into_response())
}

/// List the snapshots of all VMs, oldest first.
///
/// At a top, the list does not include the VMs of cells.
#[documented(get, path = "/v1/snapshots", tag = "snapshots", params(ProjectListQuery, ProjectHeader),
    responses((status = 200, body = List<Snapshot>)))]
async fn list_all(request: ListRequest<Snapshot>) -> Result<Answer<List<Snapshot>>> {
    request.answer().await
}

/// List the snapshots of a VM, oldest first.
#[documented(get, path = "/v1/vms/{vm}/snapshots", tag = "snapshots",
    params(("vm" = String, Path, description = "Name or id"), ListQuery, ProjectHeader),
    responses((status = 200, body = List<Snapshot>)))]
async fn list(
    State(app): State<Shared>,
    project: Project,
    Named(name): Named,
    Query(query): Query<ListQuery>,
) -> Result<Answer<List<Snapshot>>> {
    let page = Page::<SnapshotId>::new(query.limit, query.marker.as_deref())?;
    let read = ops::Snapshot::take(&app.raft, query.consistency).await?;
    let state = read.state();
    let vm = project.find_vm(state, &name)?.id;
    let rest = state.snapshots.range(page.keys()).filter(|(_, snapshot)| snapshot.vm == vm);
    Ok(Answer::read(
        &read,
        page.cut(state.revision, rest.map(|(id, snapshot)| (*id, shown(state, snapshot)))),
    ))
}

/// Show a snapshot.
#[documented(get, path = "/v1/vms/{vm}/snapshots/{snapshot}", tag = "snapshots",
    params(("vm" = String, Path, description = "Name or id"), ("snapshot" = String, Path, description = "Name or id"),
        ReadQuery, ProjectHeader),
    responses((status = 200, body = Snapshot)))]
async fn show(
    State(app): State<Shared>,
    project: Project,
    NamedPair(vm, name): NamedPair,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<Snapshot>> {
    let read = ops::Snapshot::take(&app.raft, query.consistency).await?;
    let snapshot = snapshots::find(read.state(), &project, &vm, &name)?;
    Ok(Answer::read(&read, shown(read.state(), snapshot)).etag(snapshot.revision.0))
}

/// Return the disks of a VM to a snapshot.
///
/// A running VM is shut down first, and is started again when the operation ends. The operation's `details` list the volumes that
/// are not restored, separated by commas: `skipped_volumes`, `newer_volumes`, `shared_volumes` and `excluded_volumes`.
#[documented(post, path = "/v1/vms/{vm}/snapshots/{snapshot}/restore", tag = "snapshots",
    params(("vm" = String, Path, description = "Name or id"), ("snapshot" = String, Path, description = "Name or id"),
        WriteHeaders, MatchHeader),
    request_body = Option<RestoreSnapshot>,
    responses((status = 202, body = Operation)))]
async fn restore(
    State(app): State<Shared>,
    NamedPair(vm, name): NamedPair,
    Change { body, intent }: Change<RestoreSnapshot>,
) -> Result<Answer<Operation>> {
    begun(&app, &snapshots::restore(&app, &intent, &vm, &name, body).await?).await
}

/// Delete a snapshot.
///
/// Its record and its charge remain until the node has removed the files. The request is refused while an operation is taking or
/// reading the snapshot.
#[documented(delete, path = "/v1/vms/{vm}/snapshots/{snapshot}", tag = "snapshots",
    params(("vm" = String, Path, description = "Name or id"), ("snapshot" = String, Path, description = "Name or id"),
        WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete(
    State(app): State<Shared>,
    NamedPair(vm, name): NamedPair,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<Deleted>> {
    let before = app.raft.state();
    let accepted = snapshots::delete(&app, &intent, &vm, &name).await?;
    let Outcome::Snapshot(id) = accepted.done.outcome else { return Err(Failure::unexpected(&accepted)) };
    let state = &accepted.published.state;
    let known = state.snapshots.get(&id).or_else(|| before.state.snapshots.get(&id));
    let mut answer = Answer::deleted(&accepted, id.to_string(), known.map(|snapshot| snapshot.name.clone()));
    let down =
        state.snapshots.get(&id).and_then(|snapshot| state.nodes.get(&snapshot.node)).filter(|node| !node.up);
    answer.body.warnings.extend(
        down.map(|node| format!("node {} is down. It removes the snapshot when it returns", node.name)),
    );
    Ok(answer)
}

impl Listed for Snapshot {
    type Key = SnapshotId;
    type Query = ProjectListQuery;

    fn list<'a>(
        view: &'a View<'a>,
        query: &'a ProjectListQuery,
        keys: Keys<SnapshotId>,
    ) -> Result<impl Items<'a, Self>> {
        let project = view.project.known(view.state)?;
        let snapshots = view
            .state
            .snapshots
            .range(keys)
            .filter(move |(_, snapshot)| query.all_projects || snapshot.project == project);
        Ok(snapshots.map(|(id, snapshot)| (*id, shown(view.state, snapshot))))
    }
}
