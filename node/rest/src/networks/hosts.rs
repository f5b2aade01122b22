//! `GET /v1/nodes/{node}/interfaces`.

use axum::Json;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use holm_api::HostInterfaces;
use holm_macros::documented;
use holm_model::reply::Kind;
use holm_node_base::app::Shared;
use holm_node_ops::networks::hosts::own;
use holm_node_ops::{Failure, Result};
use holm_node_server::proxy::forward;
use holm_node_server::{Named, Route, route};

pub fn routes() -> Vec<Route> {
    vec![
        // This shows the host's own network configuration.
        route!(list_interfaces, Administrator, Cluster, AllCells, Relayed),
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
