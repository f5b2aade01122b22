//! Plain HTTP: connections to a daemon, one request, and the unchanged answer. [`Client`](crate::Client) interprets
//! answers.

use std::fmt;
use std::fs::File;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use http_body_util::{BodyExt, Full};
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::HeaderMap;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use nix::sched::{CloneFlags, setns};
use serde_json::Value;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, UnixStream};
use tokio::sync::oneshot;
use tokio::time::timeout;

/// A connection on loopback is made within milliseconds, or the daemon is stuck.
const CONNECT_LIMIT: Duration = Duration::from_secs(2);

/// Address of a daemon's REST service. Its Unix socket needs no network, so no fault of the network reaches it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Endpoint {
    Tcp(SocketAddr),
    /// The path is never freed, as there is one for each daemon: so an endpoint is as easily copied as an address.
    Unix(&'static Path),
    /// TCP from the network namespace of this file, whose path is never freed either.
    From(&'static Path, SocketAddr),
}

impl From<SocketAddr> for Endpoint {
    fn from(address: SocketAddr) -> Self {
        Self::Tcp(address)
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tcp(address) | Self::From(_, address) => address.fmt(f),
            Self::Unix(_) => f.write_str("localhost"),
        }
    }
}

/// Makes a new connection.
pub(crate) async fn connect(address: &Endpoint) -> io::Result<SendRequest<Full<Bytes>>> {
    match address {
        Endpoint::Tcp(address) => {
            let stream = connected(TcpStream::connect(address)).await?;
            let _ = stream.set_nodelay(true);
            speak(stream).await
        }
        Endpoint::From(namespace, address) => {
            let stream = connected(connect_from(namespace, *address)).await?;
            let _ = stream.set_nodelay(true);
            speak(stream).await
        }
        Endpoint::Unix(path) => speak(connected(UnixStream::connect(path)).await?).await,
    }
}

/// Connects from a namespace, on a thread of its own: a connection stays in the namespace in which it was made,
/// whichever thread uses it, and threads of the pool stay in this one.
pub(crate) async fn connect_from(namespace: &'static Path, address: SocketAddr) -> io::Result<TcpStream> {
    let (made, stream) = oneshot::channel();
    std::thread::spawn(move || {
        let connect = || -> io::Result<_> {
            setns(File::open(namespace)?, CloneFlags::CLONE_NEWNET)?;
            let stream = std::net::TcpStream::connect_timeout(&address, CONNECT_LIMIT)?;
            stream.set_nonblocking(true)?;
            Ok(stream)
        };
        // The receiver is gone if the connection took too long.
        let _ = made.send(connect());
    });
    TcpStream::from_std(stream.await.map_err(io::Error::other)??)
}

async fn connected<S>(connect: impl Future<Output = io::Result<S>>) -> io::Result<S> {
    timeout(CONNECT_LIMIT, connect)
        .await
        .unwrap_or_else(|_| Err(io::Error::new(io::ErrorKind::TimedOut, "no connection in time")))
}

/// Starts HTTP on a connected stream.
///
/// # Errors
/// When the stream fails.
pub async fn speak(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
) -> io::Result<SendRequest<Full<Bytes>>> {
    let (sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
    // The task ends with the sender.
    tokio::spawn(connection.with_upgrades());
    Ok(sender)
}

/// A complete answer.
#[derive(Debug)]
pub struct HttpResponse {
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub bytes: Bytes,
    /// The body as JSON; null if it is none.
    pub json: Value,
}

impl HttpResponse {
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    /// Returns the answer if it has `status`.
    ///
    /// # Panics
    /// When it has another status: the test then fails with the daemon's message.
    pub fn expect(self, status: u16) -> Self {
        let body = String::from_utf8_lossy(&self.bytes);
        assert_eq!(self.status.as_u16(), status, "{body}");
        self
    }
}

/// Sends one request over a connection of its own, and reads the complete answer.
///
/// # Errors
/// When there is no connection, or no complete answer.
pub async fn send(
    to: &Endpoint,
    method: Method,
    path: &str,
    headers: &[(&str, &str)],
    body: Bytes,
) -> Result<HttpResponse> {
    let (parts, body) = open(to, method, path, headers, body).await?.into_parts();
    let bytes = body.collect().await?.to_bytes();
    let json = serde_json::from_slice(&bytes).unwrap_or(Value::Null);
    Ok(HttpResponse { status: parts.status, headers: parts.headers, bytes, json })
}

/// Returns the head of an answer, whose body may never end or whose connection may be upgraded.
///
/// # Errors
/// When there is no connection, or no answer.
pub async fn open(
    to: &Endpoint,
    method: Method,
    path: &str,
    headers: &[(&str, &str)],
    body: Bytes,
) -> Result<Response<Incoming>> {
    let mut request = Request::builder().method(method).uri(path).header("host", to.to_string());
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    Ok(connect(to).await?.send_request(request.body(Full::new(body))?).await?)
}
