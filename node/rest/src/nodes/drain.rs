//! `/v1/nodes/{node}/drain` and `/maintenance`. The progress of a drain is computed by the code of the drain
//! controller, so it shows what will really happen.

use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use holm_api::{
    BeginMaintenance, Code, Consistency, DrainAction, DrainNode, DrainProgress, DrainQuery, Node, Operation,
    ReadQuery,
};
use holm_macros::documented;
use holm_model::reply::Kind;
use holm_model::workflow::Task;
use holm_model::{State as Model, VmId, node, switch_off};
use holm_node_base::app::Shared;
use holm_node_ops::nodes::find;
use holm_node_ops::vms::migrate::space::fits;
use holm_node_ops::{self as ops, Failure, Result, Snapshot, run_blocking};
use holm_node_server::{Answer, Change, MatchHeader, Named, NoBody, Query, Route, WriteHeaders, route};

use super::{convert, maintenance, migrating_drain};
use crate::operations::begun_with;
use crate::record::{Record, changed};

pub fn routes() -> Vec<Route> {
    vec![
        route!(drain, Administrator, Cluster, AllCells, Relayed => "Drain {node}", Drain),
        route!(show_drain, Reader, Cluster, AllCells, Relayed),
        route!(cancel_drain, Administrator, Cluster, AllCells, Relayed => "Cancel the drain of {node}", AtOnce),
        route!(begin_maintenance, Administrator, Cluster, AllCells, Relayed => "Begin maintenance of {node}", Drain),
        route!(end_maintenance, Administrator, Cluster, AllCells, Relayed => "End maintenance of {node}", AtOnce),
        route!(return_vms, Administrator, Cluster, AllCells, Relayed => "Return the VMs of {node}", ByHandler),
    ]
}

/// Drain a node.
///
/// The node is cordoned, its running failover VMs migrate with their disks, and its pinned VMs are stopped or kept. With
/// `migrate`, all its VMs migrate. The operation fails if the node must stay on afterwards, and the drain then stays in effect.
/// If the node is already being drained, the given fields change,
/// and migrations that failed or were cancelled are tried again. With `dry_run`, the response describes the result and the
/// node is not changed.
#[documented(post, path = "/v1/nodes/{node}/drain", tag = "nodes",
    params(("node" = String, Path, description = "Name or id"), DrainQuery, WriteHeaders, MatchHeader),
    request_body = Option<DrainNode>,
    responses((status = 202, body = DrainProgress), (status = 200, body = DrainProgress)))]
async fn drain(
    State(app): State<Shared>,
    name: Named,
    Query(query): Query<DrainQuery>,
    change: Change<DrainNode>,
) -> Result<Response> {
    let Change { body, intent } = change;
    if query.dry_run {
        holm_node_base::audit::notes::dry_run();
        let (snapshot, after) = ops::nodes::drain::simulate(&app, &intent, &name, &body).await?;
        let forecast = Box::pin(forecast(&app, after, name.0)).await?;
        return Ok(Answer::read(&snapshot, forecast).into_response());
    }
    let accepted = ops::nodes::drain::begin(&app, &intent, &name, &body).await?;
    let published = Arc::clone(&accepted.published);
    let (id, gone) = (Node::changed(&accepted.done.outcome), Failure::gone(Kind::Node, &accepted));
    let left = run_blocking(move || {
        let node = id.and_then(|id| published.state.nodes.get(&id)).ok_or(gone)?;
        progress(&published.state, node, true)
    });
    let answer = Answer::accepted(StatusCode::ACCEPTED, &accepted, left.await??);
    Ok(answer.into_response())
}

/// Show the VMs that remain on a node during a drain, and the next step for each.
#[documented(get, path = "/v1/nodes/{node}/drain", tag = "nodes",
    params(("node" = String, Path, description = "Name or id"), ReadQuery),
    responses((status = 200, body = DrainProgress)))]
async fn show_drain(
    State(app): State<Shared>,
    Named(name): Named,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<DrainProgress>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let published = snapshot.published();
    let is_current = matches!(query.consistency, Consistency::Linearizable);
    let progress =
        run_blocking(move || progress(&published.state, find(&published.state, &name)?, is_current))
            .await??;
    Ok(Answer::read(&snapshot, progress))
}

/// Cancel a drain.
///
/// VMs that have moved do not return, and stopped VMs stay off. Migrations that have not been handed over are
/// cancelled. The node stays cordoned until you uncordon it.
#[documented(delete, path = "/v1/nodes/{node}/drain", tag = "nodes",
    params(("node" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 200, body = Node)))]
async fn cancel_drain(
    State(app): State<Shared>,
    name: Named,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<Node>> {
    let accepted = ops::nodes::drain::cancel(&app, &intent, &name).await?;
    changed(&app, &intent, StatusCode::OK, &accepted)
}

/// Begin maintenance of a node.
///
/// The node is cordoned and drained. It is not fenced until the maintenance ends, even while it is off or
/// rebooting. The node's `switch_off` reports whether you can switch it off. With `dry_run`, the response describes the
/// drain and the node is not changed.
#[documented(put, path = "/v1/nodes/{node}/maintenance", tag = "nodes",
    params(("node" = String, Path, description = "Name or id"), DrainQuery, WriteHeaders, MatchHeader),
    request_body = Option<BeginMaintenance>,
    responses((status = 202, body = Node), (status = 200, body = DrainProgress)))]
