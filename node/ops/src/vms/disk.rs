//! Replaces the disks of a VM that is off, on the node that holds it. They are replaced together or not at all.
//!
//! If a restore awaits the disk, the upload is the work of that operation. It reports progress, stops when the operation is
//! cancelled, and completes the operation even if the client has gone by then.

pub mod download;
pub mod fetch;
mod receive;
mod target;

use std::time::Duration;

use futures::FutureExt;
use holm_api::Code;
use holm_model::access::AccessRole;
use holm_model::command::{BeginRestore, CloseRestore, Milestone};
use holm_model::operation::{Progress, Step};
use holm_model::vm::{LostData, RestoreRequest, Vm};
use holm_model::{Actor, Command, Disposal, OperationId, Proposal, Reply, VmId};
use holm_node_base::app::{App, Shared, chain};
use holm_raft::ProgressTracker;
use holm_vmm::storage::{self, Placement, Staged};

use self::target::{Target, check_storage};
use crate::stream::ByteStream;
use crate::{Caller, Failure, READ_TIMEOUT, Result, operations, run_detached};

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
        until_off(&app, target.vm, operation).await;
        // Apply accepts this only while the operation is running, so the VM is still off and on this node.
        operations::advance(&app, &actor, operation, Milestone::Commit, losses).await?;
        let published = app.raft.read(READ_TIMEOUT).await?;
        let running = published.state.operations.get(&operation).filter(|it| published.state.is_at_work(it));
        let disposal = running.map_or(Disposal::NOTHING, |it| published.state.disposal_by(it));
        store(&app, &target, unpacked, disposal).await?;
        operations::advance(&app, &actor, operation, Milestone::Succeed, Vec::new()).await
    })
    .await
}

/// Waits until the VM has been stopped or built, or no longer awaits these disks.
async fn until_off(app: &App, vm: VmId, operation: OperationId) {
    let is_busy = |vm: &Vm| vm.operation == Some(operation) && vm.task_state.is_some();
    let mut states = app.raft.watch();
    drop(states.wait_for(|now| !now.state.vms.get(&vm).is_some_and(is_busy)).await);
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
        completion: None,
        positions: None,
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
    let Target { vm, epoch, operation, .. } = *target;
    let placement = Placement { vm, epoch, cluster: app.raft.identity().cluster };
    check_storage(app).await?;
    let storage = app.hypervisor.storage();
    let turn =
        app.until_disks_are_offline(vm).await.map_err(|cause| Failure::new(Code::WrongState, cause))?;
    let committed = holm_vmm::task::spawn_blocking(move || {
        let _turn = turn;
        let committed = storage.commit(placement, staged, &disposal);
        if committed.is_ok()
            && let Some(Err(error)) = operation.map(|id| storage.remove_partial_restore(id))
        {
            tracing::warn!(%vm, %error, "cannot remove the download directory of a restore");
        }
        committed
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
