//! A tunnel through another node of this cell, for a node that has lost its own route.

use std::io;
use std::os::fd::AsFd;
use std::sync::OnceLock;
use std::time::Duration;

use axum::body::Body;
use holm_model::NodeId;
use holm_model::version::Feature;
use holm_raft::Handle;
use hyper::header::{CONNECTION, HOST, UPGRADE};
use hyper::{Request, StatusCode};
use tokio::net::TcpStream;
use tokio::time::timeout;
use uuid::Uuid;

use super::routes::allowance;
use super::tcp::Connection;
use crate::peer::transport::{detect_dead_link, refusal, start_http, timed_out, upgraded};

pub const PROTOCOL: &str = "holm-uplink";
/// The header with the address of the top.
pub const ADDRESS: &str = "holm-top-address";
const TIMEOUT: Duration = Duration::from_secs(15);
/// Most nodes in one attempt. The next attempt chooses again.
const TRIED_MAX: usize = 2;

static CLUSTER: OnceLock<Handle> = OnceLock::new();

/// Lets this process connect through the other nodes of its cluster.
pub fn use_members_of(raft: &Handle) {
    CLUSTER.get_or_init(|| raft.clone());
}

pub fn candidates() -> Vec<NodeId> {
    let Some(raft) = CLUSTER.get() else { return Vec::new() };
    let state = &raft.state().state;
    let can_relay = state.top.is_some() && state.supports(Feature::Lines);
    let others = state.nodes.values().filter(|node| can_relay && node.up && node.id != raft.node_id());
    let mut others = Vec::from_iter(others);
    // The uplink of a witness may be metered.
    others.sort_by_cached_key(|node| (node.witness, Uuid::new_v4()));
    others.iter().take(TRIED_MAX).map(|node| node.id).collect()
}

pub async fn tunnel(id: NodeId, address: &str) -> io::Result<Connection> {
    let found = CLUSTER.get().and_then(|raft| Some((raft, raft.state().state.nodes.get(&id)?.clone())));
    let (raft, node) = found.ok_or_else(|| io::Error::other(format!("node {id} was removed")))?;
    let open = async {
        let stream = TcpStream::connect(&node.api_addr).await?;
        stream.set_nodelay(true)?;
        detect_dead_link(&stream)?;
        let tcp = stream.as_fd().try_clone_to_owned()?;
        let mut sender = start_http(Box::new(raft.trust().connect(stream, id).await?)).await?;
        let request = Request::get(format!("/v1/from-nodes/{id}/uplink/tunnel")).header(HOST, &node.api_addr);
        let request =
            request.header(CONNECTION, "upgrade").header(UPGRADE, PROTOCOL).header(ADDRESS, address);
        let request = request.body(Body::empty()).map_err(io::Error::other)?;
        let response = sender.send_request(request).await.map_err(io::Error::other)?;
        match response.status() {
            StatusCode::SWITCHING_PROTOCOLS => Ok(Connection { socket: upgraded(response).await?, tcp }),
            _ => Err(refusal(response).await),
        }
    };
    let opened = timeout(TIMEOUT + allowance(), open)
        .await
        .unwrap_or_else(|_| Err(timed_out("the request timed out")));
    opened.map_err(|error| io::Error::other(format!("through node {}: {error}", node.name)))
}
