//! Extends the time limit of a request while a top reports a slow link to one of its cells. A node that hangs gets no more time.

use std::time::Duration;

use bytes::Bytes;
use holm_api::Health;
use http_body_util::BodyExt;
use hyper::Request;
use hyper::header::HOST;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::endpoint::Endpoint;
use super::transport::{Connection, Failure, whole};

/// The limit for the steps within [`patiently`], which is never reached.
pub const UNLIMITED: Duration = Duration::MAX;
/// The node is consulted so long before the limit.
const LOOKUP: Duration = Duration::from_secs(1);
const EXTRA_S_MAX: u64 = 60;
/// A top can need a probe and a lookup in the cell before the request itself.
const REQUESTS: u32 = 2;

/// Waits for a response of `endpoint`. `limit` is the time on fast links.
pub async fn patiently<T>(
    endpoint: &Endpoint,
    limit: Duration,
    work: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    let began = Instant::now();
    let deadline = Box::pin(async {
        sleep(limit.saturating_sub(LOOKUP)).await;
        let extra = timeout(LOOKUP, extra_time(endpoint)).await.ok().flatten();
        let limit = limit + extra.unwrap_or_default();
        sleep_until(began + limit).await;
        limit
    });
    tokio::select! {
        biased;
        done = work => done,
        limit = deadline => Err(Failure::silent_for(limit)),
    }
}

async fn extra_time(endpoint: &Endpoint) -> Option<Duration> {
    let request =
        Request::get("/health").header(HOST, endpoint.host_header()).body(whole(Bytes::new())).ok()?;
    let mut connection = Connection::open(endpoint).await.ok()?;
    let body = connection.send(request, LOOKUP).await.ok()?.into_body().collect().await.ok()?;
    let seconds = serde_json::from_slice::<Health>(&body.to_bytes()).ok()?.slow_link_s?;
    Some(Duration::from_secs(seconds.min(EXTRA_S_MAX)) * REQUESTS)
}
