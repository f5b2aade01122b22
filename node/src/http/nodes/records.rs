//! `/v1/nodes`: list, show, cordon, change, remove. Nodes are added by `holmd join`.

use std::collections::BTreeSet;
use std::time::Duration;

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{Code, Deleted, Effect, List, ListQuery, Node, PatchNode, ReadQuery, RemoveNodeQuery};
use holm_model::reply::{Kind, Outcome};
use holm_model::{Command, NodeId, State as Model, command, limits, node};

use super::convert;
use crate::app::Shared;
use crate::http::placement::convert::to_taint;
use crate::http::server::{
    Answer, Change, DeleteRequest, Keys, ListRequest, Listed, MatchHeader, Named, Query, Record, Route,
    ShowRequest, View, WriteHeaders, change, route,
};
use crate::ops::recovery::await_own_report;
use crate::ops::{Failure, Project, Result};

/// How long a removal waits for the node to lose its vote; `holm` waits five seconds for an answer.
const LEAVING: Duration = Duration::from_secs(3);
const STILL_VOTES: &str = "a removed node still votes, and a majority may need it: leave its machine on, start the nodes that \
                           are down, and repeat the removal on a member until this message is gone";

pub fn routes() -> Vec<Route> {
    vec![
        route!(list, Reader, Cluster),
        route!(show, Reader, Cluster),
        route!(patch, Administrator, Cluster),
        route!(remove, Administrator, Cluster),
    ]
}

/// List nodes.
#[utoipa::path(get, path = "/v1/nodes", tag = "nodes", params(ListQuery),
    responses((status = 200, body = List<Node>)))]
async fn list(request: ListRequest<Node>) -> Result<Answer<List<Node>>> {
    request.answer().await
}

/// Show a node.
#[utoipa::path(get, path = "/v1/nodes/{node}", tag = "nodes",
    params(("node" = String, Path, description = "Name or id"), ReadQuery),
    responses((status = 200, body = Node)))]
async fn show(request: ShowRequest<Node>) -> Result<Answer<Node>> {
    request.answer().await
}

/// Cordon (`enabled: false`) or uncordon a node, or change its labels, taints, traits and inventory overrides. VMs that
/// run there stay.
#[utoipa::path(patch, path = "/v1/nodes/{node}", tag = "nodes",
    params(("node" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = PatchNode,
    responses((status = 200, body = Node)))]
async fn patch(
    State(app): State<Shared>,
    name: Named,
    Change { body, intent }: Change<PatchNode>,
) -> Result<Answer<Node>> {
    check(&body)?;
    let inventory = convert::to_overrides(&body.inventory)?;
    let expected = intent.expected;
    let command = |_: &Model, node| {
        Ok(match body.enabled {
            Some(enabled) => {
                let reason = body.reason.clone();
                Command::SetNodeEnabled(command::SetNodeEnabled { node, enabled, reason, expected })
            }
            None => Command::UpdateNode(command::UpdateNode {
                node,
                labels: body.labels.clone(),
                taints: body.taints.as_ref().map(|taints| taints.iter().map(to_taint).collect()),
                traits: body.traits.as_ref().map(|traits| traits.iter().cloned().collect()),
                inventory: inventory.clone(),
                expected,
            }),
        })
    };
    change(&app, &intent, &name, StatusCode::OK, command).await
}

