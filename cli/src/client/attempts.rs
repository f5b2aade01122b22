//! The retry policy of a request over several endpoints: which failures are tried again, where, and for how long.
//!
//! A write that was sent and not answered may have taken effect, so it is repeated with the same key. It
//! carries the revision known *before* it was first sent: should the key meanwhile have left the cluster's
//! window, the cluster refuses the repetition instead of doing it twice.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use bytes::Bytes;
use holm_api::{Code, Problem, header, problem};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::header::{
    ACCEPT, AUTHORIZATION, CONNECTION, CONTENT_TYPE, HOST, HeaderName, IF_MATCH, UPGRADE, USER_AGENT,
};
use hyper::http::request::Builder;
use hyper::{HeaderMap, Method, Request, Response, StatusCode};
use tokio::time::{sleep, timeout};

use super::failures::FailureLog;
use super::slow_link::{UNLIMITED, patiently};
use super::transport::{Body, Connection, Failure, broken, whole};
use super::{Client, Endpoint, Ticket, path};
use crate::error::Error;

/// Pause after a round in which no endpoint could answer, doubled each time.
const PAUSE: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));

/// One request, with all that its attempts need.
pub(super) struct Call {
    pub method: Method,
    pub target: String,
    pub body: Bytes,
    /// The idempotency key of a write; reads have none.
    pub key: Option<String>,
    /// The revision that the record of a write must still have.
    pub matching: Option<u64>,
    /// The command that shows whether a write happened.
    pub look: String,
    /// Whether to leave the answer's body unread, for the caller to read.
    pub open: bool,
    /// The protocol to which the connection is upgraded.
    pub upgrade: Option<&'static str>,
    /// Whether to ask for a stream in frames.
    pub framed: bool,
    /// Whether this dry run only prepares another write.
    pub is_preview: bool,
    /// The goal for which a read requests a ticket.
    pub goal: Option<&'static str>,
}

/// A daemon's answer.
pub(super) enum ApiResponse {
    Whole { endpoint: String, bytes: Bytes, ticket: Ticket },
    Open(Response<Incoming>),
}

/// The result of one attempt: an answer, the cluster's final refusal, or a failure to be tried again.
pub(super) type Attempt<T> = Result<Result<T, Box<Problem>>, Failure>;

impl Call {
    pub fn read(target: &str) -> Self {
        Self {
            method: Method::GET,
            target: target.into(),
            body: Bytes::new(),
            key: None,
            matching: None,
            look: String::new(),
            open: false,
            upgrade: None,
            framed: false,
            is_preview: false,
            goal: None,
        }
    }

    fn request(
        &self,
        client: &Client,
        endpoint: &Endpoint,
        seen: Option<u64>,
        wait: Duration,
    ) -> Request<Body> {
        let mut request = client.request(&self.method, &self.target, endpoint);
        if self.key.is_some() {
            request = request.header(header::PREFER, format!("wait={:.0}", wait.as_secs_f32().max(1.0)));
        }
        if !self.body.is_empty() {
            request = request.header(CONTENT_TYPE, "application/json");
        }
        if let Some(protocol) = self.upgrade {
            request = request.header(CONNECTION, "upgrade").header(UPGRADE, protocol);
        }
        if self.is_preview {
            request = request.header(header::PREVIEW, "true");
        }
        if let Some(goal) = self.goal {
            request = request.header(header::GOAL, goal);
        }
        if self.framed {
            request = request.header(header::FRAMING, holm_api::frame::VERSION);
        }
        if let Some(revision) = self.matching {
            request = request.header(IF_MATCH, format!("\"{revision}\""));
        }
        request = idempotent(request, self.key.as_deref(), seen);
        request
            .body(whole(self.body.clone()))
            .expect("targets are encoded and of bounded length, and headers are ASCII")
    }
}

impl Client {
    /// The headers that all requests to `endpoint` have.
    pub(super) fn request(&self, method: &Method, target: &str, endpoint: &Endpoint) -> Builder {
        let target =
            self.cell().map_or_else(|| target.to_owned(), |cell| holm_api::remote::target(cell, target));
        let mut request = Request::builder()
            .method(method)
            .uri(target)
            .header(HOST, endpoint.host_header())
            .header(USER_AGENT, concat!("holm/", env!("CARGO_PKG_VERSION")))
            .header(ACCEPT, "application/json, text/event-stream, */*");
        if let Some(authorization) = endpoint.authorization() {
            request = request.header(AUTHORIZATION, authorization);
        }
        match &self.project {
            // A file can name any project. The node refuses an invalid name, but it must first fit into a header.
            Some(project) => request.header(
                HeaderName::from_static(header::PROJECT),
                project.escape_debug().to_string().into_bytes(),
            ),
            None => request,
        }
    }
}

/// Adds the headers that make a write take effect once.
pub(super) fn idempotent(mut request: Builder, key: Option<&str>, seen: Option<u64>) -> Builder {
    if let Some(key) = key {
        request = request.header(HeaderName::from_static(header::IDEMPOTENCY_KEY), key);
        if let Some(seen) = seen {
            request = request.header(HeaderName::from_static(header::SEEN), seen);
        }
    }
    request
}

