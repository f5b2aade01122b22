//! Passes the disk of a stopped VM from its cell to its copy in the new cell.

use std::io;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};

use axum::body::{Body, Bytes};
use holm_api::{BackupPart, BackupParts, BackupProgress, BeginRestore, VmBackup, header as holm};
use http_body_util::BodyExt;
use hyper::Method;
use hyper::body::Incoming;
use serde::de::IgnoredAny;

use super::error::MoveError;
use crate::client::{CellClient, RequestError, TIMEOUT};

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
            let frame = self
                .body
                .frame()
                .await
                .ok_or_else(|| io::Error::other("the transfer of the disk ended early"))?;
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
                BackupPart::Disk(_) => {
                    return Err(self.fail("the cell sent the disk before the VM's record".to_owned()));
                }
            }
        }
    }
}

fn has_options(port: &holm_api::Port) -> bool {
    !port.security_groups.is_empty()
        || !port.extra_addresses.is_empty()
        || port.ingress_bits_per_s.or(port.egress_bits_per_s).is_some()
}

impl CellClient {
    /// Copies the disk of the VM at `path`, if it has one, from this cell to `there`.
    pub(super) async fn copy_disk(
        &self,
        there: &CellClient,
        path: &str,
        vm: &holm_api::Vm,
        restore: BeginRestore,
    ) -> Result<(), MoveError> {
        // A cell of an earlier release has no options, and does not know the parameter.
        let target = match vm.no_seed || vm.initramfs.is_some() || vm.ports.iter().any(has_options) {
            true => format!("{path}/backup?format={}", holm_api::backup::LATEST_FORMAT),
            false => format!("{path}/backup"),
        };
        let body = self.open(Method::GET, &target, &[], Body::empty()).await?.into_body();
        let failure = Arc::new(OnceLock::new());
        let source = Source { body, parts: BackupParts::default(), failure: failure.clone() };
        self.send_disk(there, path, source, restore).await.map_err(|error| match failure.get() {
            Some(why) => MoveError::abandon(why.as_str()),
            None => error.into(),
        })
    }

    /// Sends the disk on as it comes from the VM's cell. A body that ends early leaves no disk.
    async fn send_disk(
        &self,
        there: &CellClient,
        path: &str,
        mut source: Source,
        mut restore: BeginRestore,
    ) -> Result<(), RequestError> {
        let backup = source.record().await.map_err(|error| RequestError::Unreachable(error.to_string()))?;
        if !backup.volumes.is_empty() || !backup.excluded_volumes.is_empty() {
            let error = source.fail("the VM has local volumes, which cannot move to another cell".to_owned());
            return Err(RequestError::Unreachable(error.to_string()));
        }
        // Only now is it known whether there is a disk. A restore without one releases the copy at once.
        restore.disk_sha256.take_if(|_| backup.disk_bytes.is_none());
        let (target, headers) = (format!("{path}/restore"), [(holm::CALLER, there.caller())]);
        there.request::<IgnoredAny>(Method::PUT, &target, &headers, Some(&restore), TIMEOUT).await?;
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
}
