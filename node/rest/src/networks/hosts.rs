//! The interfaces and the tracked connections of a host.

use axum::Json;
use axum::extract::{Path, Request, State};
use axum::response::{IntoResponse, Response};
use holm_api::{ExposedConnections, HostInterfaces};
use holm_macros::documented;
use holm_model::reply::Kind;
use holm_node_base::app::Shared;
use holm_node_ops::networks::connections;
use holm_node_ops::networks::hosts::own;
use holm_node_ops::{Failure, Result};
use holm_node_server::proxy::forward;
use holm_node_server::{Named, Route, route};

pub fn routes() -> Vec<Route> {
    vec![
        // This shows the host's own network configuration.
        route!(list_interfaces, Administrator, Cluster, AllCells, Relayed),
        route!(list_connections, Administrator, Cluster, AllCells, Relayed),
    ]
}

/// List the network interfaces of a node's host, with the service that manages each of them.
#[documented(get, path = "/v1/nodes/{node}/interfaces", tag = "networks",
    params(("node" = String, Path, description = "Name or id")),
    responses((status = 200, body = HostInterfaces)))]
async fn list_interfaces(State(app): State<Shared>, name: Named, request: Request) -> Result<Response> {
    let published = app.raft.state();
    let node = published.state.find_node(&name.0).ok_or_else(|| Failure::not_found(Kind::Node, &name.0))?;
    if node.id != app.raft.node_id() {
        return forward(&app, node, request).await;
    }
    Ok(Json(HostInterfaces { items: own().await? }).into_response())
}

/// List the connections on a node that the isolation of a network ends, unless they are allowed.
///
/// The list comes from the host's connection tracking, and includes connections that were closed in the last two minutes.
#[documented(get, path = "/v1/nodes/{node}/connections/{network}", tag = "networks",
    params(("node" = String, Path, description = "Name or id"),
        ("network" = String, Path, description = "Id, or a name in the project `default`")),
    responses((status = 200, body = ExposedConnections)))]
async fn list_connections(
    State(app): State<Shared>,
    Path((name, network)): Path<(String, String)>,
    request: Request,
) -> Result<Response> {
    let published = app.raft.state();
    let state = &published.state;
    let node = state.find_node(&name).ok_or_else(|| Failure::not_found(Kind::Node, &name))?;
    if node.id != app.raft.node_id() {
        return forward(&app, node, request).await;
    }
    let found = state.find_network(holm_model::project::DEFAULT, &network);
    let network = found.ok_or_else(|| Failure::not_found(Kind::Network, &network))?;
    Ok(Json(connections::own(&app, network).await?).into_response())
}
