//! Calls of a cell to its top: plain HTTP to an open one, TLS to a closed one, whose authority the cell knows.

use std::io;
use std::sync::OnceLock;
use std::time::Duration;

use bytes::Bytes;
use holm_api::{Code, Problem};
use holm_model::secret::Digest;
use holm_trust::{NodeKey, Stream, connect_pinned};
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http1;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HOST};
use hyper::{Method, Request, StatusCode};
use hyper_util::rt::TokioIo;
use nix::sys::socket::{setsockopt, sockopt};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::net::TcpStream;

use crate::http::TOKEN_PREFIX;

/// Time limit for connecting, and for an answer.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Largest answer, in bytes.
const ANSWER_MAX: usize = 1 << 20;

/// Where a top is, and how it and its cell know each other.
#[derive(Clone, Copy, Debug)]
pub struct Way<'a> {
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

/// Connects to the REST service of a node of the top.
///
/// # Errors
/// When it cannot be reached, or is not a node of that cluster.
pub async fn connect(address: &str, fingerprint: Option<Digest>) -> io::Result<Stream<TcpStream>> {
    static KEY: OnceLock<NodeKey> = OnceLock::new();
    let connecting = async {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        notice_silence(&stream)?;
        match fingerprint {
            Some(fingerprint) => {
                connect_pinned(stream, fingerprint, KEY.get_or_init(NodeKey::generate)).await
            }
            None => Ok(Stream::plain(stream)),
        }
    };
    let late = |_| io::Error::new(io::ErrorKind::TimedOut, "it does not answer");
    tokio::time::timeout(TIMEOUT, connecting).await.map_err(late)?
}

/// Ends a connection whose other end has been silent for half a minute: a link that was cut sends no word of it.
fn notice_silence(stream: &TcpStream) -> nix::Result<()> {
    setsockopt(stream, sockopt::TcpUserTimeout, &30_000)?;
    setsockopt(stream, sockopt::KeepAlive, &true)?;
    setsockopt(stream, sockopt::TcpKeepIdle, &10)?;
    setsockopt(stream, sockopt::TcpKeepInterval, &5)?;
    setsockopt(stream, sockopt::TcpKeepCount, &3)
}

/// Posts `body` to `path` at whichever node of the top answers.
///
/// # Errors
/// When the top refuses, or cannot be reached.
pub async fn post<T: DeserializeOwned>(way: Way<'_>, path: &str, body: &impl Serialize) -> Result<T, Error> {
    let body = serde_json::to_vec(body).expect("plain data always encodes into memory");
    let mut failures = Vec::new();
    for address in way.addresses {
        match tokio::time::timeout(TIMEOUT, exchange(way, address, path, body.clone())).await {
            Ok(Ok((StatusCode::OK, answer))) => {
                return serde_json::from_slice(&answer).map_err(|error| {
                    Error::Unreachable(format!("{address} sent an unexpected answer: {error}"))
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
            Err(_) => failures.push(format!("{address}: no answer")),
        }
    }
    Err(Error::Unreachable(failures.join("; ")))
}

async fn exchange(way: Way<'_>, address: &str, path: &str, body: Vec<u8>) -> io::Result<(StatusCode, Bytes)> {
    let stream = connect(address, way.fingerprint).await?;
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
    tokio::spawn(connection);
    let request = head(way.secret, address, Method::POST, path).header(CONTENT_TYPE, "application/json");
    let request = request.body(Full::new(Bytes::from(body))).map_err(io::Error::other)?;
    let response = sender.send_request(request).await.map_err(io::Error::other)?;
    let status = response.status();
    let answer = Limited::new(response.into_body(), ANSWER_MAX).collect().await.map_err(io::Error::other)?;
    Ok((status, answer.to_bytes()))
}

/// The head of a request to a node of the top.
pub fn head(secret: &str, address: &str, method: Method, path: &str) -> hyper::http::request::Builder {
    let credential = format!("Bearer {TOKEN_PREFIX}{secret}");
    Request::builder().method(method).uri(path).header(HOST, address).header(AUTHORIZATION, credential)
}
