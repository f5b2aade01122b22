//! Replaces the disks of a VM that is off, on the node that holds it. They are replaced together or not at all.
//!
//! If a restore awaits the disk, the upload is the work of that operation. It reports progress, stops when the operation is
//! cancelled, and completes the operation even if the client has gone by then.

pub mod fetch;
mod receive;

use std::time::Duration;

use futures::FutureExt;
use holm_api::Code;
use holm_model::access::AccessRole;
use holm_model::actions::{self, VmAction};
use holm_model::command::{BeginRestore, CloseRestore, Milestone};
use holm_model::image::Image;
use holm_model::operation::{Progress, Step};
use holm_model::vm::{LostData, RestoreRequest, RestoredVolume, Vm, VmStatus, WantPower};
use holm_model::{Actor, Command, Disposal, Epoch, OperationId, Proposal, Reply, State, VmId};
use holm_raft::ProgressTracker;
use holm_vmm::storage::{self, Placement, Staged};

use self::receive::Part;
use super::restore;
use crate::app::{App, Shared, chain};
use crate::ops::stream::ByteStream;
use crate::ops::{Caller, Failure, READ_TIMEOUT, Result, operations, run_detached};

/// Time limit for closing an earlier restore.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);

/// A packed disk that a client is sending.
pub struct Upload<'a> {
    /// SHA-256 in hex, or `none`.
    pub digest: &'a str,
    pub size_bytes: Option<u64>,
    /// The restore that the disk belongs to, if the client names it.
    pub operation: Option<OperationId>,
    /// After a failure, the rest of the chunks is unread.
    pub chunks: &'a mut ByteStream,
}

/// Replaces the disk of a VM on this node.
///
/// # Errors
/// When the VM is not off, the upload is damaged or incomplete, or the restore has ended meanwhile.
pub async fn replace(app: &Shared, caller: &Caller, vm: VmId, upload: Upload<'_>) -> Result<()> {
    caller.require(AccessRole::Operator, "replacing a disk")?;
    let Upload { digest, size_bytes, operation, chunks } = upload;
    let target = Target::read(app, vm, digest).await?;
    operation.map_or(Ok(()), |operation| target.check_awaits(operation))?;
    let total_bytes = target.packed_bytes.or(size_bytes);
    let start = Progress { step: Step::ReceivingDisk, done_bytes: 0, total_bytes };
    let tracker = target.operation.map(|operation| app.raft.track_progress(operation, start));
    let ended = match target.operation {
        Some(operation) => operations::until_ended(app, operation).boxed(),
        None => std::future::pending().boxed(),
    };
    let storage = app.hypervisor.storage();
    let stored = receive::unpack(chunks, ended, tracker.as_ref(), storage, &target.name, &target.parts).await;
    let unpacked = match stored {
        Ok(unpacked) => unpacked,
        Err(failure) => {
            // Readers learn at once that the operation waits for the client.
            drop(tracker);
            app.raft.report_progress();
            return Err(failure);
        }
    };
    commit(app, caller, target, digest, unpacked, Vec::new(), tracker).await
}

/// Gives the VM the disks that have arrived, and completes its restore.
async fn commit(
    app: &Shared,
    caller: &Caller,
    target: Target,
    digest: &str,
    unpacked: Staged,
    losses: Vec<LostData>,
    tracker: Option<ProgressTracker>,
) -> Result<()> {
    let actor = Actor { name: caller.name.clone(), project: target.project.clone() };
    let (app, digest) = (app.clone(), digest.to_owned());
    // A client that disconnects now must not leave a new disk whose restore counts as unfinished.
    run_detached(async move {
        let _tracker = tracker;
        let operation = match target.operation {
            Some(operation) => operation,
            None => {
                check_unchanged(&app, &actor, &target, &digest).await?;
                if let Some(disposal) = app.raft.state().state.disposal_before_trash() {
                    return store(&app, &target, unpacked, disposal).await;
                }
                begin_restore(&app, &actor, &target, &digest).await?
            }
        };
        // Apply accepts this only while the operation is running, so the VM is still off and on this node.
        operations::advance(&app, &actor, operation, Milestone::Commit, losses).await?;
        let published = app.raft.read(READ_TIMEOUT).await?;
        let running = published.state.operations.get(&operation).filter(|it| it.is_running());
        let disposal = running.map_or(Disposal::NOTHING, |it| published.state.disposal_by(it));
        store(&app, &target, unpacked, disposal).await?;
        operations::advance(&app, &actor, operation, Milestone::Succeed, Vec::new()).await
    })
    .await
}

