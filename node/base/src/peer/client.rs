//! The HTTP client for all requests to other daemons.
//!
//! [`Peer::send`] opens one connection per request. The connection closes when the request is cancelled or its response is dropped.

use std::io;
use std::sync::OnceLock;
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use futures::future::BoxFuture;
use holm_model::NodeId;
use holm_model::secret::Digest;
use holm_trust::{NodeKey, Stream, Trust, connect_pinned};
use http_body_util::{BodyExt, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::{AUTHORIZATION, HOST, HeaderValue};
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use nix::sys::socket::{setsockopt, sockopt};
use tokio::net::TcpStream;

use crate::access::access_token::TOKEN_PREFIX;

/// The REST service of another daemon, and how the two authenticate each other.
#[derive(Clone, Copy)]
pub enum Peer<'a> {
    /// A node of this cluster. The connection is encrypted unless the cluster is open.
    Member { trust: &'a Trust, node: NodeId, address: &'a str },
    /// A node of this cell's top. An open top has no certificate authority and therefore no fingerprint.
    Top { address: &'a str, fingerprint: Option<Digest>, secret: &'a str },
}

/// Time limits of one request.
#[derive(Clone, Copy)]
pub struct Timeouts {
    pub connect: Duration,
    /// For sending the request and receiving the head of the response.
    pub response: Duration,
}

impl Timeouts {
    pub const DEFAULT: Self = Self { connect: Duration::from_secs(10), response: Duration::from_secs(10) };
}

impl Peer<'_> {
    /// Sends `request`, with the `Host` header and the credential that this peer needs. The response can be an upgrade.
    ///
    /// # Errors
    /// When the peer cannot be reached, is not the expected node, or does not respond in time.
    pub async fn send(self, request: Request<Body>, timeouts: Timeouts) -> io::Result<Response<Incoming>> {
        let stream = self.open(timeouts).await?;
        self.send_on(stream, request, timeouts).await
    }

    /// The first half of [`Self::send`], for a caller that needs the socket.
    pub async fn open(self, timeouts: Timeouts) -> io::Result<Stream<TcpStream>> {
        let (Self::Member { address, .. } | Self::Top { address, .. }) = self;
        let stream = tokio::time::timeout(timeouts.connect, self.connect(address)).await;
        stream.map_err(|_| timed_out("the connection timed out"))?
    }

    pub async fn send_on(
        self,
        stream: Stream<TcpStream>,
        mut request: Request<Body>,
        timeouts: Timeouts,
    ) -> io::Result<Response<Incoming>> {
        self.add_headers(&mut request)?;
        let mut sender = start_http(stream).await?;
        let response = tokio::time::timeout(timeouts.response, sender.send_request(request)).await;
        response.map_err(|_| timed_out("the request timed out"))?.map_err(io::Error::other)
    }

    pub(super) fn add_headers(self, request: &mut Request<Body>) -> io::Result<()> {
        let value = |text: &str| HeaderValue::from_str(text).map_err(io::Error::other);
        let (Self::Member { address, .. } | Self::Top { address, .. }) = self;
        request.headers_mut().insert(HOST, value(address)?);
        if let Self::Top { secret, .. } = self {
            request.headers_mut().insert(AUTHORIZATION, value(&format!("Bearer {TOKEN_PREFIX}{secret}"))?);
        }
        Ok(())
    }

    async fn connect(self, address: &str) -> io::Result<Stream<TcpStream>> {
        static KEY: OnceLock<NodeKey> = OnceLock::new();
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        match self {
            Self::Member { trust, node, .. } => trust.connect(stream, node).await,
            Self::Top { fingerprint, .. } => {
                detect_dead_link(&stream)?;
                match fingerprint {
                    Some(pin) => connect_pinned(stream, pin, KEY.get_or_init(NodeKey::generate)).await,
                    None => Ok(Stream::plain(stream)),
                }
            }
        }
    }
}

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
pub(super) async fn start_http(stream: Stream<TcpStream>) -> io::Result<SendRequest<Body>> {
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

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn dropped_response_closes_a_stalled_connection() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let server = async {
            let mut stream = BufReader::new(listener.accept().await.unwrap().0);
            let mut head = String::new();
            while !head.ends_with("\r\n\r\n") {
                assert_ne!(stream.read_line(&mut head).await.unwrap(), 0);
            }
            stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\npart").await.unwrap();
            assert_eq!(stream.read(&mut [0]).await.unwrap_or(0), 0);
            head
        };
        let client = async {
            let top = Peer::Top { address: &address, fingerprint: None, secret: "abc" };
            let mut response = top.send(Request::new(Body::empty()), Timeouts::DEFAULT).await.unwrap();
            assert!(response.body_mut().frame().await.is_some());
        };
        let (head, ()) = tokio::join!(server, client);
        assert!(head.contains(&format!("host: {address}\r\n")), "{head}");
        assert!(head.contains("authorization: Bearer holm_abc\r\n"), "{head}");
    }
}