/// Refuses a request that both cordons and changes a node: a request makes one change.
fn check(body: &PatchNode) -> Result<()> {
    let given = [
        ("labels", !body.labels.is_empty()),
        ("taints", body.taints.is_some()),
        ("traits", body.traits.is_some()),
        ("inventory", !body.inventory.is_empty()),
    ];
    refuse_duplicates("taints", body.taints.iter().flatten().map(|taint| (&taint.key, Some(taint.effect))))?;
    refuse_duplicates("traits", body.traits.iter().flatten().map(|name| (name, None)))?;
    let described = given.into_iter().find_map(|(field, given)| given.then_some(field));
    let missing = |message: &str| Failure::new(Code::MissingField, message).field("enabled");
    match (body.enabled, &body.reason, described) {
        (Some(_), _, Some(field)) => Err(Failure::invalid(field, "cannot be combined with `enabled`")
            .hint("send two requests: one to cordon or uncordon, one for the rest")),
        (None, Some(_), _) => Err(missing("`enabled` is missing: `reason` goes with `enabled: false`")),
        (None, None, None) => {
            Err(missing("the request names no field to change: `enabled`, `labels`, `taints` …"))
        }
        (Some(_), Some(reason), None) => Ok(limits::text("reason", reason, limits::MESSAGE_MAX)?),
        (Some(_), None, None) | (None, None, Some(_)) => Ok(()),
    }
}

/// Refuses repeated names: one of them may be a typing error for another.
fn refuse_duplicates<'a>(
    field: &str,
    all: impl IntoIterator<Item = (&'a String, Option<Effect>)>,
) -> Result<()> {
    let mut seen = BTreeSet::new();
    match all.into_iter().find(|item| !seen.insert(*item)) {
        Some((name, _)) => Err(Failure::invalid(field, format!("has `{name}` twice"))),
        None => Ok(()),
    }
}

/// Remove a node for good. Refused while VMs have claims there, unless you confirm that the machine is off.
#[utoipa::path(delete, path = "/v1/nodes/{node}", tag = "nodes",
    params(("node" = String, Path, description = "Name or id"), RemoveNodeQuery, WriteHeaders),
    responses((status = 202, body = Deleted)))]
async fn remove(
    State(app): State<Shared>,
    Query(query): Query<RemoveNodeQuery>,
    request: DeleteRequest<Node>,
) -> Result<Answer<Deleted>> {
    request.intent.refuse_if_match()?;
    await_own_report(&app).await;
    let confirm_node_off = query.confirm_node_off;
    let mut outcome =
        request.perform(|node, _| Command::RemoveNode(command::RemoveNode { node, confirm_node_off })).await;
    // People switch the machine off when they read the answer, also the answer to a repeated request.
    let is_gone = outcome.as_ref().err().is_none_or(|failure| failure.code == Code::NotFound);
    if is_gone && !app.raft.await_removals(LEAVING).await {
        match &mut outcome {
            Ok(answer) => answer.body.warnings.push(STILL_VOTES.to_owned()),
            Err(failure) => failure.hint = Some(STILL_VOTES.to_owned()),
        }
    }
    outcome
}

/// A node by name or id.
pub fn find<'a>(state: &'a Model, name: &str) -> Result<&'a node::Node> {
    state.find_node(name).ok_or_else(|| Failure::not_found(Kind::Node, name))
}

impl Listed for Node {
    type Key = NodeId;
    type Query = ListQuery;

    fn list<'a>(
        view: &'a View<'a>,
        _: &'a ListQuery,
        keys: Keys<NodeId>,
    ) -> Result<impl Iterator<Item = (NodeId, Self)> + 'a> {
        let (status, loads) = (view.raft.status().borrow().clone(), view.raft.loads());
        let shown = move |node| convert::node(view.state, &status, &loads, node);
        Ok(view.state.nodes.range(keys).map(move |(id, node)| (*id, shown(node))))
    }
}

impl Record for Node {
    const KIND: Kind = Kind::Node;
    type Id = NodeId;

    fn find(state: &Model, _: &Project, name: &str) -> Result<Option<NodeId>> {
        Ok(state.find_node(name).map(|node| node.id))
    }

    fn changed(outcome: &Outcome) -> Option<NodeId> {
        if let Outcome::Node(id) = outcome { Some(*id) } else { None }
    }

    fn show(view: &View<'_>, id: &NodeId) -> Option<Self> {
        let node = view.state.nodes.get(id)?;
        Some(convert::node(view.state, &view.raft.status().borrow(), &view.raft.loads(), node))
    }

    fn name(&self) -> &str {
        &self.name
    }

    fn revision(&self) -> u64 {
        self.revision
    }
}
