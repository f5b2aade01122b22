//! Streams a VM's record and its local disks, as of one moment, from the node that holds the VM. The client stores them,
//! so no node needs the client's directories or the credentials of its store.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use holm_api::{BackupPart, BackupProgress, Code, VmBackup, backup};
use holm_model::access::AccessRole;
use holm_model::actions::{self, VmAction};
use holm_model::image::ImageKind;
use holm_model::vm::Vm;
use holm_model::{DiskId, Epoch, State as Model, VmId};
use holm_vmm::hypervisor;
use holm_vmm::packed_disk::{self, Packer};
use holm_vmm::storage::{Captured, Error, Progress};
use holm_wording::Worded;
use tokio::sync::mpsc;

use super::recipe::{has_interface_options, recipe};
use crate::app::{Shared, chain};
use crate::ops::{ByteStream, Caller, Failure, Project, READ_TIMEOUT, Result};

const MAX_PAUSE_S: u32 = 60;
const MAX_PAUSE_S_MOST: u32 = 3600;
/// Time between two reports to the client on a copy that the node makes.
const PROGRESS_PERIOD: Duration = Duration::from_secs(1);
/// Parts that wait for the client: a few MiB.
const PARTS: usize = 4;
const MISSING_HINT: &str = "run `holm check` for the next step";

