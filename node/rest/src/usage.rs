//! The current and past resource use of VMs and nodes, and the routes by which nodes request it from each other.

use axum::Json;
use axum::extract::State;
use axum::http::Uri;
use futures::future::join_all;
use holm_api::{
    List, ListQuery, Node, NodeUsage, ReadQuery, Usage, UsageHistory, UsageHistoryQuery, UsageState, Vm,
    VmListQuery, VmUsage,
};
use holm_macros::documented;
use holm_model::{NodeId, VmId};
use holm_node_base::app::Shared;
use holm_node_ops::usage::current::{self, Report};
use holm_node_ops::usage::history::{self, Period};
use holm_node_ops::{self as ops, Project, Result, Snapshot, check_is_own};
use holm_node_server::{Answer, Named, ProjectHeader, Query, Route, route};
use serde::Deserialize;
use uuid::Uuid;

use crate::record::ListRequest;
use crate::vms::records;

pub fn routes() -> Vec<Route> {
    vec![
        route!(list_vm_usage, Reader, Project, OwnCells, Relayed),
        route!(show_vm_usage, Reader, Project, OwnCells, Relayed),
        route!(show_vm_usage_history, Reader, Project, OwnCells, Relayed),
        route!(list_node_usage, Reader, Cluster, AllCells, Relayed),
        route!(show_node_usage, Reader, Cluster, AllCells, Relayed),
        route!(show_node_usage_history, Reader, Cluster, AllCells, Relayed),
        route!(GET, "/v1/from-nodes/{node}/usage", own_usage, Reader, Cluster, AllCells, Internal),
        route!(GET, "/v1/from-nodes/{node}/usage/history", own_history, Reader, Cluster, AllCells, Internal),
    ]
}

/// List the current usage of VMs, oldest VM first.
///
/// The request succeeds even if nodes do not respond. The `state` of each usage shows whether it has figures.
#[documented(get, path = "/v1/usage/vms", tag = "usage", params(VmListQuery, ProjectHeader),
    responses((status = 200, body = List<VmUsage>)))]
async fn list_vm_usage(
    State(app): State<Shared>,
    project: Project,
    uri: Uri,
) -> Result<Answer<List<VmUsage>>> {
    let listed = records::list(State(app.clone()), project, uri).await?;
    let ids: Vec<VmId> = listed.body.items.iter().map(|vm| VmId(vm.id)).collect();
    let usages = current::of_vms(&app, &app.raft.state().state, &ids).await;
    let item = |(vm, usage): (Vm, Usage)| VmUsage {
        id: vm.id,
        name: vm.name,
        project: vm.project,
        node: vm.node,
        usage,
    };
    Ok(listed.map(|List { items, next, revision }| List {
        items: items.into_iter().zip(usages).map(item).collect(),
        next,
        revision,
    }))
}

/// Show the current usage of a VM.
#[documented(get, path = "/v1/vms/{vm}/usage", tag = "usage",
    params(("vm" = String, Path, description = "Name or id"), ReadQuery, ProjectHeader),
    responses((status = 200, body = Usage)))]
async fn show_vm_usage(
    State(app): State<Shared>,
    project: Project,
    Named(name): Named,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<Usage>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let vm = project.find_vm(snapshot.state(), &name)?.id;
    let usage = current::of_vms(&app, snapshot.state(), &[vm]).await.remove(0);
    Ok(Answer::read(&snapshot, usage))
}

/// Show the usage history of a VM on its current node.
#[documented(get, path = "/v1/vms/{vm}/usage/history", tag = "usage",
    params(("vm" = String, Path, description = "Name or id"), UsageHistoryQuery, ProjectHeader),
    responses((status = 200, body = UsageHistory)))]
async fn show_vm_usage_history(
    State(app): State<Shared>,
    project: Project,
    Named(name): Named,
    Query(query): Query<UsageHistoryQuery>,
) -> Result<Answer<UsageHistory>> {
    let period = Period::new(&query)?;
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let vm = project.find_vm(snapshot.state(), &name)?;
    Ok(Answer::read(&snapshot, history::of_vm(&app, snapshot.state(), vm, period).await?))
}

/// List the current usage of nodes.
///
/// The request succeeds even if nodes do not respond. The `state` of each usage shows whether it has figures.
#[documented(get, path = "/v1/usage/nodes", tag = "usage", params(ListQuery),
    responses((status = 200, body = List<NodeUsage>)))]
async fn list_node_usage(
    State(app): State<Shared>,
    request: ListRequest<Node>,
) -> Result<Answer<List<NodeUsage>>> {
    let listed = request.answer().await?;
    let published = app.raft.state();
    let item = async |node: &Node| {
        let usage = match published.state.nodes.get(&NodeId(node.id)) {
            Some(node) => current::of_node(&app, node).await,
            None => Usage::missing(UsageState::Unavailable, "the node was removed"),
        };
        NodeUsage { id: node.id, name: node.name.clone(), usage }
    };
    let items = join_all(listed.body.items.iter().map(item)).await;
    Ok(listed.map(|List { next, revision, .. }| List { items, next, revision }))
}

/// Show the current usage of a node's host.
#[documented(get, path = "/v1/nodes/{node}/usage", tag = "usage",
    params(("node" = String, Path, description = "Name or id"), ReadQuery),
    responses((status = 200, body = Usage)))]
async fn show_node_usage(
    State(app): State<Shared>,
    Named(name): Named,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<Usage>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let node = ops::nodes::find(snapshot.state(), &name)?;
    Ok(Answer::read(&snapshot, current::of_node(&app, node).await))
}

/// Show the usage history of a node's host.
#[documented(get, path = "/v1/nodes/{node}/usage/history", tag = "usage",
    params(("node" = String, Path, description = "Name or id"), UsageHistoryQuery),
    responses((status = 200, body = UsageHistory)))]
async fn show_node_usage_history(
    State(app): State<Shared>,
    Named(name): Named,
    Query(query): Query<UsageHistoryQuery>,
) -> Result<Answer<UsageHistory>> {
    let period = Period::new(&query)?;
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let node = ops::nodes::find(snapshot.state(), &name)?;
    Ok(Answer::read(&snapshot, history::read(&app, node, None, period).await?))
}

/// The query of another node. Unknown parameters are ignored, because that node can run a later release.
#[derive(Deserialize)]
struct NodeQuery {
    vm: Option<Uuid>,
    last_s: Option<u32>,
    step_s: Option<u32>,
}

async fn own_usage(
    State(app): State<Shared>,
    node: Named,
    Query(query): Query<NodeQuery>,
) -> Result<Json<Report>> {
    check_is_own(app.raft.node_id(), &node.0)?;
    Ok(Json(current::own_report(&app, query.vm)))
}

async fn own_history(
    State(app): State<Shared>,
    node: Named,
    Query(NodeQuery { vm, last_s, step_s }): Query<NodeQuery>,
) -> Result<Json<UsageHistory>> {
    check_is_own(app.raft.node_id(), &node.0)?;
    let period = Period::new(&UsageHistoryQuery { last_s, step_s, ..UsageHistoryQuery::default() })?;
    Ok(Json(history::own(&app, vm, period).await?))
}
