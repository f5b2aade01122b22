//! The HTTP client for all requests to other daemons.
//!
//! [`Peer::send`] opens one connection per request. The connection closes when the request is cancelled or its response is dropped.

use std::io;
use std::time::Duration;

use axum::body::Body;
use holm_model::NodeId;
use holm_model::secret::Digest;
use holm_trust::Trust;
use hyper::body::Incoming;
use hyper::header::{AUTHORIZATION, HOST, HeaderValue};
use hyper::{Request, Response};
use tokio::net::TcpStream;

use super::frames::Socket;
use super::transport::{start_http, timed_out};
use super::uplink::{self, Security};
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
    /// For a member. The time for a top depends on the uplink.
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

    /// The first half of [`Self::send`].
    pub async fn open(self, timeouts: Timeouts) -> io::Result<Box<dyn Socket>> {
        match self {
            Self::Top { address, fingerprint, .. } => {
                Ok(uplink::open(address, Security::of_cell(fingerprint)).await?.socket)
            }
            Self::Member { trust, node, address } => {
                let connect = async {
                    let stream = TcpStream::connect(address).await?;
                    stream.set_nodelay(true)?;
                    trust.connect(stream, node).await
                };
                let stream = tokio::time::timeout(timeouts.connect, connect).await;
                Ok(Box::new(stream.map_err(|_| timed_out("the connection timed out"))??))
            }
        }
    }

    pub async fn send_on(
        self,
        stream: Box<dyn Socket>,
        mut request: Request<Body>,
        timeouts: Timeouts,
    ) -> io::Result<Response<Incoming>> {
        self.add_headers(&mut request)?;
        if let Self::Top { address, .. } = self {
            return uplink::send(address, stream, request, timeouts.response).await;
        }
        let mut sender = start_http(stream).await?;
        let response = tokio::time::timeout(timeouts.response, sender.send_request(request)).await;
        response.map_err(|_| timed_out("the request timed out"))?.map_err(io::Error::other)
    }

    pub fn add_headers(self, request: &mut Request<Body>) -> io::Result<()> {
        let value = |text: &str| HeaderValue::from_str(text).map_err(io::Error::other);
        let (Self::Member { address, .. } | Self::Top { address, .. }) = self;
        request.headers_mut().insert(HOST, value(address)?);
        if let Self::Top { secret, .. } = self {
            request.headers_mut().insert(AUTHORIZATION, value(&format!("Bearer {TOKEN_PREFIX}{secret}"))?);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt;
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
