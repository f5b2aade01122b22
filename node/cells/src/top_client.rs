//! Requests of a cell to its top.

use std::io;
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use holm_api::{Code, Problem};
use holm_model::secret::Digest;
use holm_node_base::peer::{Peer, Timeouts, read_body};
use hyper::header::CONTENT_TYPE;
use hyper::{Request, StatusCode};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Time limit for connecting, and for an answer.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Largest answer, in bytes.
const RESPONSE_MAX_BYTES: usize = 1 << 20;

/// Where a top is, and how it and its cell know each other.
#[derive(Clone, Copy, Debug)]
pub struct TopEndpoint<'a> {
    pub addresses: &'a [String],
    /// Fingerprint of the top's authority; none while the top is open.
    pub fingerprint: Option<Digest>,
    pub secret: &'a str,
}

/// Why a top did not do what it was asked for.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{}", .0.detail)]
    Refused(Box<Problem>),
    #[error("no node of the top can be reached: {0}")]
    Unreachable(String),
}

/// Posts `body` to `path` at whichever node of the top answers.
///
/// # Errors
/// When the top refuses, or cannot be reached.
pub async fn post<T: DeserializeOwned>(
    top: TopEndpoint<'_>,
    path: &str,
    body: &impl Serialize,
) -> Result<T, Error> {
    let body = serde_json::to_vec(body).expect("plain data always encodes into memory");
    let mut failures = Vec::new();
    for address in top.addresses {
        match tokio::time::timeout(TIMEOUT, exchange(top, address, path, body.clone())).await {
            Ok(Ok((StatusCode::OK, answer))) => {
                return serde_json::from_slice(&answer).map_err(|error| {
                    Error::Unreachable(format!("{address} sent an unexpected response: {error}"))
                });
            }
            Ok(Ok((status, answer))) => {
                let problem: Option<Problem> = serde_json::from_slice(&answer).ok();
                match problem {
                    Some(problem) if problem.code != Code::Unavailable => {
                        return Err(Error::Refused(Box::new(problem)));
                    }
                    _ => failures.push(format!("{address}: {status}")),
                }
            }
            Ok(Err(error)) => failures.push(format!("{address}: {error}")),
            Err(_) => failures.push(format!("{address}: no response")),
        }
    }
    Err(Error::Unreachable(failures.join("; ")))
}

async fn exchange(
    top: TopEndpoint<'_>,
    address: &str,
    path: &str,
    body: Vec<u8>,
) -> io::Result<(StatusCode, Bytes)> {
    let request = Request::post(path).header(CONTENT_TYPE, "application/json").body(Body::from(body));
    let peer = Peer::Top { address, fingerprint: top.fingerprint, secret: top.secret };
    let response = peer.send(request.map_err(io::Error::other)?, Timeouts::DEFAULT).await?;
    Ok((response.status(), read_body(response, RESPONSE_MAX_BYTES).await?))
}
