//! A connection that serves a series of requests to one peer.

use std::io;
use std::time::{Duration, Instant};

use axum::body::Body;
use bytes::Bytes;
use hyper::Request;
use hyper::client::conn::http1::SendRequest;
use hyper::header::CONTENT_TYPE;

use super::client::{Peer, Timeouts};
use super::json::successful_body;
use super::transport::start_http;

/// An older connection gets no further request, because a router may have forgotten it. The peer closes it when it is idle.
const MAX_AGE: Duration = Duration::from_secs(2);

/// Its owner must drop it when the cluster's keys or its access mode change.
#[derive(Default)]
pub struct KeptConnection(Option<(Instant, SendRequest<Body>)>);

impl KeptConnection {
    /// Posts JSON, and returns the body of the response. The request may arrive twice. The caller limits the time.
    ///
    /// # Errors
    /// When the peer does not respond with 200. The error for 404 has the kind `NotFound`.
    pub async fn post(
        &mut self,
        peer: Peer<'_>,
        path: &str,
        json: Bytes,
        max_bytes: usize,
    ) -> io::Result<Bytes> {
        loop {
            // A request that fails or is cancelled leaves no connection.
            let kept = self.0.take().filter(|(opened_at, _)| opened_at.elapsed() < MAX_AGE);
            let is_new = kept.is_none();
            let (opened_at, mut sender) = match kept {
                Some(kept) => kept,
                None => (Instant::now(), start_http(peer.open(Timeouts::DEFAULT).await?).await?),
            };
            let request = Request::post(path).header(CONTENT_TYPE, "application/json");
            let mut request = request.body(Body::from(json.clone())).map_err(io::Error::other)?;
            peer.add_headers(&mut request)?;
            let response = match sender.ready().await {
                Ok(()) => sender.send_request(request).await,
                Err(error) => Err(error),
            };
            if is_new || response.is_ok() {
                let body = successful_body(response.map_err(io::Error::other)?, max_bytes).await?;
                self.0 = Some((opened_at, sender));
                return Ok(body);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn connection_is_used_again_and_replaced_when_the_peer_closes_it() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let server = async {
            for connection in ["a", "b"] {
                let mut stream = BufReader::new(listener.accept().await.unwrap().0);
                for _ in 0..2 {
                    assert_ne!(stream.read_until(b'}', &mut Vec::new()).await.unwrap(), 0);
                    let response = format!("HTTP/1.1 200 OK\r\ncontent-length: 1\r\n\r\n{connection}");
                    stream.write_all(response.as_bytes()).await.unwrap();
                }
            }
        };
        let client = async {
            let peer = Peer::Top { address: &address, fingerprint: None, secret: "abc" };
            let mut kept = KeptConnection::default();
            for connection in ["a", "a", "b", "b"] {
                assert_eq!(kept.post(peer, "/", Bytes::from_static(b"{}"), 1).await.unwrap(), connection);
            }
        };
        tokio::join!(server, client);
    }
}
