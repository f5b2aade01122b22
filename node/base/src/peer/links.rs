//! The connections that cells have opened to this node of the top. Requests go to a cell over whichever is idle.
//!
//! Only the connections of a cell's newest session are used. The others may have been lost with a router's entry or with the
//! cell's former leader.

use std::collections::BTreeMap;
use std::io::Cursor;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use holm_model::ClusterId;
use holm_model::link::{self, ROUND_TRIP_MAX};
use holm_model::secret::Digest;
use holm_trust::Stream;
use hyper::Response;
use hyper::body::Incoming;
use hyper::client::conn::http1::SendRequest;
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, join, split};
use tokio::net::TcpStream;
use tokio::sync::Notify;
use tokio::time::error::Elapsed;
use tokio::time::{Instant, timeout_at};
use uuid::Uuid;

use super::cell_headers;
use super::frames::{Frames, SILENCE_LIMIT, Socket, disable_tcp_keepalive};
use super::transport::{Transport, handshake};

/// How long a request waits for an idle connection. A cell that is reachable opens one within a round trip or two.
const IDLE_WAIT: Duration = Duration::from_secs(2);

/// Connections to cells.
#[derive(Default)]
pub struct Links {
    cells: Mutex<BTreeMap<ClusterId, CellLinks>>,
}

/// A cell's session. Cells before 0.6.0 have none, and send no frames.
type Session = Option<Uuid>;

#[derive(Default)]
struct CellLinks {
    /// The connections that speak HTTP, oldest first.
    open: Vec<Arc<Connection>>,
    idle: Vec<(Session, SendRequest<Body>)>,
    /// The latest frame on the connections that have ended.
    heard_at: Option<Instant>,
    /// The cell's digest of its site files, and when that last changed.
    sites: Option<(Digest, Instant)>,
    changed: Arc<Notify>,
    round_trip: Duration,
}

impl CellLinks {
    fn session(&self) -> Session {
        self.open.last()?.session
    }

    fn allowance(&self) -> Duration {
        link::allowance(self.round_trip)
    }

    fn note_round_trip(&mut self, measured: Duration) {
        if measured <= ROUND_TRIP_MAX {
            self.round_trip = measured;
        }
    }

    fn take_idle(&mut self) -> Option<(Session, SendRequest<Body>)> {
        self.idle.retain(|(_, sender)| sender.is_ready());
        let newest = self.idle.iter().rposition(|(session, _)| *session == self.session())?;
        Some(self.idle.remove(newest))
    }
}

struct Connection {
    session: Session,
    frames: Option<Arc<Frames>>,
}

impl Connection {
    fn heard_at(&self) -> Option<Instant> {
        self.frames.as_deref().map(Frames::heard_at)
    }
}

/// Removes a connection from the open ones when it is dropped.
struct OpenGuard<'a>(&'a Links, ClusterId, Arc<Connection>);

impl Drop for OpenGuard<'_> {
    fn drop(&mut self) {
        self.0.with(self.1, |links| {
            links.open.retain(|it| !Arc::ptr_eq(it, &self.2));
            links.idle.retain(|(_, sender)| !sender.is_closed());
            links.heard_at = links.heard_at.max(self.2.heard_at());
            links.changed.notify_waiters();
        });
    }
}

/// Why a cell did not answer.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Nothing was sent.
    #[error("the cell has no connection to this node")]
    Away,
    /// The request may have had its effect.
    #[error("the connection ended before the cell responded: {0}")]
    Lost(hyper::Error),
}

impl Links {
    /// Sends requests over a connection that `cell` has opened. Returns when the connection ends. `patience` is the time within
    /// which the cell must send a frame.
    pub async fn serve(
        &self,
        cell: ClusterId,
        upgraded: Upgraded,
        session: Session,
        patience: impl Fn() -> Duration,
    ) {
        if session.is_none() {
            return self.serve_http(cell, Box::new(upgraded), Connection { session, frames: None }).await;
        }
        let (frames, http, driver) = Frames::over(without_keepalive(upgraded));
        let connection = Connection { session, frames: Some(frames.clone()) };
        let drive = async {
            tokio::select! {
                biased;
                () = frames.measure(|took| self.with(cell, |links| links.note_round_trip(took))) => {}
                // An error also fails the request that uses the connection.
                _ = driver => {}
                () = frames.until_silent(|| patience().max(SILENCE_LIMIT)) => {}
            }
        };
        tokio::join!(drive, self.serve_http(cell, Box::new(TokioIo::new(http)), connection));
    }

    async fn serve_http(&self, cell: ClusterId, transport: Box<dyn Transport>, connection: Connection) {
        let Ok((mut sender, driver)) = handshake(transport).await else { return };
        let (session, connection) = (connection.session, Arc::new(connection));
        self.with(cell, |links| links.open.push(connection.clone()));
        let _open = OpenGuard(self, cell, connection);
        // A connection that is not ready is discarded, and this one becomes ready only after it has been polled.
        let add = async {
            if sender.ready().await.is_ok() {
                self.add(cell, session, sender);
            }
        };
        tokio::join!(driver, add);
    }

