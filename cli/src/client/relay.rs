//! Passes the requests of a browser on to the cluster, and switches to another node when one fails. A request that a node may have
//! received is sent again only if that cannot have a second effect.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use futures::{StreamExt, stream};
use holm_api::header::IDEMPOTENCY_KEY;
use http_body_util::{BodyExt, BodyStream, StreamBody};
use hyper::body::{Body as _, Incoming};
use hyper::header::{AUTHORIZATION, HOST, HeaderValue};
use hyper::http::request::Parts;
use hyper::{Method, Request, Response, StatusCode};
use parking_lot::Mutex;

use super::transport::Connection;
pub use super::transport::{Body, Failure, whole};
use super::{Endpoint, health};

/// The largest body that is kept in memory, so that it can be sent again.
const REPEATABLE_BYTES_MAX: u64 = 1024 * 1024;
/// Uploads and streams have no useful time limit. While one lasts, its node's health is requested at this interval instead.
const PROBE_PERIOD: Duration = Duration::from_secs(3);
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
/// Consecutive failed probes after which a node counts as lost.
const PROBES_MAX: u32 = 2;
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(7 * 24 * 3600);

/// The nodes of one cluster. Requests stay with one node while it works, because unfinished uploads are stored there.
pub struct Relay {
    /// The preferred node comes first.
    endpoints: Mutex<Vec<Endpoint>>,
}

/// The reason why no node responded.
#[derive(Debug, Default)]
pub struct Unanswered {
    pub failures: Vec<(Endpoint, Failure)>,
}

impl Relay {
    pub fn new(endpoints: Vec<Endpoint>) -> Arc<Self> {
        Arc::new(Self { endpoints: Mutex::new(endpoints) })
    }

    /// Sends a request with the login's token. Returns the response, and the node that sent it.
    ///
    /// # Errors
    /// When no node responded.
    pub async fn send(
        self: &Arc<Self>,
        head: Parts,
        body: Incoming,
    ) -> Result<(Response<Incoming>, Endpoint), Unanswered> {
        let mut unanswered = Unanswered::default();
        let is_small = body.size_hint().exact().is_some_and(|bytes| bytes <= REPEATABLE_BYTES_MAX);
        let (kept, mut streamed) = match is_small {
            // After an error the browser has disconnected, and does not read the response.
            true => (body.collect().await.map_err(|_| Unanswered::default())?.to_bytes(), None),
            false => (Bytes::new(), Some(body.map_err(io::Error::other).boxed_unsync())),
        };
        let is_idempotent =
            matches!(head.method, Method::GET | Method::HEAD) || head.headers.contains_key(IDEMPOTENCY_KEY);
        let endpoints = self.endpoints.lock().clone();
        for endpoint in endpoints {
            let attempt = async {
                let mut connection = Connection::open(&endpoint).await?;
                let body = streamed.take().unwrap_or_else(|| whole(kept.clone()));
                tokio::select! {
                    response = connection.send(addressed(&head, &endpoint, body), RESPONSE_TIMEOUT) => response,
                    failure = until_lost(endpoint.clone()) => Err(failure),
                }
            };
            let failure = match Box::pin(attempt).await {
                Ok(response) => {
                    if response.status() == StatusCode::SERVICE_UNAVAILABLE {
                        tokio::spawn(Arc::clone(self).prefer_ready());
                    }
                    return Ok((response, endpoint));
                }
                Err(failure) => failure,
            };
            self.endpoints.lock().sort_by_key(|other| *other == endpoint);
            let may_have_been_sent = !matches!(failure, Failure::NoConnection(_) | Failure::Foreign(_));
            unanswered.failures.push((endpoint, failure));
            if may_have_been_sent && !(is_small && is_idempotent) {
                break;
            }
        }
        Err(unanswered)
    }

    /// Leaves a node that is cut off from the others. The order stays the same if no node is ready.
    async fn prefer_ready(self: Arc<Self>) {
        let endpoints = self.endpoints.lock().clone();
        let reports = join_all(endpoints.iter().map(|endpoint| health::of(endpoint, PROBE_TIMEOUT))).await;
        let mut reports = endpoints.iter().zip(reports);
        if let Some((ready, _)) = reports.find(|(_, report)| report.as_ref().is_ok_and(|it| it.health.ready))
        {
            self.endpoints.lock().sort_by_key(|other| other != ready);
        }
    }
}

fn addressed(head: &Parts, endpoint: &Endpoint, body: Body) -> Request<Body> {
    let mut request = Request::from_parts(head.clone(), body);
    for (name, value) in [(HOST, Some(endpoint.host_header())), (AUTHORIZATION, endpoint.authorization())] {
        match value.and_then(|value| HeaderValue::try_from(value).ok()) {
            Some(value) => request.headers_mut().insert(name, value),
            None => request.headers_mut().remove(name),
        };
    }
    request
}

/// Returns when a node no longer responds. Its connections stay open after it has lost power.
pub async fn until_lost(endpoint: Endpoint) -> Failure {
    let mut failed = 0;
    while failed < PROBES_MAX {
        tokio::time::sleep(PROBE_PERIOD).await;
        failed = if health::of(&endpoint, PROBE_TIMEOUT).await.is_ok() { 0 } else { failed + 1 };
    }
    Failure::NoAnswer("the node has stopped responding".to_owned())
}

/// The body of a response, which ends with an error when its node is lost.
pub fn watched(body: Incoming, endpoint: Endpoint) -> Body {
    let state = (BodyStream::new(body), Box::pin(until_lost(endpoint)));
    let frames = stream::try_unfold(state, |(mut frames, mut lost)| async move {
        let frame = tokio::select! {
            frame = frames.next() => frame.transpose().map_err(io::Error::other)?,
            failure = &mut lost => return Err(io::Error::other(failure)),
        };
        Ok(frame.map(|frame| (frame, (frames, lost))))
    });
    StreamBody::new(frames).boxed_unsync()
}
