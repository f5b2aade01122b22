//! Reads the disks of a restore from a backup repository, on the node that holds the VM.

use std::sync::Arc;
use std::time::Duration;

use holm_api::Code;
use holm_api::backups::{FetchBackup, FetchProgress};
use holm_model::access::AccessRole;
use holm_model::backup::Backup;
use holm_model::operation::{OperationResult, Progress, Step};
use holm_model::{OperationId, State, VmId};
use holm_node_base::app::{App, Shared, chain};
use holm_restic::{Id, Reader};
use holm_vmm::storage;
use tokio::sync::Semaphore;

use super::commit;
use super::download::{Disks, Download, ReadError};
use super::target::Target;
use crate::backups::catalog::find;
use crate::backups::report_damage;
use crate::backups::store::{Connection, on_thread};
use crate::restores::space::repository_bytes;
use crate::{Caller, Failure, Project, READ_TIMEOUT, Result, operations};

/// A request waits this long for the end.
const WAIT: Duration = Duration::from_secs(1);
/// Each restore holds a part of its repository's index in memory. Together, they may index this much data.
const INDEXED_GIB_MAX: u32 = 512;
static INDEXED_GIB: Semaphore = Semaphore::const_new(INDEXED_GIB_MAX as usize);

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    Exact,
    /// Exact, and limited by the repository's bandwidth.
    Drill,
    /// Writes zeros in place of lost data.
    Salvage,
}

/// Begins the fetch unless it is running, and reports its progress. It continues without the client.
pub async fn poll(
    app: &Shared,
    caller: &Caller,
    project: &Project,
    vm: VmId,
    body: &FetchBackup,
) -> Result<FetchProgress> {
    caller.require(AccessRole::Operator, "replacing a disk")?;
    let (published, operation) = (app.raft.read(READ_TIMEOUT).await?, OperationId(body.operation));
    let state = &published.state;
    let backup = find(state, project, &body.backup)?.clone();
    let record = state.operations.get(&operation).filter(|it| it.vm() == Some(vm) && it.restore().is_some());
    let record = record.ok_or_else(|| Failure::invalid("operation", "is not a restore of this VM"))?;
    let total_bytes = backup.content.data_bytes;
    let done =
        move |lost_bytes| FetchProgress { done: true, done_bytes: total_bytes, total_bytes, lost_bytes };
    if state.awaits_start(record)
        || record.end.as_ref().is_some_and(|end| end.result == OperationResult::Succeeded)
    {
        return Ok(done(record.losses().iter().map(|lost| lost.bytes).sum()));
    }
    let mode = if body.salvage { Mode::Salvage } else { Mode::Exact };
    let (mut fetch_state, sender) = app.backup_fetches.watch(operation);
    if let Some(sender) = sender {
        let (app, caller, progress) = (app.clone(), caller.clone(), sender.clone());
        holm_vmm::task::spawn(async move {
            let report = move |now| drop(progress.send_replace(Ok(now)));
            let fetched = fetch(&app, &caller, vm, operation, &backup, mode, report).await;
            drop(
                sender.send_replace(fetched.map(done).map_err(|failure| (failure.code, failure.with_hint()))),
            );
        });
    }
    let has_ended = fetch_state.wait_for(|now| now.as_ref().map_or(true, |now| now.done));
    let has_panicked = tokio::time::timeout(WAIT, has_ended).await.is_ok_and(|ended| ended.is_err());
    let now = if has_panicked {
        Err((Code::Internal, "the restore ended unexpectedly".to_owned()))
    } else {
        fetch_state.borrow().clone()
    };
    now.map_err(|(code, detail)| {
        app.backup_fetches.retain(|other| other != operation);
        Failure::new(code, detail)
    })
}