/// Validates the longest time for which a backup may pause the guest.
pub fn pause_limit(max_pause_s: Option<u32>) -> Result<Duration> {
    let max_pause_s = max_pause_s.unwrap_or(MAX_PAUSE_S);
    if !(1..=MAX_PAUSE_S_MOST).contains(&max_pause_s) {
        let message = format!("must be between 1 and {MAX_PAUSE_S_MOST} seconds, not {max_pause_s}");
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
    format: Option<u32>,
) -> Result<ByteStream> {
    caller.require(AccessRole::Operator, "a backup of a VM")?;
    let (record, epoch, disks) = {
        // A node that is cut off may not know that a VM went on elsewhere. Pinned VMs do not, so they need no quorum.
        let published = match app.raft.read(READ_TIMEOUT).await {
            Err(_) if is_pinned(&app.raft.state().state, vm) => app.raft.state(),
            current => current?,
        };
        let state = &published.state;
        let record = project.visible(state.vms.get(&vm), |vm| &vm.project);
        let record = record.ok_or_else(|| Failure::new(Code::NotFound, "the VM was deleted"))?;
        let name = &record.name;
        let claim = record.claim.as_ref().filter(|claim| claim.node == app.raft.node_id());
        let Some(claim) = claim else {
            let detail = format!("VM `{name}` is no longer on this node");
            return Err(Failure::new(Code::WrongState, detail).hint("try again"));
        };
        actions::check(state, VmAction::Backup, record)?;
        let image = state.images.get(&record.spec.image);
        if image.is_some_and(|image| image.kind == ImageKind::Qcow2Disk && image.disk.is_none()) {
            let detail = format!("the disk of VM `{name}` is a qcow2 file that the first release created");
            return Err(Failure::new(Code::WrongState, detail)
                .hint("a backup can contain only raw disks. Copy the data from inside the guest instead"));
        }
        let project = project.of_record(&record.project);
        app.check_disks(state, record)
            .await
            .map_err(|cause| Failure::new(Code::WrongState, cause.worded()))?;
        let has_root = holm_model::disk_faults::has_root_disk(state, record);
        let if_missing = has_root.then(|| "the VM's disk is missing from its node".to_owned());
        let mut disks = vec![SourceDisk { id: vm.into(), if_missing }];
        let format = format.unwrap_or(backup::FORMAT);
        check_interfaces(state, record, format)?;
        disks.extend(volumes(state, record, format)?);
        (recipe(state, &project, record, app.raft.now()), claim.epoch, disks)
    };
    let (parts, receiver) = mpsc::channel::<Bytes>(PARTS);
    let stopping = app.stopping.clone().cancelled_owned();
    holm_vmm::task::spawn(async move {
        let backup = Backup { app, vm, epoch, disks, parts };
        if let Err(Some((detail, hint))) = backup.make(record, pause_limit).await {
            tracing::warn!(%vm, detail, "the backup of a VM failed");
            let hint = hint.map(str::to_owned);
            let _ = backup.report(BackupProgress::Failed { detail, hint }).await;
        }
    });
    // A daemon that stops waits for no backup; the client sees that the end is missing.
    Ok(received(receiver).take_until(stopping).map(Ok).boxed())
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

struct SourceDisk {
    id: DiskId,
    /// The error for a missing file, if the disk is known to have had one.
    if_missing: Option<String>,
}

/// Checks that a client that stores `format` can back up the interfaces of `vm`.
fn check_interfaces(state: &Model, vm: &Vm, format: u32) -> Result<()> {
    if format >= backup::FORMAT_WITH_INTERFACE_OPTIONS || !has_interface_options(state, vm) {
        return Ok(());
    }
    let detail = format!(
        "VM `{}` has security groups, bandwidth limits or extra addresses, which this client cannot save",
        vm.name
    );
    Err(Failure::new(Code::WrongState, detail)
        .hint("make the backup with the current release of `holm`. Over REST, add `format=3` to the query"))
}

/// The local volumes of `vm`, if a client that stores `format` can back them up.
fn volumes(state: &Model, vm: &Vm, format: u32) -> Result<Vec<SourceDisk>> {
    let (mut disks, name) = (Vec::new(), &vm.name);
    for (volume, disk) in state.local_volumes_of(vm) {
        if format < backup::FORMAT_WITH_VOLUMES {
            let detail =
                format!("VM `{name}` has the local volume `{}`, which this client cannot save", volume.name);
            return Err(Failure::new(Code::WrongState, detail).hint(
                "make the backup with the current release of `holm`. Over REST, add `format=2` to the query",
            ));
        }
        volume.check_usable().map_err(|why| Failure::new(Code::WrongState, why.worded()))?;
        let missing = format!("the file of volume `{}` is missing from its node", volume.name);
        disks
            .push(SourceDisk { id: disk.id, if_missing: (volume.file.confirmed_gib > 0).then_some(missing) });
    }
    Ok(disks)
}

struct Backup {
    app: Shared,
    vm: VmId,
    epoch: Epoch,
    /// The root disk, followed by the local volumes.
    disks: Vec<SourceDisk>,
    parts: mpsc::Sender<Bytes>,
}

impl Backup {
    async fn report(&self, news: BackupProgress) -> std::result::Result<(), Interruption> {
        self.parts.send(BackupPart::News(news).to_bytes().into()).await.map_err(|_| None)
    }

    async fn make(
        &self,
        mut record: VmBackup,
        pause_limit: Duration,
    ) -> std::result::Result<(), Interruption> {
        let snapshot = self.snapshot(pause_limit).await?;
        let mut packers = Vec::new();
        for (disk, captured) in self.disks.iter().zip(&snapshot.disks) {
            if let (None, Some(detail)) = (&captured.file, &disk.if_missing) {
                return Err(Some((detail.clone(), Some(MISSING_HINT))));
            }
            let packer = captured.file.as_ref().map(|file| file.try_clone().and_then(Packer::new));
            packers.push(packer.transpose().map_err(|error| refused(&error.into()))?);
        }
        let root = packers.remove(0);
        // A volume may have grown since the state was read.
        for (volume, packer) in record.volumes.iter_mut().zip(&packers) {
            let file_gib = packer.as_ref().map_or(0, |packer| packer.disk_bytes().div_ceil(1 << 30));
            volume.size_gib = volume.size_gib.max(file_gib);
        }
        record.disk_bytes = root.as_ref().map(Packer::disk_bytes);
        record.vm.disk_gib = record.vm.disk_gib.max(record.disk_bytes.map(|bytes| bytes.div_ceil(1 << 30)));
        record.paused_ms = u64::try_from(snapshot.paused.as_millis()).unwrap_or(u64::MAX);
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
    async fn snapshot(&self, pause_limit: Duration) -> std::result::Result<Captured, Interruption> {
        let progress = Arc::new(Progress::default());
        let hypervisor = self.app.hypervisor.as_ref();
        let (storage, disks) = (hypervisor.storage(), Vec::from_iter(self.disks.iter().map(|disk| disk.id)));
        let readable = || async {
            self.app.until_disks_are_readable(self.vm).await.map_err(|cause| Some((cause, None)))
        };
        let before = readable().await?;
        let taking =
            storage.capture(hypervisor, self.vm, self.epoch, &disks, pause_limit, Arc::clone(&progress));
        let mut taking = std::pin::pin!(taking);
        loop {
            tokio::select! {
                taken = &mut taking => {
                    let taken = taken.map_err(|error| refused(&error))?;
                    return if readable().await? == before { Ok(taken) } else { Err(refused(&Error::Changed)) };
                }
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
    let hint = match error {
        Error::Unknown(_) | Error::Changed | Error::Moved => Some("try again"),
        Error::Pause(hypervisor::Error::PauseFailed(_)) => Some(
            "the guest may be frozen until its disks respond, and Holm then resumes it. Check the storage of its \
             disk and volumes, and try again when `holm vm show NAME` reports ACTIVE",
        ),
        Error::Pause(_) => {
            Some("stop the VM with `holm vm stop NAME`, so that the backup does not need to pause it")
        }
        Error::NoSpace(_) => Some(
            "stop the VM first, or keep its disk on XFS or btrfs. The backup then needs no temporary copy",
        ),
        Error::WouldTakeTooLong { .. } | Error::TooLong(_) => Some(
            "allow a longer pause with --max-pause, stop the VM first, or keep the disks of VMs on XFS or btrfs",
        ),
        Error::MissingDisk(_) => Some(MISSING_HINT),
        _ => None,
    };
    if let Error::NoSpace(shortage) = error {
        let detail = format!(
            "the disk of a running VM must first be copied on its node, because the node's file system cannot \
             clone files: {shortage}"
        );
        return Some((detail, hint));
    }
    Some((chain(error), hint))
}
