//! Uploads a file in parts to one node, which makes an image of it: streamed, never held in memory. After a lost
//! connection the upload continues with the bytes that the node has not received; another node starts from the
//! beginning.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use holm_api::{Code, Upload as Received, header};
use http_body_util::BodyExt;
use hyper::header::{CONTENT_LENGTH, CONTENT_TYPE};
use hyper::{Method, Request};
use serde::de::DeserializeOwned;
use tokio::time::{interval, sleep};
use uuid::Uuid;

use super::attempts::{ApiResponse, Attempt, classify, idempotent, read};
use super::failures::FailureLog;
use super::transport::{Body, Connection, Failure, whole};
use super::{Client, Endpoint, path};
use crate::error::Error;

/// An upload on which no byte moves for this long has failed.
const STALL_LIMIT: Duration = Duration::from_secs(60);
/// A node that has all bytes brings them to its disk within this time.
const SYNC_LIMIT: Duration = Duration::from_secs(600);
/// After this long without a connection in the middle of a file, the next node is tried.
const CUT_LIMIT: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_secs(1);
/// Time limit for a node to make the disk of a large image, which takes minutes.
const MAKING_LIMIT: Duration = Duration::from_secs(3600);

/// A file to upload.
pub struct Upload {
    /// Derived from the file, so that a repeated command continues the upload.
    pub id: Uuid,
    /// None for data from a pipe.
    pub size_bytes: Option<u64>,
    /// Bytes that the node has received, or that are on their way.
    pub sent_bytes: Arc<AtomicU64>,
}

impl Upload {
    fn target(&self) -> String {
        format!("/v1/uploads/{}", self.id)
    }
}

impl Client {
    /// Uploads a file, whose bytes from any offset on `part` returns. Returns the index of the node that received all
    /// of it.
    ///
    /// # Errors
    /// The node's problem, [`Error::Unreachable`], and what `part` fails with.
    pub async fn send(
        &self,
        upload: &Upload,
        mut part: impl FnMut(u64) -> Result<Body, Error>,
    ) -> Result<usize, Error> {
        let mut failures = FailureLog::default();
        for at in self.order() {
            let endpoint = &self.endpoints[at];
            let (mut most, mut moved) = (0, Instant::now());
            loop {
                let failure = match self.send_rest(endpoint, upload, &mut part).await? {
                    Ok(Ok(())) => {
                        self.current.store(at, Ordering::Relaxed);
                        return Ok(at);
                    }
                    Ok(Err(problem)) => return Err(Error::Problem(problem)),
                    Err(failure) => failure,
                };
                let sent = upload.sent_bytes.load(Ordering::Relaxed);
                if sent > most {
                    (most, moved) = (sent, Instant::now());
                }
                // No server has ever listened there.
                let is_permanent = most == 0 && !failure.is_transient();
                failures.add(endpoint, failure);
                if is_permanent || moved.elapsed() > CUT_LIMIT {
                    break;
                }
                sleep(PAUSE).await;
            }
        }
        Err(failures.into_error(""))
    }

    /// Asks `endpoint` how many bytes it has, and sends the rest.
    async fn send_rest(
        &self,
        endpoint: &Endpoint,
        upload: &Upload,
        part: &mut impl FnMut(u64) -> Result<Body, Error>,
    ) -> Result<Attempt<()>, Error> {
        let target = upload.target();
        let received = match self.request_received(endpoint, upload).await {
            Ok(Ok(answer)) => self.parse::<Received>(&answer)?.received_bytes,
            Ok(Err(problem)) if problem.code == Code::NotFound => 0,
            Ok(Err(problem)) => return Ok(Ok(Err(problem))),
            Err(failure) => return Ok(Err(failure)),
        };
        if upload.size_bytes == Some(received) {
            return Ok(Ok(Ok(())));
        }
        upload.sent_bytes.store(received, Ordering::Relaxed);
        let body = part(received)?;
        let request = self.request(&Method::PUT, &format!("{target}?offset={received}"), endpoint);
        let mut request = request.header(CONTENT_TYPE, "application/octet-stream");
        if let Some(size_bytes) = upload.size_bytes {
            request = request.header(CONTENT_LENGTH, size_bytes.saturating_sub(received));
        }
        let sent =
            with_stall_limit(&upload.sent_bytes, upload.size_bytes, self.once(endpoint, request, body)).await;
        Ok(sent
            .map(|answer| match answer {
                // The connection was lost on the way: continue the upload.
                Err(problem) if matches!(problem.code, Code::TruncatedUpload | Code::RangeNotSatisfiable) => {
                    Err(Failure::Unavailable(problem.detail))
                }
                answer => Ok(answer.map(|_| ())),
            })
            .and_then(|answer| answer))
    }

    /// Requests the number of bytes that `endpoint` has of `upload`.
    async fn request_received(&self, endpoint: &Endpoint, upload: &Upload) -> Attempt<ApiResponse> {
        let target = upload.target();
        // A GET of a new upload would appear in the audit log as a refusal. An empty first part starts the upload instead,
        // and is refused only if an earlier command has left bytes to resume from.
        if upload.sent_bytes.load(Ordering::Relaxed) == 0 {
            let request = self.request(&Method::PUT, &format!("{target}?offset=0"), endpoint);
            let request = request.header(CONTENT_TYPE, "application/octet-stream").header(CONTENT_LENGTH, 0);
            match self.once(endpoint, request, whole(Bytes::new())).await? {
                Err(problem) if problem.code == Code::RangeNotSatisfiable => {}
                response => return Ok(response),
            }
        }
        self.once(endpoint, self.request(&Method::GET, &target, endpoint), whole(Bytes::new())).await
    }