/// Completes the restore `operation` with the disks of `backup`. Returns the number of bytes that a salvage has lost.
pub async fn fetch(
    app: &Shared,
    caller: &Caller,
    vm: VmId,
    operation: OperationId,
    backup: &Backup,
    mode: Mode,
    report: impl Fn(FetchProgress) + Send + 'static,
) -> Result<u64> {
    let digest = backup.id.to_string();
    let target = Target::read(app, vm, &digest).await?;
    target.check_awaits(operation)?;
    if target.parts.iter().any(|part| part.sha256 != digest) {
        return Err(Failure::invalid(
            "backup",
            "is not the one whose id the restore has as the SHA-256 of its disks",
        ));
    }
    let connection = Connection::of(app, &app.raft.state().state, backup.repository, mode == Mode::Drill)?;
    let _cancel = connection.cancel_on_drop();
    let tracker = Arc::new(app.raft.track_progress(operation, Progress::at(Step::ReadingIndex)));
    let progress = Arc::clone(&tracker);
    let download = Download {
        storage: app.hypervisor.storage(),
        backup: Id(backup.id.0),
        vm,
        parts: target.parts.clone(),
        volumes: saved_volumes(&app.raft.state().state, operation),
        resumes: (mode != Mode::Salvage).then_some(operation),
    };
    let total_bytes = backup.content.data_bytes;
    let chunk_sizes: Vec<u32> = backup.content.chunk_bytes.values().copied().collect();
    // A drill can take days, so no restore may wait for it.
    let gib = if mode == Mode::Drill {
        0
    } else {
        repository_bytes(&app.raft.state().state, backup.repository) >> 30
    };
    let _permit = tokio::select! {
        permit = INDEXED_GIB.acquire_many(gib.min(INDEXED_GIB_MAX.into()) as u32) => permit,
        ended = operations::until_ended(app, operation) => return Err(ended),
    };
    let reading = on_thread(move || {
        let mut file = Reader::new(&connection.open()?)?.into_files();
        if mode == Mode::Salvage {
            file.salvage(chunk_sizes);
        }
        download.read(file, &|done_bytes| {
            progress.update(|now| {
                *now = Progress { step: Step::ReceivingDisk, done_bytes, total_bytes: Some(total_bytes) }
            });
            report(FetchProgress { done: false, done_bytes, total_bytes, lost_bytes: 0 });
        })
    });
    let staged = tokio::select! {
        read = reading => read?,
        ended = operations::until_ended(app, operation) => return Err(ended),
    };
    match staged {
        Ok(Disks { staged, losses, damage }) => {
            if let Some(error) = damage {
                let _ = report_damage(app, backup.repository, &error).await;
            }
            let lost_bytes = losses.iter().map(|lost| lost.bytes).sum();
            commit(app, caller, target, &digest, staged, losses, Arc::into_inner(tracker)).await?;
            Ok(lost_bytes)
        }
        Err(ReadError::Repository(error)) => {
            let failure = report_damage(app, backup.repository, &error).await;
            Err(if error.is_damage() && mode != Mode::Salvage {
                advise_salvage(failure, backup)
            } else {
                failure
            })
        }
        Err(ReadError::Storage(error @ storage::Error::NoSpace(_))) => {
            Err(Failure::new(Code::StorageFull, chain(&error)))
        }
        Err(ReadError::Storage(error)) => Err(Failure::new(Code::Internal, chain(&error))),
        Err(ReadError::TooLarge(label)) => {
            Err(Failure::new(Code::WrongState, format!("{label} is larger in the backup than in the VM"))
                .hint("restore the backup as a new VM with --name, or enlarge the disk first"))
        }
    }
}

fn advise_salvage(failure: Failure, backup: &Backup) -> Failure {
    let (usual, id) = (failure.hint.clone().unwrap_or_default(), backup.short_id());
    failure.hint(format!(
        "{usual}. To get the readable data of this one, run `holm backup restore {id} --salvage --name salvaged`"
    ))
}

/// The names of the volumes that the restore reads, and their positions in the backup.
fn saved_volumes(state: &State, operation: OperationId) -> Vec<(String, usize)> {
    let Some(restore) = state.operations.get(&operation).and_then(|it| it.restore()) else {
        return Vec::new();
    };
    let volumes = restore.request.volumes.iter().enumerate();
    volumes.map(|(at, volume)| (volume.name.clone(), restore.request.position(at))).collect()
}

/// Removes the downloaded data of the restores that have ended.
pub async fn remove_unused_downloads(app: &App) {
    let (storage, states) = (app.hypervisor.storage(), app.raft.watch());
    let removing = holm_vmm::task::spawn_blocking(move || -> std::io::Result<()> {
        // The list comes before the state, so a directory is never newer than its operation.
        let (found, published) = (storage.partial_restores()?, states.borrow().clone());
        let is_unused =
            |id: &OperationId| published.state.operations.get(id).is_none_or(|it| !it.is_running());
        found.into_iter().filter(is_unused).try_for_each(|id| storage.remove_partial_restore(id))
    });
    if let Ok(Err(error)) = removing.await {
        tracing::warn!(%error, "cannot remove the downloaded data of a restore that has ended");
    }
}