impl Client {
    /// Repeats `call` until a node answers it or the time is over.
    pub(super) async fn exchange(&self, call: Call) -> Result<ApiResponse, Error> {
        path::check(&call.target)?;
        let start = Instant::now();
        let mut seen = call.key.as_ref().and_then(|_| self.revision());
        let mut failures = FailureLog::new(call.key.is_none());
        let mut pause = PAUSE.0;
        loop {
            let mut is_permanent = true;
            for at in self.order() {
                let left = self.retry_limit.saturating_sub(start.elapsed());
                if left.is_zero() && !failures.is_empty() {
                    return Err(failures.explain(&call.look).await);
                }
                // The wait is long enough for a node to say why it cannot answer, and no longer if there are other
                // nodes.
                let wait = if self.endpoints.len() > 1 {
                    self.timeouts.answer
                } else {
                    left.max(self.timeouts.answer)
                };
                match self.attempt(&self.endpoints[at], &call, &mut seen, wait).await {
                    Ok(Ok(answer)) => {
                        self.current.store(at, Ordering::Relaxed);
                        return Ok(answer);
                    }
                    // The key is too old to tell whether an earlier attempt took effect.
                    Ok(Err(problem)) if problem.code == Code::Expired && failures.may_have_happened() => {
                        return Err(failures.into_error(&call.look));
                    }
                    Ok(Err(problem)) => return Err(Error::Problem(problem)),
                    Err(failure) => {
                        is_permanent &= !failure.is_transient();
                        failures.add(&self.endpoints[at], failure);
                    }
                }
            }
            // No server listens, and no earlier attempt may have happened: further waiting would only delay the error.
            let settled = is_permanent && !failures.may_have_happened();
            let left = self.retry_limit.saturating_sub(start.elapsed());
            if settled || left.is_zero() {
                return Err(failures.explain(&call.look).await);
            }
            sleep(pause.min(left)).await;
            pause = (pause * 2).min(PAUSE.1);
        }
    }

    /// Indexes of all endpoints, beginning with the one that answered last.
    pub(super) fn order(&self) -> impl Iterator<Item = usize> + use<> {
        let (first, count) = (self.current.load(Ordering::Relaxed), self.endpoints.len());
        (0..count).map(move |step| (first + step) % count)
    }

    async fn attempt(
        &self,
        endpoint: &Endpoint,
        call: &Call,
        seen: &mut Option<u64>,
        wait: Duration,
    ) -> Attempt<ApiResponse> {
        let (start, limit) = (Instant::now(), wait + self.timeouts.grace);
        let mut connection = Connection::open(endpoint).await?;
        if call.key.is_some() && seen.is_none() {
            match self.request_health(&mut connection, endpoint, limit).await? {
                Ok(report) => *seen = Some(report.health.revision),
                Err(problem) => return Ok(Err(problem)),
            }
        }
        let left = limit.saturating_sub(start.elapsed()).max(Duration::from_millis(100));
        let request = call.request(self, endpoint, *seen, left.saturating_sub(self.timeouts.grace));
        let response = patiently(endpoint, left, connection.send(request, UNLIMITED)).await?;
        self.learn_from(response.headers());
        let status = response.status();
        if call.open && (status.is_success() || status == StatusCode::SWITCHING_PROTOCOLS) {
            return Ok(Ok(ApiResponse::Open(response)));
        }
        let headers = response.headers().clone();
        let bytes = patiently(endpoint, left, read(response, UNLIMITED)).await?;
        classify(status, &headers, &bytes).map(|verdict| {
            verdict.map(|()| ApiResponse::Whole {
                endpoint: endpoint.to_string(),
                bytes,
                ticket: Ticket::of_response(&headers),
            })
        })
    }
}

/// Reads the whole body, within `limit`.
pub(super) async fn read(response: Response<Incoming>, limit: Duration) -> Result<Bytes, Failure> {
    match timeout(limit, response.into_body().collect()).await {
        Ok(Ok(body)) => Ok(body.to_bytes()),
        Ok(Err(error)) => Err(broken(&error)),
        Err(_) => Err(Failure::NoAnswer("timed out while reading the response".into())),
    }
}

/// Judges an answer: the request is done, refused, or has to be tried again.
pub(super) fn classify(status: StatusCode, headers: &HeaderMap, bytes: &[u8]) -> Attempt<()> {
    if status.is_success() {
        return Ok(Ok(()));
    }
    let media_type = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let problem =
        media_type.starts_with(problem::MEDIA_TYPE).then(|| serde_json::from_slice::<Problem>(bytes));
    match problem {
        Some(Ok(problem)) => match problem.code {
            Code::Unavailable => Err(Failure::Unavailable(problem.detail)),
            Code::OutcomeUnknown => Err(Failure::Unknown(problem.detail)),
            _ => Ok(Err(Box::new(problem))),
        },
        _ => Err(Failure::NotHolm(format!("unexpected response with HTTP status {status}"))),
    }
}

#[cfg(test)]
#[path = "attempts_tests.rs"]
mod tests;