    /// Adds a connection on which no request is in progress.
    fn add(&self, cell: ClusterId, session: Session, sender: SendRequest<Body>) {
        self.with(cell, |links| {
            links.idle.push((session, sender));
            links.changed.notify_waiters();
        });
    }

    /// The extra time for a request to the cell.
    pub fn allowance(&self, cell: ClusterId) -> Duration {
        self.with(cell, |links| links.allowance())
    }

    pub fn longest_allowance(&self) -> Duration {
        let cells = self.cells.lock();
        cells.values().filter(|it| !it.open.is_empty()).map(CellLinks::allowance).max().unwrap_or_default()
    }

    /// Limits the time of a request to the cell. `limit` is the time on a fast link.
    ///
    /// # Errors
    /// When the time has passed.
    pub fn within<F: Future>(
        &self,
        cell: ClusterId,
        limit: Duration,
        work: F,
    ) -> impl Future<Output = Result<F::Output, Elapsed>> + use<F> {
        tokio::time::timeout(limit + self.allowance(cell), work)
    }

    /// Whether the cell has had a connection to this process.
    pub fn has_connected(&self, cell: ClusterId) -> bool {
        self.with(cell, |links| !links.open.is_empty() || links.heard_at.is_some())
    }

    /// The time of the cell's latest frame.
    pub fn heard_at(&self, cell: ClusterId) -> Option<Instant> {
        self.with(cell, |links| links.open.iter().filter_map(|it| it.heard_at()).chain(links.heard_at).max())
    }

    pub fn session(&self, cell: ClusterId) -> Session {
        self.with(cell, |links| links.session())
    }

    pub async fn until_new_session(&self, cell: ClusterId, former: Session) {
        self.until(cell, |links| (links.session() != former).then_some(())).await;
    }

    /// Stores the digest of the cell's site files, or that it is unknown.
    pub fn note_sites(&self, cell: ClusterId, digest: Option<Digest>) {
        self.with(cell, |links| {
            if links.sites.map(|(known, _)| known) != digest {
                links.sites = digest.map(|it| (it, Instant::now()));
            }
        });
    }

    /// None if the cell would not announce a change.
    pub fn sites_unchanged_since(&self, cell: ClusterId) -> Option<Instant> {
        self.with(cell, |links| links.sites.map(|(_, since)| since))
    }

    /// Sends `request` to the cell. The connection is used again once the answer was read.
    ///
    /// # Errors
    /// When the cell does not answer.
    pub async fn send(
        self: &Arc<Self>,
        cell: ClusterId,
        mut request: Request,
    ) -> Result<Response<Incoming>, Error> {
        let deadline = Instant::now() + IDLE_WAIT + self.allowance(cell) * 2 / 3;
        loop {
            let idle = timeout_at(deadline, self.until(cell, CellLinks::take_idle)).await;
            let (session, mut sender) = idle.map_err(|_| Error::Away)?;
            match sender.try_send_request(request).await {
                Ok(mut response) => {
                    *response.headers_mut() = cell_headers::filtered(response.status(), response.headers());
                    let links = Arc::clone(self);
                    holm_vmm::task::spawn(async move {
                        if sender.ready().await.is_ok() {
                            links.add(cell, session, sender);
                        }
                    });
                    return Ok(response);
                }
                // The cell closed the connection while it was idle.
                Err(mut error) => match error.take_message() {
                    Some(unsent) => request = unsent,
                    None => return Err(Error::Lost(error.into_error())),
                },
            }
        }
    }

    async fn until<T>(&self, cell: ClusterId, find: impl Fn(&mut CellLinks) -> Option<T>) -> T {
        let changed = self.with(cell, |links| links.changed.clone());
        loop {
            let mut notified = pin!(changed.notified());
            notified.as_mut().enable();
            if let Some(found) = self.with(cell, &find) {
                return found;
            }
            notified.await;
        }
    }

    fn with<T>(&self, cell: ClusterId, work: impl FnOnce(&mut CellLinks) -> T) -> T {
        work(self.cells.lock().entry(cell).or_default())
    }
}

pub(super) fn without_keepalive(upgraded: Upgraded) -> Box<dyn Socket> {
    match upgraded.downcast::<TokioIo<Stream<TcpStream>>>() {
        Ok(parts) => {
            disable_tcp_keepalive(parts.io.inner().socket());
            let (reader, writer) = split(parts.io.into_inner());
            Box::new(join(Cursor::new(parts.read_buf).chain(reader), writer))
        }
        // Cells use no other listener unless a proxy leads there.
        Err(other) => Box::new(TokioIo::new(other)),
    }
}
