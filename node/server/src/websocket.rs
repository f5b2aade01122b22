//! A guest's console or screen over WebSocket (RFC 6455), for browsers. Messages carry raw bytes. Nodes that forward a request pass the
//! WebSocket on unchanged.

use std::time::Duration;

use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue, header};
use axum::response::Response;
use bytes::Bytes;
use futures::{SinkExt, StreamExt};
use holm_api::{Code, frame};
use holm_node_ops::{Failure, Result};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, copy, sink, split};
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message};

use super::session::Session;
use super::upgrade;

const PROTOCOL: &str = "websocket";
/// The largest message from a client.
const MESSAGE_BYTES_MAX: usize = 64 * 1024;
const READ_BYTES: usize = 16 * 1024;
/// Time for the client to confirm the end of the connection.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// A valid request for a WebSocket.
pub struct Handshake {
    accept: HeaderValue,
    /// The subprotocol, if the client offers it. A browser that offers any requires the server to select one.
    subprotocol: Option<&'static str>,
    silence_limit: Option<Duration>,
}

impl Handshake {
    /// Returns none if the request does not ask for a WebSocket.
    ///
    /// # Errors
    /// `invalid_header`.
    pub fn of(headers: &HeaderMap, subprotocol: &'static str) -> Result<Option<Self>> {
        if !upgrade::asks_for(headers, PROTOCOL) {
            return Ok(None);
        }
        let invalid = |field: &str, rule: &str| {
            Failure::new(Code::InvalidHeader, format!("`{field}` {rule}"))
                .field(field)
                .hint("use a WebSocket client that follows RFC 6455")
        };
        if headers.get(header::SEC_WEBSOCKET_VERSION).is_none_or(|version| version != "13") {
            return Err(invalid("Sec-WebSocket-Version", "must be 13"));
        }
        let key = headers.get(header::SEC_WEBSOCKET_KEY).filter(|key| key.len() == 24);
        let key = key.ok_or_else(|| invalid("Sec-WebSocket-Key", "must be 16 bytes in base64"))?;
        Ok(Some(Self {
            accept: derive_accept_key(key.as_bytes()).parse().expect("base64 is a valid header value"),
            subprotocol: upgrade::lists(headers, header::SEC_WEBSOCKET_PROTOCOL, subprotocol)
                .then_some(subprotocol),
            silence_limit: upgrade::silence_limit(subprotocol),
        }))
    }

    /// Joins the client to `guest` as soon as the response is sent, for as long as the client's credential is valid.
    pub fn join<G>(self, mut request: Request, guest: G) -> Response
    where
        G: AsyncRead + AsyncWrite + Send + 'static,
    {
        let client = hyper::upgrade::on(&mut request);
        let session = Session::of(&request);
        holm_vmm::task::spawn(async move {
            if let Ok(client) = client.await {
                Session::during(session, Box::pin(relay(TokioIo::new(client), guest, self.silence_limit)))
                    .await;
            }
        });
        let mut response = upgrade::switch_to(PROTOCOL);
        let headers = response.headers_mut();
        headers.insert(header::SEC_WEBSOCKET_ACCEPT, self.accept);
        if let Some(subprotocol) = self.subprotocol {
            headers.insert(header::SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static(subprotocol));
        }
        response
    }
}

/// Copies both directions until one ends. Each direction waits for its receiver, so the buffers stay small.
async fn relay(
    client: impl AsyncRead + AsyncWrite + Unpin,
    guest: impl AsyncRead + AsyncWrite,
    silence_limit: Option<Duration>,
) {
    let config = WebSocketConfig::default()
        .read_buffer_size(READ_BYTES)
        .write_buffer_size(0)
        .max_write_buffer_size(4 * READ_BYTES)
        .max_frame_size(Some(MESSAGE_BYTES_MAX))
        .max_message_size(Some(MESSAGE_BYTES_MAX));
    let socket = WebSocketStream::from_raw_socket(client, Role::Server, Some(config)).await;
    let ((mut to_client, mut from_client), (mut from_guest, mut to_guest)) = (socket.split(), split(guest));
    let downward = async {
        let mut buffer = vec![0; READ_BYTES];
        loop {
            let message = match timeout(frame::KEEP_ALIVE_AFTER, from_guest.read(&mut buffer)).await {
                // Reverse proxies close idle connections.
                Err(_) => Message::Ping(Bytes::new()),
                // The guest's socket is reset when the VM stops with unread input.
                Ok(Ok(0) | Err(_)) => return Some((CloseCode::Normal, "the guest's output has ended")),
                Ok(Ok(length)) => Message::binary(buffer[..length].to_vec()),
            };
            if silence_limit.is_some() && message.is_binary() {
                // On a slow link, the pongs then continue while a large picture arrives.
                to_client.send(Message::Ping(Bytes::new())).await.ok()?;
            }
            to_client.send(message).await.ok()?;
        }
    };
    let upward = async {
        loop {
            match timeout(silence_limit.unwrap_or(Duration::MAX), from_client.next()).await.ok()?? {
                Ok(message @ (Message::Binary(_) | Message::Text(_))) => {
                    // The other direction reports a guest that has stopped.
                    let _ = to_guest.write_all(&message.into_data()).await;
                }
                Ok(_) => {}
                Err(Error::Capacity(_)) => return Some((CloseCode::Size, "a message is larger than 64 KiB")),
                Err(_) => return None,
            }
        }
    };
    let end = tokio::select! {
        end = downward => end,
        end = upward => end,
    };
    let Some((code, reason)) = end else { return };
    let close = async {
        to_client.send(Message::Close(Some(CloseFrame { code, reason: reason.into() }))).await.ok()?;
        while let Some(Ok(_)) = from_client.next().await {}
        // The rest of a message that is too large is still unread. Closing now would reset the connection, and a node
        // that forwards it could lose the close code.
        let mut socket = to_client.reunite(from_client).ok()?;
        socket.get_mut().shutdown().await.ok()?;
        copy(socket.get_mut(), &mut sink()).await.ok()
    };
    let _ = timeout(CLOSE_TIMEOUT, close).await;
}

#[cfg(test)]
mod tests {
    use tokio::io::duplex;

    use super::*;

    #[tokio::test]
    async fn silent_viewer_is_pinged_and_disconnected() {
        let ((mut client, client_end), (mut guest, guest_end)) = (duplex(64), duplex(64));
        guest.write_all(b"x").await.unwrap();
        Box::pin(relay(client_end, guest_end, Some(Duration::from_millis(200)))).await;
        let mut received = Vec::new();
        client.read_to_end(&mut received).await.unwrap();
        assert_eq!(received, b"\x89\0\x82\x01x");
        assert_eq!(upgrade::silence_limit(holm_api::header::CONSOLE_PROTOCOL), None);
    }
}