    /// Makes one request, with the time limit of making an image.
    async fn once(
        &self,
        endpoint: &Endpoint,
        request: hyper::http::request::Builder,
        body: Body,
    ) -> Attempt<ApiResponse> {
        let request: Request<Body> = request.body(body).expect("targets are encoded and headers are ASCII");
        let mut connection = Connection::open(endpoint).await?;
        let response = connection.send(request, MAKING_LIMIT).await?;
        self.learn_from(response.headers());
        let (status, headers) = (response.status(), response.headers().clone());
        let bytes = read(response, self.retry_limit).await?;
        classify(status, &headers, &bytes).map(|verdict| {
            verdict.map(|()| ApiResponse::Whole {
                endpoint: endpoint.to_string(),
                bytes,
                ticket: super::Ticket::default(),
            })
        })
    }

    /// Has the node `at` use an upload, which `target` names. `look` is the command that shows whether that happened.
    ///
    /// # Errors
    /// As [`Client::write`].
    pub async fn use_upload<T: DeserializeOwned>(
        &self,
        at: usize,
        target: &str,
        sha256: &str,
        look: &str,
    ) -> Result<T, Error> {
        path::check(target)?;
        let (endpoint, key, seen) = (&self.endpoints[at], Uuid::new_v4().to_string(), self.revision());
        let mut failures = FailureLog::default();
        for _ in 0..3 {
            let request = self.request(&Method::POST, target, endpoint).header(header::SHA256, sha256);
            match self.once(endpoint, idempotent(request, Some(&key), seen), whole(Bytes::new())).await {
                Ok(Ok(answer)) => return self.parse(&answer),
                Ok(Err(problem)) => return Err(Error::Problem(problem)),
                Err(failure) => failures.add(endpoint, failure),
            }
            sleep(PAUSE).await;
        }
        Err(failures.into_error(look))
    }

    /// Sends `body` of `size_bytes`, which are counted in `sent_bytes`, to `target`, in one request to the node that answered last.
    ///
    /// # Errors
    /// As [`Client::write`].
    pub async fn put(
        &self,
        target: &str,
        headers: &[(&str, String)],
        sent_bytes: &AtomicU64,
        size_bytes: u64,
        body: Body,
    ) -> Result<(), Error> {
        path::check(target)?;
        let endpoint = self.answered();
        let request = self.request(&Method::PUT, target, endpoint);
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, value));
        let request = request.header(CONTENT_TYPE, "application/octet-stream");
        match with_stall_limit(sent_bytes, Some(size_bytes), self.once(endpoint, request, body)).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(problem)) => Err(Error::Problem(problem)),
            Err(failure) => {
                let mut failures = FailureLog::default();
                failures.add(endpoint, failure);
                Err(failures.into_error(""))
            }
        }
    }

    /// Has the node that answered last delete an upload that was not finished.
    pub async fn delete_unfinished_upload(&self, upload: &Upload) {
        self.delete_upload(self.current.load(Ordering::Relaxed), upload).await;
    }

    /// Has the node `at` delete an upload. Without this, the node deletes it after an hour.
    pub async fn delete_upload(&self, at: usize, upload: &Upload) {
        let endpoint = &self.endpoints[at];
        let request = self.request(&Method::DELETE, &upload.target(), endpoint);
        let _ = self.once(endpoint, request, whole(Bytes::new())).await;
    }
}

/// Makes a body of `chunks`, and counts in `sent` the bytes that are taken from it.
pub fn counted(
    chunks: impl futures::Stream<Item = std::io::Result<Bytes>> + Send + 'static,
    sent: Arc<AtomicU64>,
) -> Body {
    let frames = futures::StreamExt::map(chunks, move |chunk| {
        let chunk = chunk?;
        sent.fetch_add(chunk.len() as u64, Ordering::Relaxed);
        Ok(hyper::body::Frame::data(chunk))
    });
    BodyExt::boxed_unsync(http_body_util::StreamBody::new(frames))
}

/// Waits for `answer` as long as bytes of the upload move. All `size_bytes` may be on their way to the disk of the node, which moves
/// none.
async fn with_stall_limit<T>(
    sent_bytes: &AtomicU64,
    size_bytes: Option<u64>,
    answer: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    let mut answer = std::pin::pin!(answer);
    let mut moved = (0, Instant::now());
    let mut tick = interval(Duration::from_secs(1));
    loop {
        tokio::select! {
            answered = &mut answer => return answered,
            _ = tick.tick() => {
                let sent = sent_bytes.load(Ordering::Relaxed);
                let is_sent = size_bytes.is_some_and(|size_bytes| sent >= size_bytes);
                let limit = if is_sent { SYNC_LIMIT } else { STALL_LIMIT };
                if sent != moved.0 {
                    moved = (sent, Instant::now());
                } else if moved.1.elapsed() > limit {
                    return Err(Failure::NoAnswer(format!("no bytes were sent for {} s", limit.as_secs())));
                }
            }
        }
    }
}
