//! Unpacks uploaded disks into files without names, which the kernel frees unless they are committed.

use std::io::{self, Read};
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use futures::future::BoxFuture;
use holm_api::Code;
use holm_model::operation::{Progress, Step};
use holm_model::vm::UNKNOWN_DIGEST;
use holm_model::{DiskId, secret};
use holm_node_base::app::chain;
use holm_raft::ProgressTracker;
use holm_vmm::storage::Staged;
use holm_vmm::{Storage, packed_disk};
use sha2::{Digest, Sha256};
use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::stream::ByteStream;
use crate::{Failure, Result};

/// Chunks that wait to be unpacked.
const QUEUED_CHUNKS: usize = 64;
/// After this long without data, the operation is shown as waiting for the client.
const PAUSED: Duration = Duration::from_secs(10);
/// After this long without data, the upload has failed.
const IDLE: Duration = Duration::from_secs(60);

/// One packed disk in the body of an upload.
#[derive(Clone)]
pub struct Part {
    pub disk: DiskId,
    /// The disk as an error names it.
    pub label: String,
    pub disk_bytes: u64,
    /// None for the root disk, which takes the rest of the body.
    pub packed_bytes: Option<u64>,
    /// SHA-256 of the packed bytes in hex, or [`UNKNOWN_DIGEST`].
    pub sha256: String,
}

/// Unpacks and verifies the `parts` of `chunks` for the VM named `vm`. Stops early when `ended` completes.
pub async fn unpack(
    chunks: &mut ByteStream,
    ended: BoxFuture<'_, Failure>,
    tracker: Option<&ProgressTracker>,
    storage: Storage,
    vm: &str,
    parts: &[Part],
) -> Result<Staged> {
    let (queue, receiver) = mpsc::channel(QUEUED_CHUNKS);
    let (vm, parts) = (vm.to_owned(), parts.to_vec());
    let unpacking = holm_vmm::task::spawn_blocking(move || {
        unpack_parts(
            ChunkReader { receiver, chunk: Bytes::new(), digest: Sha256::new() },
            &storage,
            &vm,
            &parts,
        )
    });
    let queued = tokio::select! {
        queued = enqueue(chunks, &queue, tracker) => queued,
        failure = ended => Err(failure),
    };
    if queued.is_err() {
        let _ = queue.send(Err(io::ErrorKind::UnexpectedEof.into())).await;
    }
    drop(queue);
    let unpacked = unpacking.await.map_err(|error| Failure::new(Code::Internal, error.to_string()))?;
    queued?;
    unpacked
}

fn unpack_parts(mut reader: ChunkReader, storage: &Storage, vm: &str, parts: &[Part]) -> Result<Staged> {
    let mut staged = Staged::default();
    for Part { disk, label, disk_bytes, packed_bytes, sha256 } in parts {
        let mut packed = reader.by_ref().take(packed_bytes.unwrap_or(u64::MAX));
        let file = storage.unpack(&mut packed, *disk_bytes).map_err(|error| {
            let code = match &error {
                packed_disk::Error::Damaged(_) => Code::InvalidField,
                packed_disk::Error::NoSpace(_) => Code::StorageFull,
                packed_disk::Error::Io(_) => Code::Internal,
            };
            let which = if packed_bytes.is_some() { format!("{label}: ") } else { String::new() };
            Failure::new(code, which + &chain(&error)).field("body")
        })?;
        let actual = secret::Digest(std::mem::take(&mut reader.digest).finalize().into()).to_string();
        if sha256 != UNKNOWN_DIGEST && !sha256.eq_ignore_ascii_case(&actual) {
            let detail = format!(
                "{label} is damaged: its SHA-256 is {actual}, not {sha256}. VM `{vm}` keeps the disk that it had"
            );
            return Err(Failure::new(Code::ChecksumMismatch, detail).field("Holm-Sha256"));
        }
        staged.add(*disk, file);
    }
    match reader.read(&mut [0]) {
        Ok(0) => Ok(staged),
        Ok(_) | Err(_) => Err(Failure::invalid("body", "is longer than the volumes of the restore")),
    }
}

/// Passes chunks to the unpacking thread, until they end or the thread does.
async fn enqueue(
    chunks: &mut ByteStream,
    queue: &mpsc::Sender<io::Result<Bytes>>,
    tracker: Option<&ProgressTracker>,
) -> Result<()> {
    let truncated = |detail: String| {
        Failure::new(Code::TruncatedUpload, detail).field("body").hint("send the disk again")
    };
    let report = |step: Step, more_bytes: usize| {
        let Some(tracker) = tracker else { return };
        tracker
            .update(|now| *now = Progress { step, done_bytes: now.done_bytes + more_bytes as u64, ..*now });
    };
    loop {
        let mut next = timeout(PAUSED, chunks.next()).await;
        if next.is_err() {
            report(Step::WaitingForClient, 0);
            next = timeout(IDLE - PAUSED, chunks.next()).await;
        }
        let next =
            next.map_err(|_| truncated(format!("the client sent no data for {} s", IDLE.as_secs())))?;
        let Some(chunk) = next else {
            report(Step::StoringDisk, 0);
            return Ok(());
        };
        let chunk = chunk.map_err(|error| truncated(format!("the disk ended early: {error}")))?;
        report(Step::ReceivingDisk, chunk.len());
        if queue.send(Ok(chunk)).await.is_err() {
            // The thread returns the reason.
            return Ok(());
        }
    }
}

/// Reads the queued chunks on a thread that may block.
struct ChunkReader {
    receiver: mpsc::Receiver<io::Result<Bytes>>,
    chunk: Bytes,
    digest: Sha256,
}

impl Read for ChunkReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.chunk.is_empty() {
            match self.receiver.blocking_recv() {
                Some(chunk) => self.chunk = chunk?,
                None => return Ok(0),
            }
        }
        let length = buffer.len().min(self.chunk.len());
        buffer[..length].copy_from_slice(&self.chunk.split_to(length));
        // A chunk can hold the end of one disk and the beginning of the next.
        self.digest.update(&buffer[..length]);
        Ok(length)
    }
}
