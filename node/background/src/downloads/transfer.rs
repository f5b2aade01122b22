//! Streams one download into an import. The stream reaches its end only with the right checksum and after the commit, so any other
//! file does not become an image.

use std::io::{self, Cursor, Read};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use holm_api::{Code, CreateImageQuery, image_kind};
use holm_model::download::{DownloadEnd, DownloadResult};
use holm_model::image::Image;
use holm_model::operation::{Progress, Step};
use holm_model::{Kind, Outcome};
use holm_node_ops::backups::store::on_thread;
use holm_node_ops::images::downloads::Order;
use holm_node_ops::images::import::{self, NewImage, Prepared};
use holm_node_ops::{ByteStream, Failure};
use holm_raft::ProgressTracker;
use holm_store::download::{self, Checksums, Download, Expected, Resumed, checksum_file};
use tokio::sync::{OwnedSemaphorePermit, mpsc};

use super::worker::{Fault, Worker};

const PART_BYTES: usize = 256 << 10;
/// An import gives up on a silent client earlier than a download gives up on its server, so it gets empty parts meanwhile.
const KEEP_ALIVE: Duration = Duration::from_secs(20);

/// A download whose first bytes have arrived.
struct Opened {
    download: Arc<Download>,
    head: Vec<u8>,
    rest: Resumed,
    checksum: Option<Expected>,
    /// A cancelled download counts against the limit until its connection has closed.
    slot: Arc<OwnedSemaphorePermit>,
}

/// Adds the size and the warnings to `end`. Dropping the future ends the download.
pub async fn run(worker: &Worker, order: &Order, end: &mut DownloadEnd) -> Result<Image, Fault> {
    let Worker { app, download, slots } = worker;
    let tracker = app.raft.track_progress(download.id, Progress::at(Step::Queued));
    let slot = Arc::new(slots.clone().acquire_owned().await.expect("the semaphore is never closed"));
    tracker.update(|now| now.step = Step::FetchingImage);
    let (source, held) = (order.clone(), slot.clone());
    let opened = on_thread(move || open(&source, held)).await??;
    tracker.update(|now| now.total_bytes = opened.download.size_bytes());
    let query = CreateImageQuery {
        name: order.name.clone(),
        kind: image_kind::guess(&opened.head),
        file_name: opened.download.name(),
        upload: None,
        allow_damaged: false,
    };
    let image = NewImage {
        query,
        properties: order.properties.clone(),
        sha256: None,
        queued: None,
        is_declared_raw: false,
    };
    let Prepared::New(mut import) = import::prepare(app, order.intent(&download.project)?, image).await?
    else {
        unreachable!("the import has a new key")
    };
    import.id = download.job.image;
    let (parts, receiver) = mpsc::channel(1);
    let (sent, imported) =
        tokio::join!(forward(worker, opened, &tracker, parts), import.run(app.clone(), stream(receiver)));
    end.size_bytes = sent?;
    let (accepted, warnings) = imported?;
    end.warnings = warnings;
    let Outcome::Image(id) = &accepted.done.outcome else {
        return Err(Failure::unexpected(&accepted).into());
    };
    let image =
        accepted.published.state.images.get(id).ok_or_else(|| Failure::gone(Kind::Image, &accepted))?;
    Ok(image.clone())
}

/// Passes the file on to the import, and returns its size. If the import ends first, it has the failure.
async fn forward(
    worker: &Worker,
    opened: Opened,
    tracker: &ProgressTracker,
    parts: mpsc::Sender<Option<Bytes>>,
) -> Result<u64, Fault> {
    let (sender, mut receiver) = mpsc::channel::<Bytes>(4);
    let parts = &parts;
    let passing = async move {
        while let Some(part) = receiver.recv().await {
            tracker.update(|now| now.done_bytes += part.len() as u64);
            if parts.send(Some(part)).await.is_err() {
                break;
            }
        }
    };
    let (size_bytes, ()) = tokio::join!(on_thread(move || read(opened, &sender)), passing);
    let Some(size_bytes) = size_bytes?? else { return Ok(0) };
    worker.commit().await?;
    tracker.update(|now| now.step = Step::StoringImage);
    // Only this lets the import end successfully.
    let _ = parts.send(None).await;
    Ok(size_bytes)
}

fn stream(receiver: mpsc::Receiver<Option<Bytes>>) -> ByteStream {
    let file = futures::stream::unfold(receiver, |mut receiver| async {
        let part = match tokio::time::timeout(KEEP_ALIVE, receiver.recv()).await {
            Ok(Some(part)) => Ok(part?),
            Ok(None) => Err(io::Error::other("the download failed")),
            Err(_) => Ok(Bytes::new()),
        };
        Some((part, receiver))
    });
    file.boxed()
}

fn failed(error: download::Error) -> Failure {
    Failure::new(Code::WrongState, error.detail).hint(error.hint)
}

fn unavailable(error: download::Error) -> Fault {
    Fault::new(DownloadResult::SourceUnavailable, failed(error))
}

fn broken(download: &Download, error: &io::Error) -> Fault {
    unavailable(download.failure().unwrap_or_else(|| download::Error {
        detail: format!("the download failed: {error}"),
        hint: "check the node's network, and try again".to_owned(),
    }))
}

fn open(order: &Order, slot: Arc<OwnedSemaphorePermit>) -> Result<Opened, Fault> {
    let checksum = order.checksum.as_deref().and_then(Expected::new);
    let (download, mut rest) =
        Download::begin(&order.address, checksum.is_some() || order.checksum_file.is_some())
            .map_err(unavailable)?;
    let checksum = match (checksum, &order.checksum_file) {
        (None, Some(address)) => {
            let mut text = Vec::new();
            let read = download::open(address)
                .map_err(unavailable)?
                .take(checksum_file::MAX_BYTES)
                .read_to_end(&mut text);
            read.map_err(|error| broken(&download, &error))?;
            let names: Vec<_> = download.name().into_iter().chain(download.final_name.clone()).collect();
            Some(checksum_file::find(&String::from_utf8_lossy(&text), &names).map_err(failed)?)
        }
        (checksum, _) => checksum,
    };
    let mut head = Vec::new();
    let read = rest.by_ref().take(image_kind::LOOKED_AT as u64).read_to_end(&mut head);
    read.map_err(|error| broken(&download, &error))?;
    Ok(Opened { download, head, rest, checksum, slot })
}

/// Returns the size of the verified file, or none if the receiver has gone.
fn read(opened: Opened, parts: &mpsc::Sender<Bytes>) -> Result<Option<u64>, Fault> {
    let Opened { download, head, rest, checksum, slot: _slot } = opened;
    let (mut file, mut sums) = (Cursor::new(head).chain(rest), Checksums::new(checksum.as_ref()));
    let mut part = vec![0; PART_BYTES];
    loop {
        let length = file.read(&mut part).map_err(|error| broken(&download, &error))?;
        if length == 0 {
            break;
        }
        sums.add(sums.read_bytes(), &part[..length]);
        if parts.blocking_send(Bytes::copy_from_slice(&part[..length])).is_err() {
            return Ok(None);
        }
    }
    checksum.map_or(Ok(()), |checksum| sums.compare(&checksum)).map_err(failed)?;
    Ok(Some(sums.read_bytes()))
}
