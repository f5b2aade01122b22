//! Receives a backup from the node of the VM, and writes its disk meanwhile.

use std::io::{self, Write};
use std::sync::Arc;

use holm_api::{BackupPart, BackupParts, BackupProgress, VmBackup};
use hyper::Response;
use hyper::body::Incoming;
use sha2::{Digest, Sha256};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use super::record::{DISK, DiskFile, group_of, new_folder};
use super::{blocking, cannot};
use crate::client::body::{cut_off, next_bytes};
use crate::error::Error;
use crate::progress::Progress;
use crate::store::{Store, Upload};

/// Pieces of the disk that wait to be written.
const AHEAD: usize = 4;

/// A backup whose disk is in the store, but whose record is not written yet.
pub struct Received {
    pub backup: VmBackup,
    pub folder: String,
    pub disk: Option<DiskFile>,
}

/// Receives the whole backup of `vm`. Its record is the caller's to write.
pub async fn receive(
    response: Response<Incoming>,
    vm: &str,
    store: &Arc<dyn Store>,
) -> Result<Received, Error> {
    let mut writer = None;
    let received = read(response.into_body(), vm, store, &mut writer).await;
    match (received, writer) {
        (Ok(received), None) => Ok(received),
        (Ok(received), Some(writer)) => Ok(Received { disk: writer.end(true).await?, ..received }),
        // Waits until the unfinished file is removed. If it could not be written, that is the reason.
        (Err(error), Some(writer)) => Err(writer.end(false).await.err().unwrap_or(error)),
        (Err(error), None) => Err(error),
    }
}

async fn read(
    mut body: Incoming,
    vm: &str,
    store: &Arc<dyn Store>,
    writer: &mut Option<Writer>,
) -> Result<Received, Error> {
    let progress = Progress::new();
    let mut parts = BackupParts::default();
    let mut received: Option<Received> = None;
    loop {
        while let Some(part) = parts.next_part().map_err(Error::failed)? {
            match part {
                BackupPart::News(BackupProgress::Copying { done_bytes, total_bytes }) => {
                    progress.bar(&format!("{vm}: copying the disk on its node"), done_bytes, total_bytes);
                }
                BackupPart::News(BackupProgress::Vm(found)) => {
                    let (listed, named) = (Arc::clone(store), found.clone());
                    let folder = blocking(move || {
                        new_folder(&*listed, &named).map_err(cannot("read", &*listed, &group_of(&named)))
                    });
                    let folder = folder.await?;
                    if let Some(disk_bytes) = found.disk_bytes {
                        // Data that cannot be compressed grows by less than 1 %.
                        let max_bytes = disk_bytes.saturating_add(disk_bytes / 100);
                        *writer = Some(Writer::begin(store, format!("{folder}/{DISK}"), max_bytes));
                    }
                    received = Some(Received { backup: *found, folder, disk: None });
                }
                BackupPart::News(BackupProgress::Sent { done_bytes }) => {
                    let total =
                        received.as_ref().and_then(|received| received.backup.disk_bytes).unwrap_or(0);
                    progress.bar(&format!("{vm}: saving"), done_bytes, total);
                }
                BackupPart::News(BackupProgress::Failed { detail, hint }) => {
                    return Err(Error::Failed { detail, hint });
                }
                BackupPart::News(BackupProgress::End) => {
                    return received.ok_or_else(|| Error::failed("the node did not send the VM's settings"));
                }
                BackupPart::Disk(bytes) => {
                    let Some(writer) = writer else {
                        return Err(Error::failed("the node sent the disk before the VM's settings"));
                    };
                    if !writer.takes(bytes).await {
                        return Err(cut_off());
                    }
                }
            }
        }
        let bytes = next_bytes(&mut body).await?.ok_or_else(cut_off)?;
        parts.push(&bytes);
    }
}

enum Chunk {
    Bytes(Vec<u8>),
    /// The file is whole. Without this, it is dropped.
    End,
}

/// Writes a file in a thread of its own, which may wait.
pub struct Writer {
    chunks: mpsc::Sender<Chunk>,
    thread: JoinHandle<io::Result<Option<DiskFile>>>,
    store: Arc<dyn Store>,
    name: String,
}

impl Writer {
    pub fn begin(store: &Arc<dyn Store>, name: String, max_bytes: u64) -> Self {
        let (chunks, receiver) = mpsc::channel(AHEAD);
        let task = (Arc::clone(store), name.clone());
        let thread = tokio::task::spawn_blocking(move || write(task.0.create(&task.1, max_bytes)?, receiver));
        Self { chunks, thread, store: Arc::clone(store), name }
    }

    /// Adds bytes; false if they cannot be written, as [`end`](Self::end) explains.
    pub async fn takes(&self, bytes: Vec<u8>) -> bool {
        self.chunks.send(Chunk::Bytes(bytes)).await.is_ok()
    }

    /// Waits for the thread. A file that `is_whole` gets its name, any other is removed.
    pub async fn end(self, is_whole: bool) -> Result<Option<DiskFile>, Error> {
        let Self { chunks, thread, store, name } = self;
        if is_whole {
            let _ = chunks.send(Chunk::End).await;
        }
        drop(chunks);
        let written = thread.await.unwrap_or_else(|error| Err(io::Error::other(error)));
        written.map_err(cannot("write", &*store, &name))
    }
}

fn write(mut file: Box<dyn Upload>, mut chunks: mpsc::Receiver<Chunk>) -> io::Result<Option<DiskFile>> {
    let (mut digest, mut length) = (Sha256::new(), 0);
    while let Some(chunk) = chunks.blocking_recv() {
        match chunk {
            Chunk::Bytes(bytes) => {
                file.write_all(&bytes)?;
                digest.update(&bytes);
                length += bytes.len() as u64;
            }
            Chunk::End => {
                file.finish()?;
                let sha256 = digest.finalize().iter().map(|byte| format!("{byte:02x}")).collect();
                return Ok(Some(DiskFile { bytes: length, sha256 }));
            }
        }
    }
    Ok(None)
}
