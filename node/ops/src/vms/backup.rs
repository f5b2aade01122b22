//! Streams a VM's record and its local disks, as of one moment, from the node that holds the VM. The client stores them,
//! so no node needs the client's directories or the credentials of its store.

mod source;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use holm_api::{BackupPart, BackupProgress, backup};
use holm_model::access::AccessRole;
use holm_model::{State as Model, VmId};
use holm_node_base::app::Shared;
use holm_vmm::packed_disk::{self, Packer};
use holm_vmm::storage::{Captured, Error, Progress};
use holm_vmm::task::may_block;
use tokio::sync::mpsc;

pub use self::source::{CaptureError, Source, Volumes};
use crate::{ByteStream, Caller, Failure, Project, READ_TIMEOUT, Result};

const MAX_PAUSE_S: u32 = 60;
const MAX_PAUSE_S_MOST: u32 = 3600;
/// Time between two reports to the client on a copy that the node makes.
const PROGRESS_PERIOD: Duration = Duration::from_secs(1);
/// Parts that wait for the client: a few MiB.
const PARTS: usize = 4;

/// Validates the longest time for which a backup may pause the guest.
pub fn pause_limit(max_pause_s: Option<u32>) -> Result<Duration> {
    let max_pause_s = max_pause_s.unwrap_or(MAX_PAUSE_S);
    if !(1..=MAX_PAUSE_S_MOST).contains(&max_pause_s) {
        let [most, given] =
            [MAX_PAUSE_S_MOST, max_pause_s].map(|it| holm_wording::amount("max_pause_s", it.into()));
        let message = format!("must be between 1 second and {most}, not {given}");
        return Err(Failure::invalid_query("max_pause_s", message));
    }
    Ok(Duration::from_secs(max_pause_s.into()))
}

/// Begins the backup of a VM that this node holds. The stream consists of encoded [`BackupPart`]s. Dropping it ends the backup.
pub async fn start(
    app: Shared,
    caller: &Caller,
    project: &Project,
    vm: VmId,
    pause_limit: Duration,
    query: holm_api::BackupQuery,
) -> Result<ByteStream> {
    caller.require(AccessRole::Operator, "a backup of a VM")?;
    // A node that is cut off may not know that a VM went on elsewhere. Pinned VMs do not, so they need no quorum.
    let published = match app.raft.read(READ_TIMEOUT).await {
        Err(_) if is_pinned(&app.raft.state().state, vm) => app.raft.state(),
        current => current?,
    };
    let format = query.format.unwrap_or(backup::FORMAT);
    let volumes = if query.all_volumes { Volumes::All } else { Volumes::Included };
    let mut source = may_block(Source::read(&app, &published.state, project, vm, volumes, format)).await?;
    if format >= backup::FORMAT_WITH_EXCLUDED_VOLUMES && !query.all_volumes {
        source.record.other_excluded_serials = other_excluded_serials(&published.state, vm);
    }
    let (parts, receiver) = mpsc::channel::<Bytes>(PARTS);
    let stopping = app.stopping.clone().cancelled_owned();
    holm_vmm::task::spawn(async move {
        let backup = Backup { app, parts };
        if let Err(Some((detail, hint))) = backup.make(source, pause_limit).await {
            tracing::warn!(%vm, detail, "the backup of a VM failed");
            let hint = hint.map(str::to_owned);
            let _ = backup.report(BackupProgress::Failed { detail, hint }).await;
        }
    });
    // A daemon that stops waits for no backup; the client sees that the end is missing.
    Ok(received(receiver).take_until(stopping).map(Ok).boxed())
}

fn other_excluded_serials(state: &Model, vm: VmId) -> Vec<String> {
    let Some(vm) = state.vms.get(&vm) else { return Vec::new() };
    let others = state.volumes_of(&vm.project).filter(|it| it.no_backup && !vm.spec.volumes.contains(&it.id));
    others.map(|it| it.serial()).collect()
}

fn received(receiver: mpsc::Receiver<Bytes>) -> impl futures::Stream<Item = Bytes> {
    futures::stream::unfold(receiver, |mut receiver| async move { Some((receiver.recv().await?, receiver)) })
}

/// The reason why a backup ended early, with a hint. None if the client has disconnected.
type Interruption = Option<(String, Option<&'static str>)>;

/// Whether the VM can leave its node only by an operator's command.
fn is_pinned(state: &Model, vm: VmId) -> bool {
    state.vms.get(&vm).is_some_and(|vm| !vm.is_failover_in_force())
}

struct Backup {
    app: Shared,
    parts: mpsc::Sender<Bytes>,
}

impl Backup {
    async fn report(&self, news: BackupProgress) -> std::result::Result<(), Interruption> {
        self.parts.send(BackupPart::News(news).to_bytes().into()).await.map_err(|_| None)
    }

    async fn make(&self, mut source: Source, pause_limit: Duration) -> std::result::Result<(), Interruption> {
        let snapshot = may_block(self.snapshot(&mut source, pause_limit)).await?;
        let mut packers = Vec::new();
        for captured in &snapshot.disks {
            let packer = captured.file.as_ref().map(|file| file.try_clone().and_then(Packer::new));
            packers.push(packer.transpose().map_err(|error| refused(&error.into()))?);
        }
        let (root, record) = (packers.remove(0), source.record);
        self.report(BackupProgress::Vm(Box::new(record))).await?;
        if let Some(packer) = root {
            self.send(packer).await?;
        }
        for (index, packer) in packers.into_iter().enumerate() {
            self.report(BackupProgress::Volume { index }).await?;
            match packer {
                Some(packer) => self.send(packer).await?,
                None => {
                    let blank = BackupPart::Disk(packed_disk::BLANK.to_vec());
                    self.parts.send(blank.to_bytes().into()).await.map_err(|_| None)?;
                }
            }
        }
        snapshot.check().map_err(|error| refused(&error))?;
        self.report(BackupProgress::End).await
    }

    /// Takes the snapshot, and tells the client how far that is. A client that goes away ends it.
    async fn snapshot(
        &self,
        source: &mut Source,
        pause_limit: Duration,
    ) -> std::result::Result<Captured, Interruption> {
        let progress = Arc::new(Progress::default());
        let mut taking = std::pin::pin!(source.capture(&self.app, pause_limit, Arc::clone(&progress)));
        loop {
            tokio::select! {
                taken = &mut taking => return taken.map_err(|error| Some((error.detail, error.hint))),
                () = self.parts.closed() => return Err(None),
                () = tokio::time::sleep(PROGRESS_PERIOD) => {
                    let (done_bytes, total_bytes) = progress.bytes();
                    self.report(BackupProgress::Copying { done_bytes, total_bytes }).await?;
                }
            }
        }
    }

    async fn send(&self, mut packer: Packer) -> std::result::Result<(), Interruption> {
        let parts = self.parts.clone();
        let sending = holm_vmm::task::spawn_blocking(move || {
            let _yielding = holm_vmm::background::yielding();
            while let Some(frame) = packer.next_frame().map_err(|error| refused(&error.into()))? {
                let sent = BackupProgress::Sent { done_bytes: packer.done_bytes() };
                for part in [BackupPart::Disk(frame), BackupPart::News(sent)] {
                    parts.blocking_send(part.to_bytes().into()).map_err(|_| None)?;
                }
            }
            Ok(())
        });
        sending.await.unwrap_or_else(|error| Err(Some((error.to_string(), None))))
    }
}

fn refused(error: &Error) -> Interruption {
    let CaptureError { detail, hint, .. } = error.into();
    Some((detail, hint))
}
