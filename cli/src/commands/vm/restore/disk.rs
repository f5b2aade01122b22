//! Sends the disk of a backup to the node of the VM, which checks its digest.

use std::io::{self, Read};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use holm_api::{Vm, header};
use tokio::sync::mpsc;
use uuid::Uuid;

use super::source::Source;
use crate::client::path;
use crate::client::upload::counted;
use crate::commands::Context;
use crate::commands::vm::backup::record::{DISK, DiskFile, join};
use crate::commands::vm::backup::{blocking, cannot};
use crate::error::Error;
use crate::progress::Progress;
use crate::store;

/// Bytes in one read.
const CHUNK: usize = 256 << 10;
/// Chunks that may wait for the network.
const AHEAD: usize = 32;

pub async fn send(
    cx: &Context,
    source: &Source,
    folder: &str,
    disk: &DiskFile,
    vm: &Vm,
    operation: Option<Uuid>,
) -> Result<(), Error> {
    let name = join(folder, DISK);
    let unreadable = cannot("read", &*source.store, &name);
    let store = Arc::clone(&source.store);
    let file = blocking(move || store.open(&name).map_err(cannot("read", &*store, &name))).await?;
    let failure = Arc::new(OnceLock::new());
    let sent = Arc::new(AtomicU64::new(0));
    let target = path::of("vms", &vm.id.to_string(), "/disk")?;
    let body = counted(chunks(file, Arc::clone(&failure)), Arc::clone(&sent));
    let mut headers = vec![(header::SHA256, disk.sha256.clone())];
    headers.extend(operation.map(|id| (header::OPERATION, id.to_string())));
    let mut sending = std::pin::pin!(cx.client.put(&target, &headers, &sent, disk.bytes, body));
    let mut interrupt = std::pin::pin!(tokio::signal::ctrl_c());
    let progress = Progress::new();
    let mut tick = tokio::time::interval(Duration::from_millis(200));
    let outcome = loop {
        tokio::select! {
            outcome = &mut sending => break outcome,
            _ = &mut interrupt => return Err(Error::failed(format!("you interrupted the restore before VM {} received its disk", vm.name))),
            _ = tick.tick() => progress.bar("restoring the disk", sent.load(Ordering::Relaxed), disk.bytes),
        }
    };
    // The upload reports a failed read as a lost connection to the node.
    outcome
        .map_err(|error| failure.get().map_or(error, |reason| unreadable(io::Error::other(reason.clone()))))
}

/// Reads `file` ahead of the upload. A failed read leaves its reason in `failure`.
fn chunks(
    mut file: Box<dyn Read + Send>,
    failure: Arc<OnceLock<String>>,
) -> impl futures::Stream<Item = io::Result<Bytes>> + Send {
    let (sender, mut receiver) = mpsc::channel(AHEAD);
    // Not a task of the runtime, whose shutdown would wait for a store that hangs.
    std::thread::spawn(move || {
        loop {
            let mut chunk = Vec::with_capacity(CHUNK);
            let read = file.by_ref().take(CHUNK as u64).read_to_end(&mut chunk).map(|_| Bytes::from(chunk));
            let read = read.inspect_err(|error| drop(failure.set(error.to_string())));
            let (is_end, is_error) = (read.as_ref().is_ok_and(Bytes::is_empty), read.is_err());
            if is_end || sender.blocking_send(read).is_err() || is_error {
                return;
            }
        }
    });
    store::keep_alive(futures::stream::poll_fn(move |cx| receiver.poll_recv(cx)))
}
