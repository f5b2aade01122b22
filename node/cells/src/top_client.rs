//! Requests of a cell to its top.

use std::io;
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use futures::FutureExt;
use holm_api::{Code, Problem};
use holm_model::secret::Digest;
use holm_node_base::peer::frames::Socket;
use holm_node_base::peer::uplink;
use holm_node_base::peer::{Peer, Timeouts, read_body};
use hyper::header::CONTENT_TYPE;
use hyper::{Request, StatusCode};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Time limit for a response on a fast link.
const TIMEOUT: Duration = Duration::from_secs(15);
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

impl<'a> TopEndpoint<'a> {
    fn at(self, address: &'a str) -> Peer<'a> {
        Peer::Top { address, fingerprint: self.fingerprint, secret: self.secret }
    }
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
    let (mut failures, mut left) = (Vec::new(), Vec::from_iter(top.addresses.iter().map(String::as_str)));
    left.sort_by_key(|address| !uplink::has_worked(address));
    while !left.is_empty() {
        let (address, socket) = match connect(top, &left).await {
            Ok(opened) => opened,
            Err(error) => {
                failures.push(error.to_string());
                break;
            }
        };
        left.retain(|other| *other != address);
        let exchange = exchange(top.at(address), socket, path, body.clone());
        match tokio::time::timeout(TIMEOUT + uplink::allowance(), exchange).await {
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

/// The private addresses of a top behind NAT never respond, and must not delay its public one.
async fn connect<'a>(top: TopEndpoint<'a>, addresses: &[&'a str]) -> io::Result<(&'a str, Box<dyn Socket>)> {
    let mut attempts = Vec::new();
    for &address in addresses {
        let named = move |error| io::Error::other(format!("{address}: {error}"));
        attempts.push(
            async move { Ok((address, top.at(address).open(Timeouts::DEFAULT).await.map_err(named)?)) }
                .boxed(),
        );
    }
    uplink::first_of(attempts).await
}

async fn exchange(
    peer: Peer<'_>,
    socket: Box<dyn Socket>,
    path: &str,
    body: Vec<u8>,
) -> io::Result<(StatusCode, Bytes)> {
    let request = Request::post(path).header(CONTENT_TYPE, "application/json").body(Body::from(body));
    let response = peer.send_on(socket, request.map_err(io::Error::other)?, Timeouts::DEFAULT).await?;
    Ok((response.status(), read_body(response, RESPONSE_MAX_BYTES).await?))
}
