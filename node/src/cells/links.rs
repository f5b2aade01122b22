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
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

/// How long a request waits for an idle connection. A cell that is reachable opens one within a round trip or two.
const PATIENCE: Duration = Duration::from_secs(2);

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
    #[error("it has no connection to this node")]
    Away,
    /// The request may have had its effect.
    #[error("the connection ended before its answer: {0}")]
    Lost(hyper::Error),
}

impl Links {
    /// Adds a connection on which no request is under way.
    pub fn add(&self, cell: ClusterId, line: SendRequest<Body>) {
        self.idle.lock().entry(cell).or_default().push(line);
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
        let deadline = Instant::now() + PATIENCE;
        loop {
            let mut line = self.take(cell, deadline).await.ok_or(Error::Away)?;
            match line.try_send_request(request).await {
                Ok(response) => {
                    let links = Arc::clone(self);
                    tokio::spawn(async move {
                        if line.ready().await.is_ok() {
                            links.add(cell, line);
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
            if let Some(line) = self.take_idle(cell) {
                return Some(line);
            }
            timeout_at(deadline, added).await.ok()?;
        }
    }

    fn take_idle(&self, cell: ClusterId) -> Option<SendRequest<Body>> {
        let mut idle = self.idle.lock();
        let lines = idle.get_mut(&cell)?;
        lines.retain(SendRequest::is_ready);
        let line = lines.pop();
        if lines.is_empty() {
            idle.remove(&cell);
        }
        line
    }
}
