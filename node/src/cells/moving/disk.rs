//! Passes the disk of a stopped VM from its cell to its copy in the new cell.

use std::io;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::extract::Request;
use holm_api::{BackupPart, BackupParts, BackupProgress, BeginRestore, VmBackup, header as holm};
use http_body_util::{BodyExt, Limited};
use hyper::body::Incoming;
use hyper::header::{CONTENT_TYPE, HOST};
use hyper::{Method, Response};
use serde::de::IgnoredAny;

use super::Halt;
use crate::cells::errand::{Speaker, TIMEOUT, Trouble};

/// Time limit for the copy of a disk or an image. A dead connection is noticed much sooner, by TCP keepalive.
pub const COPYING: Duration = Duration::from_secs(7 * 24 * 3600);
/// Largest refusal of a cell, in bytes.
const PROBLEM_MAX: usize = 1 << 20;

/// The body of a backup, part by part.
struct Source {
    body: Incoming,
    parts: BackupParts,
    /// The reason why the cell cannot send the disk, as opposed to a lost connection.
    failure: Arc<OnceLock<String>>,
}

impl Source {
    async fn next(&mut self) -> io::Result<BackupPart> {
        loop {
            match self.parts.next_part() {
                Ok(Some(BackupPart::News(BackupProgress::Failed { detail, .. }))) | Err(detail) => {
                    return Err(self.fail(detail));
                }
                Ok(Some(part)) => return Ok(part),
                Ok(None) => {}
            }
            let frame = self.body.frame().await.ok_or_else(|| io::Error::other("the disk ended early"))?;
            if let Ok(bytes) = frame.map_err(io::Error::other)?.into_data() {
                self.parts.push(&bytes);
            }
        }
    }

    fn fail(&self, why: String) -> io::Error {
        io::Error::other(self.failure.get_or_init(|| why).clone())
    }

    /// The record, which comes before the disk.
    async fn record(&mut self) -> io::Result<VmBackup> {
        loop {
            match self.next().await? {
                BackupPart::News(BackupProgress::Vm(record)) => return Ok(*record),
                BackupPart::News(_) => {}
                BackupPart::Disk(_) => return Err(self.fail("the disk came before the record".to_owned())),
            }
        }
    }
}

impl Speaker {
    /// Copies the disk of the VM at `path`, if it has one, from this cell to `there`.
    pub(super) async fn copy_disk(
        &self,
        there: &Speaker,
        path: &str,
        restore: Option<BeginRestore>,
    ) -> Result<(), Halt> {
        let body = self.open(Method::GET, &format!("{path}/backup"), &[], Body::empty()).await?.into_body();
        let failure = Arc::new(OnceLock::new());
        let source = Source { body, parts: BackupParts::default(), failure: failure.clone() };
        self.send_disk(there, path, source, restore).await.map_err(|trouble| match failure.get() {
            Some(why) => Halt::abandon(why),
            None => trouble.into(),
        })
    }

    /// Sends the disk on as it comes from the VM's cell. A body that ends early leaves no disk.
    async fn send_disk(
        &self,
        there: &Speaker,
        path: &str,
        mut source: Source,
        restore: Option<BeginRestore>,
    ) -> Result<(), Trouble> {
        let backup = source.record().await.map_err(|error| Trouble::Away(error.to_string()))?;
        if let Some(mut restore) = restore {
            // Only now is it known whether there is a disk. A restore without one releases the copy at once.
            restore.disk_sha256.take_if(|_| backup.disk_bytes.is_none());
            let (path, headers) = (format!("{path}/restore"), [(holm::CALLER, there.caller())]);
            there.ask::<IgnoredAny>(Method::PUT, &path, &headers, Some(&restore), TIMEOUT).await?;
        }
        let Some(total) = backup.disk_bytes else { return Ok(()) };
        self.copied.total.store(total, Ordering::Relaxed);
        self.copied.done.store(0, Ordering::Relaxed);
        let bytes =
            futures::stream::try_unfold((source, self.copied.clone()), |(mut source, copied)| async {
                loop {
                    match source.next().await? {
                        BackupPart::Disk(bytes) => return Ok(Some((Bytes::from(bytes), (source, copied)))),
                        BackupPart::News(BackupProgress::End) => return Ok::<_, io::Error>(None),
                        BackupPart::News(BackupProgress::Sent { done_bytes }) => {
                            copied.done.store(done_bytes, Ordering::Relaxed);
                        }
                        BackupPart::News(_) => {}
                    }
                }
            });
        let headers = [(holm::SHA256, "none".to_owned())];
        there.open(Method::PUT, &format!("{path}/disk"), &headers, Body::from_stream(bytes)).await.map(drop)
    }

    /// Sends a request whose body or response is a disk or an image.
    pub(super) async fn open(
        &self,
        method: Method,
        path: &str,
        headers: &[(&'static str, String)],
        body: Body,
    ) -> Result<Response<Incoming>, Trouble> {
        let away = |error: &dyn std::fmt::Display| Trouble::Away(error.to_string());
        let mut request = Request::builder().method(method).uri(path).header(HOST, "cell");
        request =
            request.header(holm::CALLER, self.caller()).header(CONTENT_TYPE, "application/octet-stream");
        for (name, value) in headers {
            request = request.header(*name, value);
        }
        let request = request.body(body).map_err(|error| away(&error))?;
        let sent = tokio::time::timeout(COPYING, self.links.send(self.cell, request)).await;
        let response = sent.map_err(|error| away(&error))?.map_err(|error| away(&error))?;
        if response.status().is_success() {
            return Ok(response);
        }
        let status = response.status();
        let answer = Limited::new(response.into_body(), PROBLEM_MAX).collect().await;
        let problem = answer.ok().and_then(|answer| serde_json::from_slice(&answer.to_bytes()).ok());
        Err(problem.map_or_else(
            || Trouble::Away(format!("it answered {status}")),
            |problem| Trouble::Refused(Box::new(problem)),
        ))
    }
}
