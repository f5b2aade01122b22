//! `GET /v1/nodes/{node}/interfaces`, and the same question to all nodes before a network is created. Interfaces are
//! not in the replicated state, because they must be current when they are checked.

use std::time::Duration;

use axum::Json;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use futures::future::join_all;
use holm_api::{Code, HostInterface, HostInterfaces, header as holm};
use holm_model::node::Node;
use holm_model::reply::Kind;
use holm_net::managers::Managers;

use crate::app::{App, Shared};
use crate::http::server::proxy::forward;
use crate::http::server::{Named, Route, route};
use crate::ops::{Caller, Failure, Result, run_blocking};
use crate::peer;

/// Time limit for another node's answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// The interfaces of one node, or the reason why they are not known.
pub struct Host {
    pub node: Node,
    pub interfaces: std::result::Result<Vec<HostInterface>, String>,
}

pub fn routes() -> Vec<Route> {
    vec![
        // This shows the host's own network configuration.
        route!(list_interfaces, Administrator, Cluster),
    ]
}

/// List the network interfaces of a node's host, with the service that manages each of them.
#[utoipa::path(get, path = "/v1/nodes/{node}/interfaces", tag = "networks",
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

/// Asks every node that is up for its interfaces.
pub async fn survey(app: &App) -> Vec<Host> {
    let published = app.raft.state();
    let host = async |node: &Node| Host { node: node.clone(), interfaces: ask(app, node).await };
    join_all(published.state.nodes.values().map(host)).await
}

async fn ask(app: &App, node: &Node) -> std::result::Result<Vec<HostInterface>, String> {
    if node.id == app.raft.node_id() {
        return own().await.map_err(|failure| failure.detail);
    }
    // A node that has just joined counts as down until its first report.
    if !node.up && node.report.is_some() {
        return Err("it is down".to_owned());
    }
    let path = format!("/v1/nodes/{}/interfaces", node.id);
    let headers =
        [(holm::FORWARDED_BY, app.raft.node_id().0.into()), (holm::CALLER, Caller::root().to_header())];
    let answer = peer::read_json::<HostInterfaces>(app.raft.trust(), node.id, &node.api_addr, &path, headers);
    match tokio::time::timeout(ANSWER_TIMEOUT, answer).await {
        Ok(answer) => answer.map(|list| list.items).map_err(|error| error.to_string()),
        Err(_) => Err("it did not respond in time".to_owned()),
    }
}

async fn own() -> Result<Vec<HostInterface>> {
    let interfaces = run_blocking(|| holm_net::interfaces::list(&Managers::default())).await?;
    let interfaces = interfaces.map_err(|error| {
        Failure::new(Code::Internal, format!("cannot list the host's interfaces: {error}"))
    })?;
    let shown = interfaces.into_iter().map(|interface| HostInterface {
        name: interface.name,
        addresses: interface.addresses.iter().map(ToString::to_string).collect(),
        manager: interface.manager.map(|manager| manager.to_string()),
        bridge_config: interface.bridge_config,
        vlan: interface.vlan.as_ref().map(|(id, _)| *id),
        vlan_device: interface.vlan.map(|(_, device)| device),
    });
    Ok(shown.collect())
}
