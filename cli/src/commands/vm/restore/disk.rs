//! Sends the disk of a backup to the node of the VM, which checks its digest.

use std::io::{self, Read};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use holm_api::Vm;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

use super::source::Source;
use crate::client::path;
use crate::client::upload::counted;
use crate::commands::Context;
use crate::commands::vm::backup::kept::{DISK, KeptDisk, join};
use crate::commands::vm::backup::{blocking, cannot};
use crate::error::Error;
use crate::progress::Progress;

/// Bytes in one read.
const CHUNK: usize = 1 << 20;
/// Chunks that may wait for the network.
const AHEAD: usize = 8;
/// An upload that fails while one read has taken this long has failed because of the store.
const SLOW_READ: Duration = Duration::from_secs(30);

/// The state of the thread that reads the store.
enum Reader {
    Idle,
    ReadingSince(Instant),
    Failed(String),
}

pub async fn send(
    cx: &Context,
    source: &Source,
    folder: &str,
    disk: &KeptDisk,
    vm: &Vm,
) -> Result<(), Error> {
    let name = join(folder, DISK);
    let unreadable = cannot("read", &*source.store, &name);
    let store = Arc::clone(&source.store);
    let file = blocking(move || store.open(&name).map_err(cannot("read", &*store, &name))).await?;
    let (state, reader) = watch::channel(Reader::Idle);
    let sent = Arc::new(AtomicU64::new(0));
    let target = path::of("vms", &vm.id.to_string(), "/disk")?;
    let body = counted(chunks(file, state), Arc::clone(&sent));
    let mut sending = std::pin::pin!(cx.client.put(&target, &disk.sha256, &sent, disk.bytes, body));
    let mut interrupt = std::pin::pin!(tokio::signal::ctrl_c());
    let progress = Progress::new();
    let mut tick = tokio::time::interval(Duration::from_millis(200));
    let outcome = loop {
        tokio::select! {
            outcome = &mut sending => break outcome,
            _ = &mut interrupt => return Err(Error::failed(format!("interrupted: VM {} did not get its disk", vm.name))),
            _ = tick.tick() => progress.bar("restoring the disk", sent.load(Ordering::Relaxed), disk.bytes),
        }
    };
    outcome.map_err(|error| match &*reader.borrow() {
        Reader::Failed(reason) => unreadable(io::Error::other(reason.clone())),
        Reader::ReadingSince(since) if since.elapsed() > SLOW_READ => unreadable(io::Error::other(format!(
            "the store sent no data for {} s",
            since.elapsed().as_secs()
        ))),
        Reader::ReadingSince(_) | Reader::Idle => error,
    })
}

fn chunks(
    mut file: Box<dyn Read + Send>,
    state: watch::Sender<Reader>,
) -> impl futures::Stream<Item = io::Result<Bytes>> + Send {
    let (sender, mut receiver) = mpsc::channel(AHEAD);
    // Not a task of the runtime, whose shutdown would wait for a store that hangs.
    std::thread::spawn(move || {
        let mut buffer = vec![0; CHUNK];
        loop {
            state.send_replace(Reader::ReadingSince(Instant::now()));
            let read = match file.read(&mut buffer) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                read => read,
            };
            state.send_replace(
                read.as_ref().map_or_else(|error| Reader::Failed(error.to_string()), |_| Reader::Idle),
            );
            let (is_end, is_error) = (matches!(read, Ok(0)), read.is_err());
            let chunk = read.map(|length| Bytes::copy_from_slice(&buffer[..length]));
            if is_end || sender.blocking_send(chunk).is_err() || is_error {
                return;
            }
        }
    });
    futures::stream::poll_fn(move |cx| receiver.poll_recv(cx))
}
