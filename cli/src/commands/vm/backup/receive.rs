//! Receives a backup from the node of the VM, and writes its disks meanwhile.

use std::io::{self, Write};
use std::sync::Arc;

use holm_api::{BackupPart, BackupParts, BackupProgress, VmBackup};
use hyper::Response;
use hyper::body::Incoming;
use sha2::{Digest, Sha256};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use super::record::{DISK, DiskFile, group_of, new_folder, volume_file};
use super::{blocking, cannot};
use crate::client::body::{cut_off, next_bytes};
use crate::error::Error;
use crate::progress::Progress;
use crate::store::{Cipher, Store, Upload};

/// Pieces of the disk that wait to be written.
const AHEAD: usize = 4;

/// A backup whose disks are in the store, but whose record is not written yet.
pub struct Received {
    pub backup: VmBackup,
    pub folder: String,
    pub disk: Option<DiskFile>,
    pub volume_files: Vec<DiskFile>,
    pub cipher: Cipher,
}

/// Receives the whole backup of `vm`. Its record is the caller's to write.
pub async fn receive(
    response: Response<Incoming>,
    vm: &str,
    store: &Arc<dyn Store>,
    cipher: &Cipher,
) -> Result<Received, Error> {
    let mut receiver = Receiver { vm, store, cipher, received: None, current: None };
    let Err(error) = receiver.read(response.into_body()).await else {
        return receiver.received.ok_or_else(|| Error::failed("the node did not send the VM's settings"));
    };
    // Waits until the unfinished file is removed. If it could not be written, that is the reason.
    let error = receiver.end_disk(false).await.err().unwrap_or(error);
    if let Some(partial) =
        receiver.received.filter(|partial| partial.disk.is_some() || !partial.volume_files.is_empty())
    {
        // If this fails too, `--keep` deletes the folder later.
        let store = Arc::clone(store);
        let _ = tokio::task::spawn_blocking(move || store.delete(&partial.folder)).await;
    }
    Err(error)
}

struct Receiver<'a> {
    vm: &'a str,
    store: &'a Arc<dyn Store>,
    cipher: &'a Cipher,
    received: Option<Received>,
    current: Option<CurrentDisk>,
}

/// The disk that is arriving.
struct CurrentDisk {
    writer: Writer,
    /// None for the root disk.
    volume: Option<String>,
    disk_bytes: u64,
}

impl Receiver<'_> {
    async fn read(&mut self, mut body: Incoming) -> Result<(), Error> {
        let (vm, progress) = (self.vm, Progress::new());
        let mut parts = BackupParts::default();
        loop {
            while let Some(part) = parts.next_part().map_err(Error::failed)? {
                match part {
                    BackupPart::News(BackupProgress::Copying { done_bytes, total_bytes }) => {
                        progress.bar(&format!("{vm}: copying the disk on its node"), done_bytes, total_bytes);
                    }
                    BackupPart::News(BackupProgress::Vm(backup)) => self.begin(*backup).await?,
                    BackupPart::News(BackupProgress::Volume { index }) => self.begin_volume(index).await?,
                    BackupPart::News(BackupProgress::Sent { done_bytes }) => {
                        if let Some(CurrentDisk { volume, disk_bytes, .. }) = &self.current {
                            let volume =
                                volume.as_ref().map(|name| format!(" volume {name}")).unwrap_or_default();
                            progress.bar(&format!("{vm}: saving{volume}"), done_bytes, *disk_bytes);
                        }
                    }
                    BackupPart::News(BackupProgress::Failed { detail, hint }) => {
                        return Err(Error::Failed { detail, hint });
                    }
                    BackupPart::News(BackupProgress::End) => return self.end().await,
                    BackupPart::Disk(bytes) => {
                        let Some(current) = &self.current else {
                            return Err(Error::failed("the node sent the disk before the VM's settings"));
                        };
                        if !current.writer.takes(bytes).await {
                            return Err(cut_off());
                        }
                    }
                }
            }
            let bytes = next_bytes(&mut body).await?.ok_or_else(cut_off)?;
            parts.push(&bytes);
        }
    }

    async fn begin(&mut self, backup: VmBackup) -> Result<(), Error> {
        let (listed, named) = (Arc::clone(self.store), backup.clone());
        let folder = blocking(move || {
            new_folder(&*listed, &named).map_err(cannot("read", &*listed, &group_of(&named)))
        });
        let folder = folder.await?;
        if let Some(disk_bytes) = backup.disk_bytes {
            self.begin_disk(&format!("{folder}/{DISK}"), None, disk_bytes);
        }
        self.received = Some(Received {
            backup,
            folder,
            disk: None,
            volume_files: Vec::new(),
            cipher: self.cipher.clone(),
        });
        Ok(())
    }

    async fn begin_volume(&mut self, index: usize) -> Result<(), Error> {
        self.end_disk(true).await?;
        let received = self.received.as_ref().filter(|received| received.volume_files.len() == index);
        let next = received
            .and_then(|received| Some((&received.folder, received.backup.volumes.get(index)?.clone())));
        let (folder, volume) = next.ok_or_else(|| Error::failed("the node sent a volume out of order"))?;
        let name = format!("{folder}/{}", volume_file(index));
        self.begin_disk(&name, Some(volume.name), volume.size_gib << 30);
        Ok(())
    }

    fn begin_disk(&mut self, name: &str, volume: Option<String>, disk_bytes: u64) {
        // Data that cannot be compressed grows by less than 1 %.
        let writer = Writer::begin(
            self.store,
            self.cipher,
            self.cipher.name(name),
            disk_bytes.saturating_add(disk_bytes / 100),
        );
        self.current = Some(CurrentDisk { writer, volume, disk_bytes });
    }

    async fn end_disk(&mut self, is_whole: bool) -> Result<(), Error> {
        let Some(CurrentDisk { writer, volume, .. }) = self.current.take() else { return Ok(()) };
        let file = writer.end(is_whole).await?;
        match (&mut self.received, volume) {
            (Some(received), Some(_)) => received.volume_files.extend(file),
            (Some(received), None) => received.disk = file,
            (None, _) => {}
        }
        Ok(())
    }

    async fn end(&mut self) -> Result<(), Error> {
        self.end_disk(true).await?;
        match &self.received {
            Some(received) if received.volume_files.len() != received.backup.volumes.len() => {
                Err(Error::failed("the node did not send all volumes"))
            }
            _ => Ok(()),
        }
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
    pub fn begin(store: &Arc<dyn Store>, cipher: &Cipher, name: String, max_bytes: u64) -> Self {
        let (chunks, receiver) = mpsc::channel(AHEAD);
        let (target, cipher, file) = (Arc::clone(store), cipher.clone(), name.clone());
        let thread =
            tokio::task::spawn_blocking(move || write(cipher.create(&*target, &file, max_bytes)?, receiver));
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
                let sha256 = hex::encode(digest.finalize());
                return Ok(Some(DiskFile { bytes: length, sha256 }));
            }
        }
    }
    Ok(None)
}
