//! Keeps the line open to one address of the top.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use axum::body::Body;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use holm_model::lines::Statement;
use holm_node_base::peer::frames::{Frames, disable_tcp_keepalive};
use holm_node_base::peer::line::{
    Channel, FromNode, FromTop, ID, MESSAGE_BYTES_MAX, PATH, PING_PERIOD, PING_TIMEOUT, PROTOCOL,
};
use holm_node_base::peer::refusal;
use holm_node_base::peer::uplink::{self, Connection, Security};
use holm_node_base::tasks::Backoff;
use holm_node_cells::exchange::CELL_ID;
use hyper::{Request, StatusCode};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use uuid::Uuid;

use super::calls::Calls;
use super::repairs::Host;
use crate::line::files::Endpoint;

/// With the time for an attempt, this stays below [`holm_model::takeover::QUIET_MS`].
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(10));
/// For an address that refuses this node, or that keeps failing while another one works.
const SLOW_BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(300));

pub struct Line {
    pub id: Uuid,
    pub host: Arc<Host>,
    pub calls: Arc<Calls>,
    pub statement: watch::Sender<Statement>,
    /// The number of open connections.
    pub open: AtomicUsize,
}

struct OpenGuard<'a>(&'a AtomicUsize);

impl Drop for OpenGuard<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}

impl Line {
    pub fn state(&self, statement: Statement) {
        self.statement.send_if_modified(|known| std::mem::replace(known, statement) != *known);
    }

    /// Never returns.
    pub async fn keep(self: Arc<Self>, address: String, endpoint: Endpoint) {
        let mut failures = 0_u32;
        loop {
            let mut is_refused = false;
            match self.connect(&address, &endpoint).await {
                Ok(connection) => {
                    tracing::info!(address, "this node has opened its own line to the top");
                    let ended = self.serve(connection, &endpoint).await;
                    tracing::debug!(address, ?ended, "the line has ended");
                    failures = 0;
                }
                Err(error) => {
                    tracing::debug!(address, %error, "cannot open the line");
                    is_refused = error.kind() == io::ErrorKind::PermissionDenied;
                }
            }
            failures = failures.saturating_add(1);
            let rest = Instant::now() + SLOW_BACKOFF.pause_after(failures);
            sleep(BACKOFF.pause_after(failures)).await;
            while Instant::now() < rest
                && (is_refused || self.open.load(Relaxed) > 0 && !uplink::has_worked(&address))
            {
                sleep(Duration::from_secs(1)).await;
            }
        }
    }

    /// The top may know only an earlier key of this node.
    async fn connect(&self, address: &str, endpoint: &Endpoint) -> io::Result<Connection> {
        let mut error = io::Error::other("this node's key cannot be read");
        for key in self.host.keys() {
            let request =
                Request::get(PATH).header(CELL_ID, endpoint.cell.to_string()).header(ID, self.id.to_string());
            let request = request.body(Body::empty()).map_err(io::Error::other)?;
            let security = Security::Tls { fingerprint: endpoint.fingerprint, key: &key };
            match uplink::upgrade(address, security, PROTOCOL, request).await? {
                Ok((connection, _)) => return Ok(connection),
                Err(response)
                    if matches!(response.status(), StatusCode::UNAUTHORIZED | StatusCode::NOT_FOUND) =>
                {
                    error = io::Error::new(io::ErrorKind::PermissionDenied, refusal(response).await);
                }
                Err(response) => return Err(refusal(response).await),
            }
        }
        Err(error)
    }

    async fn serve(&self, connection: Connection, endpoint: &Endpoint) -> io::Result<()> {
        self.open.fetch_add(1, Relaxed);
        let _open = OpenGuard(&self.open);
        disable_tcp_keepalive(&connection.tcp);
        let (frames, stream, driver) = Frames::over(connection.socket);
        let pings = async {
            loop {
                sleep(PING_PERIOD).await;
                timeout(PING_TIMEOUT, frames.ping()).await?;
            }
        };
        tokio::select! {
            ended = driver => ended,
            ended = pings => ended,
            ended = self.converse(Channel::new(stream), endpoint) => ended,
        }
    }

    async fn converse(&self, mut channel: Channel, endpoint: &Endpoint) -> io::Result<()> {
        let (mut statement, mut replies) = (self.statement.subscribe(), FuturesUnordered::new());
        statement.mark_changed();
        loop {
            let message = tokio::select! {
                Ok(()) = statement.changed() => FromNode::Statement(statement.borrow_and_update().clone()),
                Some(reply) = replies.next() => reply,
                received = channel.receive(MESSAGE_BYTES_MAX) => {
                    let FromTop { id, call } = received?;
                    replies.push(self.calls.start(call, endpoint).map(move |reply| FromNode::Reply { id, reply }));
                    continue;
                }
            };
            channel.send(&message).await?;
        }
    }
}
