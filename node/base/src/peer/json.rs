//! Requests records and results that another node has outside the Raft log.

use std::io;
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use holm_model::NodeId;
use holm_trust::Trust;
use hyper::header::HeaderValue;
use hyper::{Method, Request, StatusCode};

use super::client::{Peer, Timeouts};
use super::transport::read_body;

/// A header of a request to another node.
pub type Header = (&'static str, HeaderValue);

const JSON_MAX_BYTES: usize = 4 << 20;

/// Reads `path` of `node`, which is at `address`, as JSON. The caller must limit the time.
///
/// # Errors
/// When the node cannot be reached, or does not respond with the expected JSON. Status 404 has the kind `NotFound`.
pub async fn read_json<T: serde::de::DeserializeOwned>(
    trust: &Trust,
    node: NodeId,
    address: &str,
    path: &str,
    headers: impl IntoIterator<Item = Header>,
) -> io::Result<T> {
    let request = request(Method::GET, path, headers)?;
    let body = read(Peer::Member { trust, node, address }, request, JSON_MAX_BYTES).await?;
    serde_json::from_slice(&body).map_err(io::Error::other)
}

/// As [`read_json`], but with an empty POST, for a request that has effects.
///
/// # Errors
/// As [`read_json`].
pub async fn post_for_json<T: serde::de::DeserializeOwned>(
    trust: &Trust,
    node: NodeId,
    address: &str,
    path: &str,
    headers: impl IntoIterator<Item = Header>,
) -> io::Result<T> {
    let request = request(Method::POST, path, headers)?;
    let body = read(Peer::Member { trust, node, address }, request, JSON_MAX_BYTES).await?;
    serde_json::from_slice(&body).map_err(io::Error::other)
}

/// As [`post_for_json`], with a JSON body and a size limit for the response.
///
/// # Errors
/// As [`read_json`].
pub async fn exchange_json<T: serde::de::DeserializeOwned>(
    trust: &Trust,
    node: NodeId,
    address: &str,
    path: &str,
    json: Vec<u8>,
    max_bytes: usize,
) -> io::Result<T> {
    let request =
        request(Method::POST, path, [("content-type", HeaderValue::from_static("application/json"))])?;
    let body =
        read(Peer::Member { trust, node, address }, request.map(|_| Body::from(json)), max_bytes).await?;
    serde_json::from_slice(&body).map_err(io::Error::other)
}

fn request(
    method: Method,
    path: &str,
    headers: impl IntoIterator<Item = Header>,
) -> io::Result<Request<Body>> {
    let mut request = Request::builder().method(method).uri(path);
    for (name, value) in headers {
        request = request.header(name, value);
    }
    request.body(Body::empty()).map_err(io::Error::other)
}

async fn read(peer: Peer<'_>, request: Request<Body>, max_bytes: usize) -> io::Result<Bytes> {
    let response = peer.send(request, Timeouts { response: Duration::MAX, ..Timeouts::DEFAULT }).await?;
    successful_body(response, max_bytes).await
}

pub(super) async fn successful_body(
    response: hyper::Response<hyper::body::Incoming>,
    max_bytes: usize,
) -> io::Result<Bytes> {
    if response.status() != StatusCode::OK {
        let is_missing = response.status() == StatusCode::NOT_FOUND;
        let kind = if is_missing { io::ErrorKind::NotFound } else { io::ErrorKind::Other };
        return Err(io::Error::new(kind, format!("the node responded with {}", response.status())));
    }
    read_body(response, max_bytes).await
}
