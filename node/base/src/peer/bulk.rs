//! Connections that carry migrations and the snapshots of replicated VMs. They share the network with Raft, so they must not
//! fill its queues: see `window`. They are encrypted unless the cluster is open.

mod paced;
mod window;

use std::io;

use axum::body::Body;
use holm_model::NodeId;
use holm_trust::Trust;
use holm_vmm::link::Link;
use hyper::header::{CONNECTION, HOST, UPGRADE};
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::time::{Duration, timeout};

pub use self::paced::Pacer;
use super::client::Timeouts;
use super::transport::{detect_dead_link, handshake, refusal, timed_out};

/// The value of the `Upgrade` header.
pub const PROTOCOL: &str = "holm-migration";
/// The destination may have to wait for its replica before it responds.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// Sends `POST path` to a node, and returns the upgraded connection.
///
/// # Errors
/// When the node cannot be reached or refuses. A refusal has the kind [`io::ErrorKind::Other`] and the node's text.
pub async fn open(trust: &Trust, node: NodeId, address: &str, path: &str, pacer: &Pacer) -> io::Result<Link> {
    let connect = async {
        let socket = TcpStream::connect(address).await?;
        socket.set_nodelay(true)?;
        detect_dead_link(&socket)?;
        trust.connect(pacer.wrap(socket), node).await
    };
    let stream = timeout(Timeouts::DEFAULT.connect, connect).await;
    let stream = stream.map_err(|_| timed_out("the connection timed out"))??;
    let (mut sender, driver) = handshake(Box::new(TokioIo::new(stream))).await?;
    holm_vmm::task::spawn(driver);
    let request = Request::post(path).header(HOST, address).header(CONNECTION, "upgrade");
    let request = request.header(UPGRADE, PROTOCOL).body(Body::empty()).map_err(io::Error::other)?;
    let upgrade = async {
        let response = sender.send_request(request).await.map_err(broken)?;
        if response.status() != StatusCode::SWITCHING_PROTOCOLS {
            return Err(refusal(response).await);
        }
        hyper::upgrade::on(response).await.map_err(broken)
    };
    let upgraded =
        timeout(RESPONSE_TIMEOUT, upgrade).await.map_err(|_| timed_out("the request timed out"))??;
    Ok(Box::new(TokioIo::new(upgraded)))
}

fn broken(error: hyper::Error) -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionAborted, error)
}
