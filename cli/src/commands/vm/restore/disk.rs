//! Sends the disks of a backup in one request to the node of the VM, which checks their digests. They are decrypted here.

use std::io::{self, Read};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use holm_api::backups::RestoreBackup;
use holm_api::restore::UNKNOWN_DIGEST;
use holm_api::{Code, Operation, OperationState, Vm, header};
use holm_backup::key::is_damage;
use tokio::sync::mpsc;
use uuid::Uuid;

use super::choose::is_of;
use super::source::Source;
use super::{abandon, follow};
use crate::client::path;
use crate::client::upload::counted;
use crate::commands::vm::backup::catalog::Entry;
use crate::commands::vm::backup::record::join;
use crate::commands::{Context, operation};
use crate::error::Error;
use crate::output::record::operation::summary;
use crate::progress::Progress;
use crate::store::{self, Cipher, Store};

/// Bytes in one read.
const CHUNK: usize = 256 << 10;
/// Chunks that may wait for the network.
const AHEAD: usize = 32;

/// Why the disks were not sent.
pub struct NotSent {
    error: Error,
    /// Repeating the restore cannot help.
    is_damaged: bool,
}

impl From<Error> for NotSent {
    fn from(error: Error) -> Self {
        let is_damaged = matches!(&error, Error::Problem(it) if matches!(it.code, Code::ChecksumMismatch | Code::InvalidField));
        Self { error, is_damaged }
    }
}

impl From<NotSent> for Error {
    fn from(not_sent: NotSent) -> Self {
        not_sent.error
    }
}

/// Sends the disks unless they have arrived. Returns the operation that has them.
pub async fn send_awaited(
    cx: &Context,
    source: &Source,
    entry: &Entry,
    options: &RestoreBackup,
    mut begun: Operation,
) -> Result<Operation, Error> {
    let target = follow::vm_path(&begun);
    let awaiting =
        |vm: &Vm| vm.awaited_restore().filter(|it| is_of(it, &entry.kept.backup)).map(|it| it.operation);
    if let Some(vm) = cx.client.find::<Box<Vm>>(&target).await?
        && let Some(id) = awaiting(&vm).filter(|_| !entry.kept.files().is_empty())
    {
        // A VM that has changed its node has another operation for the same backup.
        begun.id = id;
        let Err(NotSent { error, is_damaged }) =
            Box::pin(send(cx, source, entry, options, &vm, Some(id))).await
        else {
            return Ok(begun);
        };
        if is_damaged {
            abandon::after_failure(cx, &vm, true).await;
            return Err(error);
        }
        let now = cx.client.find::<Box<Vm>>(&target).await.unwrap_or(Some(vm));
        if let Some(vm) = now.filter(|vm| awaiting(vm).is_some()) {
            abandon::note_unfinished(&vm);
            return Err(error);
        }
    }
    // Either only the response was lost, or the operation's result explains more than a broken upload does.
    let now = operation::read(cx, &begun.id.to_string(), begun.cell.as_deref()).await?;
    match now.state {
        OperationState::Running | OperationState::Succeeded => Ok(begun),
        OperationState::Failed | OperationState::Cancelled => Err(Error::failed(summary(&now))),
    }
}

pub async fn send(
    cx: &Context,
    source: &Source,
    entry: &Entry,
    options: &RestoreBackup,
    vm: &Vm,
    operation: Option<Uuid>,
) -> Result<(), NotSent> {
    let Entry { folder, kept, .. } = entry;
    let files = kept.chosen_files(options);
    let names: Vec<String> = files.iter().map(|(name, _)| join(folder, name)).collect();
    let total_bytes = files.iter().map(|(_, file)| file.bytes).fold(0, u64::saturating_add);
    let store = Arc::clone(&source.store);
    let failure = Arc::new(OnceLock::new());
    let sent = Arc::new(AtomicU64::new(0));
    let target = path::of("vms", &vm.id.to_string(), "/disk")?;
    let body = counted(chunks(store, kept.cipher.clone(), names, Arc::clone(&failure)), Arc::clone(&sent));
    let root_digest =
        kept.disk.as_ref().filter(|_| options.selects(None)).map_or(UNKNOWN_DIGEST, |disk| &disk.sha256);
    let mut headers = vec![(header::SHA256, root_digest.to_owned())];
    headers.extend(operation.map(|id| (header::OPERATION, id.to_string())));
    let mut sending = std::pin::pin!(cx.client.put(&target, &headers, &sent, total_bytes, body));
    let mut interrupt = std::pin::pin!(tokio::signal::ctrl_c());
    let progress = Progress::new();
    let mut tick = tokio::time::interval(Duration::from_millis(200));
    let outcome = loop {
        tokio::select! {
            outcome = &mut sending => break outcome,
            _ = &mut interrupt => return Err(Error::failed(format!("you interrupted the restore before VM {} received its disk", vm.name)).into()),
            _ = tick.tick() => progress.bar("restoring the disk", sent.load(Ordering::Relaxed), total_bytes),
        }
    };
    // The upload reports a failed read as a lost connection to the node.
    outcome.map_err(|error| match failure.get().cloned() {
        Some((reason, is_damaged)) => NotSent { error: Error::failed(reason), is_damaged },
        None => error.into(),
    })
}

/// Reads the files `names` one after another, ahead of the upload. A failed read leaves its message in `failure`, and
/// whether the file is damaged.
fn chunks(
    store: Arc<dyn Store>,
    cipher: Cipher,
    names: Vec<String>,
    failure: Arc<OnceLock<(String, bool)>>,
) -> impl futures::Stream<Item = io::Result<Bytes>> + Send {
    let (sender, mut receiver) = mpsc::channel(AHEAD);
    // Not a task of the runtime, whose shutdown would wait for a store that hangs.
    std::thread::spawn(move || {
        for name in names {
            if let Err(error) = read_into(&*store, &cipher, &name, &sender) {
                let reason = format!("cannot read {}: {error}", store.show(&name));
                let _ = failure.set((reason, is_damage(&error)));
                let _ = sender.blocking_send(Err(error));
                return;
            }
        }
    });
    store::keep_alive(futures::stream::poll_fn(move |cx| receiver.poll_recv(cx)))
}

/// Sends the chunks of one file, until it ends or the upload does.
fn read_into(
    store: &dyn Store,
    cipher: &Cipher,
    name: &str,
    sender: &mpsc::Sender<io::Result<Bytes>>,
) -> io::Result<()> {
    if sender.is_closed() {
        return Ok(());
    }
    let mut file = cipher.open(store, name)?;
    loop {
        let mut chunk = Vec::with_capacity(CHUNK);
        file.by_ref().take(CHUNK as u64).read_to_end(&mut chunk)?;
        if chunk.is_empty() || sender.blocking_send(Ok(chunk.into())).is_err() {
            return Ok(());
        }
    }
}