async fn begin_maintenance(
    State(app): State<Shared>,
    name: Named,
    Query(query): Query<DrainQuery>,
    body: Change<BeginMaintenance>,
) -> Result<Response> {
    let Change { body, intent } = body;
    if query.dry_run {
        holm_node_base::audit::notes::dry_run();
        let (snapshot, after) = ops::nodes::drain::simulate(&app, &intent, &name, &body.drain()).await?;
        let forecast = Box::pin(forecast(&app, after, name.0)).await?;
        return Ok(Answer::read(&snapshot, DrainProgress { maintenance: true, ..forecast }).into_response());
    }
    let accepted = ops::nodes::drain::begin_maintenance(&app, &intent, &name, &body).await?;
    let answer: Answer<Node> = changed(&app, &intent, StatusCode::ACCEPTED, &accepted)?;
    Ok(answer.into_response())
}

/// End maintenance of a node.
///
/// The node accepts VMs again, and the VMs that its drain stopped are started. To return the VMs that have left,
/// use `POST /v1/nodes/{node}/return-vms`.
#[documented(delete, path = "/v1/nodes/{node}/maintenance", tag = "nodes",
    params(("node" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 200, body = Node)))]
async fn end_maintenance(
    State(app): State<Shared>,
    name: Named,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<Node>> {
    let accepted = ops::nodes::drain::end_maintenance(&app, &intent, &name).await?;
    changed(&app, &intent, StatusCode::OK, &accepted)
}

/// End any maintenance of a node, and migrate its `displaced_vms` back.
///
/// Each VM gets one attempt. A VM with two copies first waits until they are equal.
#[documented(post, path = "/v1/nodes/{node}/return-vms", tag = "nodes",
    params(("node" = String, Path, description = "Name or id"), WriteHeaders),
    responses((status = 202, body = Operation)))]
async fn return_vms(
    State(app): State<Shared>,
    name: Named,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<Operation>> {
    let accepted = ops::nodes::drain::return_vms(&app, &intent, &name).await?;
    let task = Node::changed(&accepted.done.outcome).map(Task::Return);
    let workflow = accepted.published.state.workflows.of_entry(accepted.done.revision, task);
    let id = workflow.ok_or_else(|| Failure::gone(Kind::Operation, &accepted))?.id;
    begun_with(&app, &accepted, id, Vec::new()).await
}

/// The result of a dry run. `after` is the state in which the drain has just begun.
async fn forecast(app: &Shared, after: Model, name: String) -> Result<DrainProgress> {
    let (planned, planned_name) = (after.clone(), name.clone());
    let mut plan = run_blocking(move || progress(&planned, find(&planned, &planned_name)?, true)).await??;
    let (after, node) = (&after, find(&after, &name)?);
    let moving = plan.left.iter().filter(|vm| vm.next == DrainAction::Moves);
    let moves: Vec<_> =
        moving.filter_map(|vm| Some((VmId(vm.id), after.find_node(vm.to.as_ref()?)?.id))).collect();
    migrating_drain::add_fits(after, &mut plan, fits(app, after, node.id, &moves).await);
    let leaving = plan.left.iter().filter(|vm| !matches!(vm.next, DrainAction::Stuck | DrainAction::Kept));
    let advice = switch_off::forecast(after, node, &leaving.map(|vm| VmId(vm.id)).collect());
    Ok(DrainProgress { since: None, dry_run: true, switch_off: Some(maintenance::shown(&advice)), ..plan })
}

fn progress(state: &Model, node: &node::Node, is_current: bool) -> Result<DrainProgress> {
    let (request, drain) = node.drain.zip(convert::node_drain(state, node)).ok_or_else(|| {
        Failure::new(Code::NotFound, format!("node `{}` is not being drained", node.name))
            .hint("to begin a drain, run `holm node drain NODE`")
    })?;
    let (migration, left) = migrating_drain::progress(state, node, request);
    Ok(DrainProgress {
        node: node.name.clone(),
        node_id: node.id.0,
        node_up: node.up,
        since: Some(drain.since),
        maintenance: node.maintenance.is_some(),
        stop_timeout_s: drain.stop_timeout_s,
        pinned: drain.pinned,
        done: drain.done,
        left,
        migration,
        switch_off: maintenance::advice(state, node, is_current),
        dry_run: false,
        revision: state.revision.0,
    })
}

/// The work that remains in the drain of the node with this name.
pub fn status(state: &Model, name: &str) -> Option<holm_api::operation::WaitStatus> {
    let node = state.nodes.values().find(|node| node.name == name)?;
    holm_api::wait::of_drain(&progress(state, node, false).ok()?)
}
