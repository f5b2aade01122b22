//! `/v1/nodes`: list, show, cordon, change, remove. Nodes are added by `holmd join`.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{Deleted, List, ListQuery, Node, PatchNode, ReadQuery, RemoveNodeQuery};
use holm_macros::documented;
use holm_model::reply::{Kind, Outcome};
use holm_model::{NodeId, State as Model};
use holm_node_base::app::Shared;
use holm_node_ops::{self as ops, Project, Result};
use holm_node_server::{Answer, Change, Keys, MatchHeader, Named, Query, Route, WriteHeaders, route};

use super::convert;
use crate::record::{DeleteRequest, Items, ListRequest, Listed, Record, ShowRequest, View, changed};

pub fn routes() -> Vec<Route> {
    vec![
        route!(list, Reader, Cluster, AllCells, Relayed),
        route!(show, Reader, Cluster, AllCells, Relayed),
        route!(patch, Administrator, Cluster, AllCells, Relayed => "Change {node}", AtOnce),
        route!(remove, Administrator, Cluster, AllCells, Relayed => "Remove {node}", Recorded),
    ]
}

/// List nodes.
#[documented(get, path = "/v1/nodes", tag = "nodes", params(ListQuery),
    responses((status = 200, body = List<Node>)))]
async fn list(request: ListRequest<Node>) -> Result<Answer<List<Node>>> {
    request.answer().await
}

/// Show a node.
#[documented(get, path = "/v1/nodes/{node}", tag = "nodes",
    params(("node" = String, Path, description = "Name or id"), ReadQuery),
    responses((status = 200, body = Node)))]
async fn show(request: ShowRequest<Node>) -> Result<Answer<Node>> {
    request.answer().await
}

/// Cordon or uncordon a node, or change its labels, taints, traits and inventory overrides.
///
/// `enabled: false` cordons the node. Running VMs stay on it.
#[documented(patch, path = "/v1/nodes/{node}", tag = "nodes",
    params(("node" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = PatchNode,
    responses((status = 200, body = Node)))]
async fn patch(
    State(app): State<Shared>,
    name: Named,
    Change { body, intent }: Change<PatchNode>,
) -> Result<Answer<Node>> {
    let accepted = ops::nodes::update(&app, &intent, &name, &body).await?;
    changed(&app, &intent, StatusCode::OK, &accepted)
}

/// Remove a node permanently.
///
/// The request is refused while VMs are placed on the node, unless you confirm that the machine is off.
#[documented(delete, path = "/v1/nodes/{node}", tag = "nodes",
    params(("node" = String, Path, description = "Name or id"), RemoveNodeQuery, WriteHeaders),
    responses((status = 202, body = Deleted)))]
async fn remove(Query(query): Query<RemoveNodeQuery>, request: DeleteRequest) -> Result<Answer<Deleted>> {
    let ops::nodes::Removed { accepted, warnings, obstacles } =
        ops::nodes::remove(&request.app, &request.intent, &request.name, query.confirm_node_off).await?;
    let mut answer = request.answer::<Node>(&accepted)?;
    answer.body.warnings = [warnings, obstacles.clone()].concat();
    answer.body.remaining = obstacles;
    Ok(answer)
}

impl Listed for Node {
    type Key = NodeId;
    type Query = ListQuery;

    fn list<'a>(view: &'a View<'a>, _: &'a ListQuery, keys: Keys<NodeId>) -> Result<impl Items<'a, Self>> {
        let (status, loads) = (view.raft.status().borrow().clone(), view.raft.loads());
        let shown = move |node| convert::node(view.state, &status, &loads, node);
        Ok(view.state.nodes.range(keys).map(move |(id, node)| (*id, shown(node))))
    }
}

impl Record for Node {
    const KIND: Kind = Kind::Node;
    type Id = NodeId;

    fn find(state: &Model, _: &Project, name: &str) -> Result<NodeId> {
        Ok(ops::nodes::find(state, name)?.id)
    }

    fn show(view: &View<'_>, id: &NodeId) -> Option<Self> {
        let node = view.state.nodes.get(id)?;
        Some(convert::node(view.state, &view.raft.status().borrow(), &view.raft.loads(), node))
    }

    changed_by!(Outcome::Node);
    name_and_revision!();
}