/// Checks a VM again that no operation has kept off during the upload.
async fn check_unchanged(app: &App, actor: &Actor, before: &Target, digest: &str) -> Result<()> {
    let (now, name) = (Target::read(app, before.vm, digest).await?, &before.name);
    if now.epoch != before.epoch {
        let detail = format!("VM `{name}` was moved during the upload");
        return Err(Failure::new(Code::WrongState, detail).hint("send the disk again"));
    }
    if now.operation.is_some() {
        let detail = format!("another command began a restore of VM `{name}` during the upload");
        return Err(Failure::new(Code::WrongState, detail).hint(format!("check `holm vm show {name}`")));
    }
    if !now.has_finished_restore {
        return Ok(());
    }
    // The VM must not refer to a restore whose disk it no longer has.
    let command = Command::CloseRestore(CloseRestore { vm: before.vm, abandon: false, expected: None });
    write(app, actor, command).await
}

/// Records the upload of a client that began no restore, so that the former disk gets its item in the trash.
async fn begin_restore(app: &App, actor: &Actor, target: &Target, digest: &str) -> Result<OperationId> {
    let origin = app.raft.state().state.vms.get(&target.vm).and_then(|vm| vm.origin.as_deref().cloned());
    let request = RestoreRequest {
        unattended: None,
        source: target.vm,
        taken_at: String::new(),
        place: None,
        disk_sha256: Some(digest.to_ascii_lowercase()),
        packed_bytes: None,
        off: true,
        origin: origin.unwrap_or_default(),
        volumes: Vec::new(),
        profile: None,
    };
    write(app, actor, Command::BeginRestore(BeginRestore { vm: target.vm, request, expected: None })).await?;
    let begun = Target::read(app, target.vm, digest).await?.operation;
    begun.ok_or_else(|| {
        Failure::new(Code::WrongState, "the restore was cancelled").hint("send the disk again")
    })
}

async fn write(app: &App, actor: &Actor, command: Command) -> Result<()> {
    let proposal =
        Proposal { key: None, seen: app.raft.state().state.revision, actor: actor.clone(), command };
    match app.raft.propose(proposal, WRITE_TIMEOUT).await?.reply {
        Reply::Rejected(reason) => Err(reason.into()),
        Reply::Done(_) | Reply::Duplicate(_) => Ok(()),
    }
}

/// Makes `staged` the VM's disks.
async fn store(app: &App, target: &Target, staged: Staged, disposal: Disposal) -> Result<()> {
    let Target { vm, epoch, .. } = *target;
    let placement = Placement { vm, epoch, cluster: app.raft.identity().cluster };
    check_storage(app)?;
    let storage = app.hypervisor.storage();
    let turn =
        app.until_disks_are_offline(vm).await.map_err(|cause| Failure::new(Code::WrongState, cause))?;
    let committed = holm_vmm::task::spawn_blocking(move || {
        let _turn = turn;
        storage.commit(placement, staged, &disposal)
    });
    let committed = committed.await;
    let committed = committed.map_err(|error| Failure::new(Code::Internal, error.to_string()))?;
    committed.map_err(|error| match error {
        storage::Error::Running | storage::Error::Moved => {
            Failure::new(Code::WrongState, chain(&error)).hint("stop the VM first")
        }
        error => Failure::new(Code::Internal, chain(&error)),
    })?;
    tracing::info!(%vm, %epoch, "stored the restored disk");
    Ok(())
}

fn check_storage(app: &App) -> Result<()> {
    app.storage_problem().map_or(Ok(()), |problem| Err(Failure::new(Code::WrongState, problem)))
}

/// A placement whose disk may be replaced.
struct Target {
    vm: VmId,
    name: String,
    project: String,
    epoch: Epoch,
    /// The disks in the order of the upload.
    parts: Vec<Part>,
    /// The restore that awaits this disk.
    operation: Option<OperationId>,
    packed_bytes: Option<u64>,
    has_finished_restore: bool,
}

impl Target {
    fn check_awaits(&self, id: OperationId) -> Result<()> {
        if self.operation == Some(id) {
            return Ok(());
        }
        let detail =
            format!("operation {id} is not running on VM `{}`, so the disk was not replaced", self.name);
        Err(Failure::new(Code::WrongState, detail).hint(format!("check `holm operation show {id}`")))
    }

