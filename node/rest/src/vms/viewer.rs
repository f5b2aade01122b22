//! The client of a console or a screen. Browsers use a WebSocket, and other programs a plain upgrade.

use axum::extract::Request;
use axum::response::Response;
use holm_node_ops::Result;
use holm_node_server::framing::GuestError;
use holm_node_server::upgrade;
use holm_node_server::websocket::Handshake;
use tokio::net::UnixStream;

pub struct Viewer {
    protocol: &'static str,
    websocket: Option<Handshake>,
}

impl Viewer {
    /// Refuses a request without either upgrade, and then advises `command`.
    pub fn of(request: &Request, protocol: &'static str, command: &str) -> Result<Self> {
        let websocket = Handshake::of(request.headers(), protocol)?;
        if websocket.is_none() {
            upgrade::require(request.headers(), protocol, command)?;
        }
        Ok(Self { protocol, websocket })
    }

    /// Relays bytes without parsing them, until one side leaves or the client's credential ends.
    pub fn join(self, request: Request, guest: UnixStream) -> Response {
        match self.websocket {
            Some(handshake) => handshake.join(request, guest),
            None => upgrade::join(request, self.protocol, guest, GuestError::Ends),
        }
    }
}
