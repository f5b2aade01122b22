//! Reads the health and the clock of another node.

use std::io;
use std::time::Instant;

use axum::body::Body;
use holm_api::text::Now;
use holm_check::NodeResponse;
use holm_model::NodeId;
use holm_trust::Trust;
use hyper::Request;
use hyper::header::DATE;

use super::client::{Peer, Timeouts};
use super::transport::read_body;

const HEALTH_MAX_BYTES: usize = 64 << 10;

/// Reads `/health` of `node`, which is at `address`. A node that is not ready responds too. The caller must limit the time.
///
/// # Errors
/// When the node cannot be reached, or does not respond with its health.
pub async fn read_health(trust: &Trust, node: NodeId, address: &str) -> io::Result<NodeResponse> {
    let request = Request::get("/health").body(Body::empty()).map_err(io::Error::other)?;
    let (started, sent) = (Instant::now(), Now::read());
    let response = Peer::Member { trust, node, address }.send(request, Timeouts::DEFAULT).await?;
    let (status, date) = (response.status(), response.headers().get(DATE).cloned());
    let body = read_body(response, HEALTH_MAX_BYTES).await?;
    let health = serde_json::from_slice(&body).map_err(|_| {
        io::Error::other(format!("the server responded with {status}, but not with its health"))
    })?;
    let date = date.as_ref().and_then(|date| date.to_str().ok());
    Ok(NodeResponse::new(health, date, sent, started.elapsed()))
}