    async fn read(app: &App, vm: VmId, digest: &str) -> Result<Self> {
        app.storage.until_examined().await;
        let published = app.raft.read(READ_TIMEOUT).await?;
        let state = &published.state;
        let record = state.vms.get(&vm);
        let record = record.ok_or_else(|| Failure::new(Code::NotFound, format!("VM {vm} was deleted")))?;
        let name = record.name.clone();
        let refuse = |reason: &str, hint: String| {
            let detail = format!("VM `{name}` {reason}, so its disk cannot be replaced");
            Err(Failure::new(Code::WrongState, detail).hint(hint))
        };
        let claim = record.claim.as_ref().filter(|claim| claim.node == app.raft.node_id());
        let Some(claim) = claim else { return refuse("is no longer on this node", "try again".to_owned()) };
        actions::check(state, VmAction::Restore, record)?;
        check_storage(app)?;
        let placement = Placement { vm, epoch: claim.epoch, cluster: app.raft.identity().cluster };
        app.hypervisor
            .storage()
            .check_directory(placement)
            .map_err(|error| Failure::new(Code::WrongState, chain(&error)))?;
        if record.status == VmStatus::Deleting || record.recovery.vacate.is_some() {
            return refuse("is leaving its node", format!("check `holm vm show {name}`"));
        }
        if record.power.want == WantPower::On || record.task_state.is_some() {
            return refuse("is not off", format!("stop it with `holm vm stop {name}`"));
        }
        if let Some(job) = state.operation_on(record).filter(|operation| operation.job().is_some()) {
            return refuse("has a running operation", format!("wait with `holm operation wait {}`", job.id));
        }
        let awaited = state.awaited_restore(record);
        let mut parts = match awaited {
            Some((_, restore)) => volume_parts(state, record, &restore.request.volumes)?,
            // A client of an earlier release sends only the root disk, and would not mention the volumes.
            None if state.local_volumes_of(record).next().is_some() => {
                let hint = "restore it with the current release of `holm`. Over REST, begin with `PUT /v1/vms/{vm}/restore`";
                return refuse("has local volumes that this client does not restore", hint.to_owned());
            }
            None if record.mirror.is_some() => {
                let hint = "restore it with the current release of `holm`. Over REST, begin with `PUT /v1/vms/{vm}/restore`";
                return refuse("has two copies", hint.to_owned());
            }
            None => Vec::new(),
        };
        if awaited.is_none_or(|(_, restore)| restore.request.disk_sha256.is_some()) {
            let disk_bytes = disk_bytes(state, record);
            if disk_bytes == 0 {
                return refuse("has no root disk", "create the VM with --disk".to_owned());
            }
            let (label, sha256) = ("the disk".to_owned(), digest.to_owned());
            parts.push(Part { disk: vm.into(), label, disk_bytes, packed_bytes: None, sha256 });
        }
        let expected = awaited.and_then(|(_, restore)| restore.request.disk_sha256.as_deref());
        if expected.is_some_and(|expected| !expected.eq_ignore_ascii_case(digest)) {
            return refuse(
                "awaits the disk of another backup",
                restore::advice(state, record).unwrap_or_default(),
            );
        }
        Ok(Self {
            vm,
            name,
            project: record.project.clone(),
            epoch: claim.epoch,
            parts,
            operation: awaited.map(|(operation, _)| operation.id),
            packed_bytes: awaited.and_then(|(_, restore)| restore.request.packed_bytes),
            has_finished_restore: record.restored.is_some(),
        })
    }
}

/// The volumes of `vm` that get the data of `saved`.
fn volume_parts(state: &State, vm: &Vm, saved: &[RestoredVolume]) -> Result<Vec<Part>> {
    let part = |one: &RestoredVolume| {
        let disk =
            state.volume_for_restore(vm, one, saved).and_then(|volume| state.disk_of_volume(volume.id));
        let disk = disk.ok_or_else(|| {
            Failure::new(
                Code::WrongState,
                format!("VM `{}` no longer has the volume `{}`", vm.name, one.name),
            )
        })?;
        Ok(Part {
            disk: disk.id,
            label: format!("volume `{}`", one.name),
            disk_bytes: disk.size_gib << 30,
            packed_bytes: Some(one.packed_bytes),
            sha256: one.sha256.clone(),
        })
    };
    saved.iter().map(part).collect()
}

/// Size of the VM's root disk, or 0 if it has none.
pub fn disk_bytes(state: &State, vm: &Vm) -> u64 {
    let of_image = state.images.get(&vm.spec.image).map_or(0, Image::disk_bytes);
    (vm.spec.size.disk_gib << 30).max(of_image)
}
