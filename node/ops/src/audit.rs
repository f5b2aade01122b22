//! The audit log of the whole cluster. It is outside Raft, so the nodes call each other directly.

pub mod list;
pub mod log_server;
pub mod removal;

use std::io;
use std::time::Duration;

use holm_model::node::Node;
use holm_node_base::app::App;
use holm_node_base::peer;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The calls between nodes.
pub const COPY: &str = "/v1/from-nodes/{node}/audit/copy";
pub const READ: &str = "/v1/from-nodes/{node}/audit/read";
pub const HAND_OVER: &str = "/v1/from-nodes/{node}/audit/hand-over";

/// A full page of the largest records fits.
const RESPONSE_MAX_BYTES: usize = 24 << 20;

/// Makes one of these calls. The error for a node of an earlier release has the kind `NotFound`.
pub async fn call<T: DeserializeOwned>(
    app: &App,
    node: &Node,
    route: &str,
    body: &impl Serialize,
    timeout: Duration,
) -> io::Result<T> {
    let (path, body) = (route.replace("{node}", &node.id.to_string()), serde_json::to_vec(body)?);
    let response =
        peer::exchange_json(app.raft.trust(), node.id, &node.api_addr, &path, body, RESPONSE_MAX_BYTES);
    tokio::time::timeout(timeout, Box::pin(response)).await?
}
