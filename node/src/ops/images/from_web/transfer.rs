//! Streams one download into an import. A file with a wrong checksum never reaches its end, so it does not become an image.

use std::io::{self, Cursor, Read};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use holm_api::image_download::ImageDownloadState;
use holm_api::{Code, CreateImageQuery, image_kind};
use holm_store::download::{self, Checksums, Download, Expected, Resumed, checksum_file};
use tokio::sync::mpsc;

use crate::app::Shared;
use crate::app::image_downloads::Job;
use crate::ops::backups::store::on_thread;
use crate::ops::images::import::{self, NewImage};
use crate::ops::{Failure, Intent, Result};

const PART_BYTES: usize = 256 << 10;
/// An import gives up on a silent client earlier than a download gives up on its server, so it gets empty parts meanwhile.
const KEEP_ALIVE: Duration = Duration::from_secs(20);

pub struct Source {
    pub address: String,
    pub checksum: Option<Expected>,
    /// The address of the published checksums, which count if there is no `checksum`.
    pub checksum_file: Option<String>,
}

/// A download whose first bytes have arrived.
struct Opened {
    download: Arc<Download>,
    head: Vec<u8>,
    rest: Resumed,
    checksum: Option<Expected>,
}

pub async fn run(app: Shared, intent: Intent, source: Source, job: Arc<Job>) {
    let imported = Box::pin(download_and_import(app, intent, source, Arc::clone(&job))).await;
    let mut shown = job.shown.lock();
    match imported {
        Ok(warnings) => (shown.state, shown.warnings) = (ImageDownloadState::Succeeded, warnings),
        Err(failure) => {
            (shown.state, shown.failure) =
                (ImageDownloadState::Failed, Some(download::hide_secrets(&failure.with_hint())))
        }
    }
}

/// Returns the warnings of the import.
async fn download_and_import(
    app: Shared,
    intent: Intent,
    source: Source,
    job: Arc<Job>,
) -> Result<Vec<String>> {
    let opened = on_thread(move || open(source)).await??;
    job.shown.lock().total_bytes = opened.download.size_bytes();
    let query = CreateImageQuery {
        name: job.shown.lock().name.clone(),
        kind: image_kind::guess(&opened.head),
        file_name: opened.download.name(),
        upload: None,
        allow_damaged: false,
    };
    let image = NewImage {
        query,
        properties: Default::default(),
        sha256: None,
        queued: None,
        is_declared_raw: false,
    };
    let (parts, receiver) = mpsc::channel(4);
    let sending = on_thread(move || {
        let sent = send(opened, &job, &parts);
        // Only this lets the import end successfully.
        drop(sent.is_ok().then(|| parts.blocking_send(None)));
        sent
    });
    let file = futures::stream::unfold(receiver, |mut receiver| async {
        let part = match tokio::time::timeout(KEEP_ALIVE, receiver.recv()).await {
            Ok(Some(part)) => Ok(part?),
            Ok(None) => Err(io::Error::other("the download failed")),
            Err(_) => Ok(Bytes::new()),
        };
        Some((part, receiver))
    });
    let (sent, imported) = tokio::join!(sending, import::from_stream(&app, intent, image, file.boxed()));
    match (sent?, imported) {
        (Err(Some(failure)), _) => Err(failure),
        (_, imported) => imported.map(|(_, warnings)| warnings),
    }
}

fn failed(error: download::Error) -> Failure {
    Failure::new(Code::WrongState, error.detail).hint(error.hint)
}

fn broken(download: &Download, error: &io::Error) -> Failure {
    download
        .failure()
        .map_or_else(|| Failure::new(Code::WrongState, format!("the download failed: {error}")), failed)
}

fn open(Source { address, checksum, checksum_file }: Source) -> Result<Opened> {
    let (download, mut rest) =
        Download::begin(&address, checksum.is_some() || checksum_file.is_some()).map_err(failed)?;
    let checksum = match (checksum, checksum_file) {
        (None, Some(address)) => {
            let mut text = Vec::new();
            let read = download::open(&address)
                .map_err(failed)?
                .take(checksum_file::MAX_BYTES)
                .read_to_end(&mut text);
            read.map_err(|error| {
                Failure::new(Code::WrongState, format!("cannot read the published checksums: {error}"))
            })?;
            let names: Vec<_> = download.name().into_iter().chain(download.final_name.clone()).collect();
            Some(checksum_file::find(&String::from_utf8_lossy(&text), &names).map_err(failed)?)
        }
        (checksum, _) => checksum,
    };
    let mut head = Vec::new();
    let read = rest.by_ref().take(image_kind::LOOKED_AT as u64).read_to_end(&mut head);
    read.map_err(|error| broken(&download, &error))?;
    Ok(Opened { download, head, rest, checksum })
}

/// The error is none if the import has ended first.
fn send(
    opened: Opened,
    job: &Job,
    parts: &mpsc::Sender<Option<Bytes>>,
) -> std::result::Result<(), Option<Failure>> {
    let Opened { download, head, rest, checksum } = opened;
    let (mut file, mut sums) = (Cursor::new(head).chain(rest), Checksums::new(checksum.as_ref()));
    let cancelled = || Some(Failure::new(Code::WrongState, "the download was cancelled"));
    let mut part = vec![0; PART_BYTES];
    loop {
        let length = file.read(&mut part).map_err(|error| broken(&download, &error))?;
        if length == 0 {
            break;
        }
        if job.cancelled.is_cancelled() {
            return Err(cancelled());
        }
        sums.add(sums.read_bytes(), &part[..length]);
        job.shown.lock().done_bytes = sums.read_bytes();
        parts.blocking_send(Some(Bytes::copy_from_slice(&part[..length]))).map_err(|_| None)?;
    }
    checksum.map_or(Ok(()), |checksum| sums.compare(&checksum)).map_err(failed)?;
    // The lock decides between this and a cancellation.
    let mut shown = job.shown.lock();
    if job.cancelled.is_cancelled() {
        return Err(cancelled());
    }
    shown.state = ImageDownloadState::Importing;
    Ok(())
}
