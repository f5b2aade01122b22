//! The connections that cells have opened to this node of the top. Requests go to a cell over whichever is idle.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use holm_model::ClusterId;
use hyper::Response;
use hyper::body::Incoming;
use hyper::client::conn::http1::SendRequest;
use hyper::upgrade::Upgraded;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

use super::cell_headers;
use super::client::handshake;

/// How long a request waits for an idle connection. A cell that is reachable opens one within a round trip or two.
const IDLE_WAIT: Duration = Duration::from_secs(2);

/// Connections to cells.
#[derive(Default)]
pub struct Links {
    idle: Mutex<BTreeMap<ClusterId, Vec<SendRequest<Body>>>>,
    added: Notify,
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
    /// Sends requests over a connection that `cell` has opened. Returns when the connection ends.
    pub async fn serve(&self, cell: ClusterId, upgraded: Upgraded) {
        let Ok((mut sender, driver)) = handshake(Box::new(upgraded)).await else { return };
        // A connection that is not ready is discarded, and this one becomes ready only after it has been polled.
        let add = async {
            if sender.ready().await.is_ok() {
                self.add(cell, sender);
            }
        };
        tokio::join!(driver, add);
    }

    /// Adds a connection on which no request is in progress.
    fn add(&self, cell: ClusterId, sender: SendRequest<Body>) {
        self.idle.lock().entry(cell).or_default().push(sender);
        self.added.notify_waiters();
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
        let deadline = Instant::now() + IDLE_WAIT;
        loop {
            let mut sender = self.take(cell, deadline).await.ok_or(Error::Away)?;
            match sender.try_send_request(request).await {
                Ok(mut response) => {
                    *response.headers_mut() = cell_headers::filtered(response.status(), response.headers());
                    let links = Arc::clone(self);
                    holm_vmm::task::spawn(async move {
                        if sender.ready().await.is_ok() {
                            links.add(cell, sender);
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

    async fn take(&self, cell: ClusterId, deadline: Instant) -> Option<SendRequest<Body>> {
        loop {
            let mut added = pin!(self.added.notified());
            added.as_mut().enable();
            if let Some(sender) = self.take_idle(cell) {
                return Some(sender);
            }
            timeout_at(deadline, added).await.ok()?;
        }
    }

    fn take_idle(&self, cell: ClusterId) -> Option<SendRequest<Body>> {
        let mut idle = self.idle.lock();
        let senders = idle.get_mut(&cell)?;
        senders.retain(SendRequest::is_ready);
        let sender = senders.pop();
        if senders.is_empty() {
            idle.remove(&cell);
        }
        sender
    }
}
