//! Signed requests to the store, retried while a failure may be temporary.

use std::io::{self, ErrorKind, Read};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use holm_http_client::http::header::ETAG;
use holm_http_client::http::{HeaderMap, Request, Response};
use holm_http_client::{Agent, AsSendBody, Body, SendBody};
use parking_lot::Mutex;
use rusty_s3::{Credentials, S3Action};

use super::failure::Failure;
use super::part::Part;
use super::unfinished::OpenUploads;
use crate::link::{Link, Paced};

/// How long a signature is valid.
const VALID: Duration = Duration::from_secs(3600);
/// The longest XML response that is read, in bytes.
const RESPONSE_MAX: u64 = 16 << 20;
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(10);
/// The retry time for cleanup, and for a store that has not responded yet, whose address is probably wrong.
pub const BRIEFLY: Duration = Duration::from_secs(10);
/// An attempt that lasts this long has transferred data, because a silent connection fails sooner.
const LONG_ATTEMPT: Duration = Duration::from_secs(180);
/// How often a long attempt restarts the retry time of one request.
const LONG_ATTEMPTS_MAX: u32 = 5;

pub struct Client {
    agent: Agent,
    pub bucket: rusty_s3::Bucket,
    pub credentials: Credentials,
    /// How long one request is retried.
    pub retry_for: Duration,
    pub link: Arc<Link>,
    pub open_uploads: Mutex<OpenUploads>,
    /// Whether the store is known to exist, so that requests get the full retry time.
    pub(super) has_responded: AtomicBool,
}

impl Client {
    pub fn new(agent: Agent, bucket: rusty_s3::Bucket, credentials: Credentials, link: Arc<Link>) -> Self {
        Self {
            agent,
            bucket,
            credentials,
            retry_for: link.retry_for,
            link,
            open_uploads: Mutex::default(),
            has_responded: false.into(),
        }
    }

    /// Calls `attempt` until it succeeds, fails permanently, or has failed for `limit`.
    pub fn retry<T>(
        &self,
        limit: Duration,
        mut attempt: impl FnMut() -> Result<T, Failure>,
    ) -> io::Result<T> {
        let endpoint = self.bucket.base_url().origin().ascii_serialization();
        let (mut pause, mut first_failure, mut long_attempts) = (FIRST_PAUSE, None, 0);
        let is_cleanup = limit < self.retry_for;
        loop {
            let begun = Instant::now();
            let mut failure = match attempt() {
                Ok(result) => return Ok(result),
                Err(failure) if failure.is_temporary => failure,
                Err(failure) => return Err(failure.into_error(&endpoint)),
            };
            self.link.check()?;
            // On a slow link, sending one part can take longer than the whole retry time.
            if begun.elapsed() > LONG_ATTEMPT && long_attempts < LONG_ATTEMPTS_MAX {
                (first_failure, long_attempts) = (None, long_attempts + 1);
            }
            let limit =
                limit.min(if self.has_responded.load(Ordering::Relaxed) { self.retry_for } else { BRIEFLY });
            let failing = first_failure.get_or_insert_with(Instant::now).elapsed();
            let left = limit.saturating_sub(failing);
            if left.is_zero() {
                // The next VM of the command does not wait as long for a store that is gone. A brief failure does not
                // prove that it is.
                if !is_cleanup {
                    self.has_responded.store(false, Ordering::Relaxed);
                }
                failure.text += &format!(" (retried for {})", rounded(failing));
                return Err(failure.into_error(&endpoint));
            }
            if pause == FIRST_PAUSE {
                self.link.warn(&format!(
                    "{endpoint}: {}. Retrying for up to {}",
                    failure.text,
                    rounded(limit)
                ));
            }
            self.link.sleep(pause.min(left))?;
            pause = LONGEST_PAUSE.min(pause * 2);
        }
    }

    /// Sends one request, and returns a successful response whose body is still unread.
    pub fn send<'a, A: S3Action<'a>>(
        &self,
        action: &A,
        headers: &[(&str, &str)],
        body: impl AsSendBody,
    ) -> Result<Response<Body>, Failure> {
        let request = Request::builder().method(A::METHOD.to_str()).uri(action.sign(VALID).as_str());
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        let request =
            request.body(body).map_err(|error| Failure::permanent(format!("invalid request: {error}")))?;
        let mut response = self.agent.run(request).map_err(|error| Failure::transport(&error))?;
        self.has_responded.store(true, Ordering::Relaxed);
        if response.status().is_success() {
            return Ok(response);
        }
        let body = read(&mut response);
        let text = body.as_deref().unwrap_or_default();
        let mut failure = Failure::refusal(response.status(), response.headers(), text, self.bucket.region());
        // Without its body, the meaning of the status is unknown.
        failure.is_temporary |= body.is_err() && failure.kind != ErrorKind::StorageFull;
        Err(failure)
    }

