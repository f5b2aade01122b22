//! Aggregates: groups of nodes that share metadata.

use std::collections::BTreeSet;

use holm_api::{CreateAggregate, PatchAggregate};
use holm_model::access::AccessRole;
use holm_model::reply::Kind;
use holm_model::{AggregateId, Command, NodeId, State as Model, command, limits};
use holm_node_base::app::App;
use uuid::Uuid;

use super::nodes::inventory::to_overrides;
use super::{Accepted, Basis, Failure, Intent, Result, checked_name, perform};

pub async fn create(app: &App, intent: &Intent, body: &CreateAggregate) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    checked_name(&body.name)?;
    limits::map("metadata", &body.metadata)?;
    let id = AggregateId(Uuid::now_v7());
    let basis = Basis::of_all(body.nodes.iter().map(|name| (Kind::Node, name.as_str())));
    perform(&app.raft, intent, basis, |state| {
        let nodes = nodes(state, "nodes", &body.nodes)?;
        let CreateAggregate { name, metadata, .. } = body.clone();
        Ok(Command::CreateAggregate(command::CreateAggregate { id, name, nodes, metadata }))
    })
    .await
}

/// Finds an aggregate by name or id.
pub fn find(state: &Model, name: &str) -> Result<AggregateId> {
    state
        .find_aggregate(name)
        .map(|aggregate| aggregate.id)
        .ok_or_else(|| Failure::not_found(Kind::Aggregate, name))
}

/// Deletes an aggregate that has no nodes.
pub async fn delete(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    perform(&app.raft, intent, Basis::of(Kind::Aggregate, name), |state| {
        let id = find(state, name)?;
        Ok(Command::DeleteAggregate(command::DeleteAggregate { id, expected: intent.expected }))
    })
    .await
}

/// Changes the name, nodes, metadata or inventory overrides of an aggregate.
pub async fn update(app: &App, intent: &Intent, name: &str, body: &PatchAggregate) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    let inventory = to_overrides(&body.inventory)?;
    let nodes_named = body.add_nodes.iter().chain(&body.remove_nodes).map(|name| (Kind::Node, name.as_str()));
    let basis = Basis::of_all(nodes_named.chain([(Kind::Aggregate, name)]));
    perform(&app.raft, intent, basis, |state| {
        Ok(Command::UpdateAggregate(command::UpdateAggregate {
            id: find(state, name)?,
            name: body.name.clone(),
            add_nodes: nodes(state, "add_nodes", &body.add_nodes)?,
            remove_nodes: nodes(state, "remove_nodes", &body.remove_nodes)?,
            metadata: body.metadata.clone(),
            inventory: inventory.clone(),
            expected: intent.expected,
        }))
    })
    .await
}

fn nodes(state: &Model, field: &str, names: &[String]) -> Result<BTreeSet<NodeId>> {
    let one = |name: &String| {
        let node = state.find_node(name).map(|node| node.id);
        node.ok_or_else(|| Failure::unknown_reference(field, Kind::Node, name))
    };
    names.iter().map(one).collect()
}
