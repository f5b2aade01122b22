//! HTTP/1.1 on a connection that is already open.

use std::io;

use axum::body::Body;
use bytes::Bytes;
use futures::future::BoxFuture;
use http_body_util::{BodyExt, Limited};
use hyper::Response;
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use nix::sys::socket::{setsockopt, sockopt};
use tokio::net::TcpStream;

use super::frames::Socket;

const REFUSAL_BYTES_MAX: usize = 16 * 1024;

/// Closes the connection after the other end has been unreachable for 30 seconds.
pub(super) fn detect_dead_link(stream: &TcpStream) -> nix::Result<()> {
    setsockopt(stream, sockopt::TcpUserTimeout, &30_000)?;
    setsockopt(stream, sockopt::KeepAlive, &true)?;
    setsockopt(stream, sockopt::TcpKeepIdle, &10)?;
    setsockopt(stream, sockopt::TcpKeepInterval, &5)?;
    setsockopt(stream, sockopt::TcpKeepCount, &3)
}

/// Any byte stream. As a trait object, it lets hyper's client be compiled only once.
pub(super) trait Transport: hyper::rt::Read + hyper::rt::Write + Send + Unpin {}

impl<T: hyper::rt::Read + hyper::rt::Write + Send + Unpin> Transport for T {}

/// Starts HTTP/1.1 on `transport`. The returned future drives the connection, and ends with it.
pub(super) async fn handshake(
    transport: Box<dyn Transport>,
) -> io::Result<(SendRequest<Body>, BoxFuture<'static, ()>)> {
    let (sender, connection) = http1::handshake(transport).await.map_err(io::Error::other)?;
    // An error of the connection also fails the request that uses it.
    Ok((sender, Box::pin(async { drop(connection.with_upgrades().await) })))
}

/// As [`handshake`], with a task that drives the connection.
pub async fn start_http(stream: Box<dyn Socket>) -> io::Result<SendRequest<Body>> {
    let (sender, driver) = handshake(Box::new(TokioIo::new(stream))).await?;
    holm_vmm::task::spawn(driver);
    Ok(sender)
}

/// Reads a response body of at most `max_bytes`.
///
/// # Errors
/// When the body is larger or the connection ends early.
pub async fn read_body(response: Response<Incoming>, max_bytes: usize) -> io::Result<Bytes> {
    let body = Limited::new(response.into_body(), max_bytes).collect().await;
    Ok(body.map_err(io::Error::other)?.to_bytes())
}

pub(super) fn timed_out(message: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, message)
}

/// The connection behind a response that has accepted an upgrade or a tunnel.
pub(super) async fn upgraded(response: Response<Incoming>) -> io::Result<Box<dyn Socket>> {
    Ok(Box::new(TokioIo::new(hyper::upgrade::on(response).await.map_err(io::Error::other)?)))
}

/// The detail of a problem document, or else the whole body.
pub async fn refusal(response: Response<Incoming>) -> io::Error {
    let body = match read_body(response, REFUSAL_BYTES_MAX).await {
        Ok(body) => body,
        Err(error) => return error,
    };
    let problem = serde_json::from_slice::<serde_json::Value>(&body).unwrap_or_default();
    let text = problem["detail"].as_str().map_or_else(|| String::from_utf8_lossy(&body), Into::into);
    io::Error::other(text.trim().to_owned())
}