    /// Reads a successful response. A store that fails after it has sent the status 200 reports the error in the body.
    pub fn accept(&self, mut response: Response<Body>) -> Result<(HeaderMap, String), Failure> {
        let body = read(&mut response)?;
        if body.contains("<Error>") || body.contains("<Error ") {
            return Err(Failure::refusal(response.status(), response.headers(), &body, self.bucket.region()));
        }
        Ok((response.into_parts().0.headers, body))
    }

    /// Makes a request whose response is XML. A response that `parse` rejects was cut short, and is retried.
    pub fn fetch<'a, A: S3Action<'a>, T>(
        &self,
        action: &A,
        body: &[u8],
        parse: impl Fn(&str) -> Option<T>,
    ) -> io::Result<T> {
        self.retry(self.retry_for, || {
            let response = match A::METHOD {
                rusty_s3::Method::Post => self.send(action, &[], body)?,
                _ => self.send(action, &[], ())?,
            };
            let (_, text) = self.accept(response)?;
            // Stores send spaces to keep the connection open while they work.
            parse(text.trim_start()).ok_or_else(|| {
                Failure::temporary(
                    "the response is not valid S3 XML. AWS_ENDPOINT_URL must name the store's S3 API",
                )
            })
        })
    }

    /// Uploads a part or a whole object with its checksum, and returns its ETag.
    pub fn put<'a>(&self, action: impl S3Action<'a>, part: &Part) -> io::Result<String> {
        let headers = self.put_for_headers(action, part)?;
        Ok(headers.get(ETAG).and_then(|tag| tag.to_str().ok()).unwrap_or_default().to_owned())
    }

    /// As [`put`](Self::put), and returns the headers of the response.
    pub fn put_for_headers<'a>(&self, mut action: impl S3Action<'a>, part: &Part) -> io::Result<HeaderMap> {
        let (checksum, length) = (part.content_md5(), part.bytes().to_string());
        action.headers_mut().insert("content-md5", checksum.clone());
        let headers = [
            ("content-md5", checksum.as_str()),
            ("content-length", length.as_str()),
            ("expect", "100-continue"),
        ];
        let mut asks_first = false;
        self.retry(self.retry_for, || {
            let content = part.reader().map_err(|error| Failure::permanent(error.to_string()))?;
            let mut content = Paced(&*self.link, content);
            let headers = if asks_first { &headers[..] } else { &headers[..2] };
            let sent = self.send(&action, headers, SendBody::from_reader(&mut content));
            // A full store closes the connection during the upload, which hides its response. The next attempt therefore
            // waits for that response before it sends data. Not every proxy supports this, so attempts alternate.
            asks_first = !asks_first && sent.as_ref().is_err_and(|it| it.kind == ErrorKind::NotConnected);
            let (headers, _) = self.accept(sent?)?;
            Some(headers)
                .filter(|headers| headers.get(ETAG).is_some_and(|tag| tag.to_str().is_ok()))
                .ok_or_else(|| Failure::temporary("the store did not confirm the upload with an ETag"))
        })
    }

    /// Deletes an object, if it exists.
    pub fn delete(&self, key: &str, limit: Duration) -> io::Result<()> {
        self.remove(&self.bucket.delete_object(Some(&self.credentials), key), limit)
    }

    /// Makes a DELETE request, for which a missing target is a success.
    pub fn remove<'a>(&self, action: &impl S3Action<'a>, limit: Duration) -> io::Result<()> {
        match self.retry(limit, || self.accept(self.send(action, &[], ())?)) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }
}

fn rounded(time: Duration) -> humantime::FormattedDuration {
    let millis = time.as_millis() as u64;
    humantime::format_duration(Duration::from_millis(if millis < 1000 {
        millis
    } else {
        millis / 1000 * 1000
    }))
}

fn read(response: &mut Response<Body>) -> io::Result<String> {
    let mut bytes = Vec::new();
    response.body_mut().as_reader().take(RESPONSE_MAX).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
