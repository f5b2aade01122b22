//! Reads the disks of a restore from a backup repository, on the node that holds the VM.

use std::sync::Arc;
use std::time::Duration;

use holm_api::Code;
use holm_api::backups::{FetchBackup, FetchProgress};
use holm_model::access::AccessRole;
use holm_model::backup::Backup;
use holm_model::operation::{OperationState, Progress, Step};
use holm_model::{OperationId, VmId};
use holm_restic::{Id, Piece, Reader};
use holm_vmm::storage::{self, Staged, Storage};

use super::receive::Part;
use super::{Target, commit};
use crate::app::{Shared, chain};
use crate::ops::backups::catalog::find;
use crate::ops::backups::store::{Connection, on_thread};
use crate::ops::backups::{layout, report_damage};
use crate::ops::{Caller, Failure, Project, READ_TIMEOUT, Result, operations};

/// A request waits this long for the end.
const WAIT: Duration = Duration::from_secs(1);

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
    if record.state() == OperationState::Succeeded {
        return Ok(FetchProgress { done: true, done_bytes: total_bytes, total_bytes });
    }
    let (mut fetch_state, sender) = app.backup_fetches.watch(operation);
    if let Some(sender) = sender {
        let (app, caller, progress) = (app.clone(), caller.clone(), sender.clone());
        holm_vmm::task::spawn(async move {
            let report = move |now| drop(progress.send_replace(Ok(now)));
            let fetched = fetch(&app, &caller, vm, operation, &backup, false, report).await;
            let done = FetchProgress { done: true, done_bytes: total_bytes, total_bytes };
            drop(
                sender.send_replace(
                    fetched.map(|()| done).map_err(|failure| (failure.code, failure.with_hint())),
                ),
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

/// Completes the restore `operation` with the disks of `backup`. Only a drill `is_limited` by the repository's bandwidth.
pub async fn fetch(
    app: &Shared,
    caller: &Caller,
    vm: VmId,
    operation: OperationId,
    backup: &Backup,
    is_limited: bool,
    report: impl Fn(FetchProgress) + Send + 'static,
) -> Result<()> {
    let digest = backup.id.to_string();
    let target = Target::read(app, vm, &digest).await?;
    target.check_awaits(operation)?;
    if target.parts.iter().any(|part| part.sha256 != digest) {
        return Err(Failure::invalid(
            "backup",
            "is not the one whose id the restore has as the SHA-256 of its disks",
        ));
    }
    let connection = Connection::of(app, &app.raft.state().state, backup.repository, is_limited)?;
    let _cancel = connection.cancel_on_drop();
    let tracker = Arc::new(app.raft.track_progress(operation, Progress::at(Step::ReadingIndex)));
    let (storage, parts, progress, id) =
        (app.hypervisor.storage(), target.parts.clone(), Arc::clone(&tracker), Id(backup.id.0));
    let total_bytes = backup.content.data_bytes;
    let reading = on_thread(move || {
        let reader = Reader::new(&connection.open()?)?;
        read(reader, id, vm, &parts, &storage, &|done_bytes| {
            progress.update(|now| {
                *now = Progress { step: Step::ReceivingDisk, done_bytes, total_bytes: Some(total_bytes) }
            });
            report(FetchProgress { done: false, done_bytes, total_bytes });
        })
    });
    let staged = tokio::select! {
        read = reading => read?,
        ended = operations::until_ended(app, operation) => return Err(ended),
    };
    match staged {
        Ok(staged) => commit(app, caller, target, &digest, staged, Arc::into_inner(tracker)).await,
        Err(ReadError::Repository(error)) => Err(report_damage(app, backup.repository, &error).await),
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

#[derive(Debug, thiserror::Error)]
enum ReadError {
    #[error(transparent)]
    Repository(#[from] holm_restic::Error),
    #[error(transparent)]
    Storage(#[from] storage::Error),
    #[error("{0} is too large")]
    TooLarge(String),
}

/// `parts` has the volumes in the order of the backup.
fn read(
    reader: Reader,
    id: Id,
    vm: VmId,
    parts: &[Part],
    storage: &Storage,
    progress: &dyn Fn(u64),
) -> std::result::Result<Staged, ReadError> {
    let (mut file, mut staged, mut done_bytes) = (reader.open(id, layout::RECORD)?, Staged::default(), 0);
    for (at, part) in parts.iter().enumerate() {
        file.switch_to(id, &layout::disk((part.disk != vm.into()).then_some(at)))?;
        if file.file_bytes() > part.disk_bytes {
            return Err(ReadError::TooLarge(part.label.clone()));
        }
        let mut disk = storage.new_disk(part.disk_bytes)?;
        while let Some(piece) = file.next_piece()? {
            match piece {
                Piece::Zeros(length) => disk.skip(length),
                Piece::Data(bytes) => {
                    disk.write(&bytes)?;
                    done_bytes += bytes.len() as u64;
                    progress(done_bytes);
                }
            }
        }
        staged.add(part.disk, disk.into_file());
    }
    Ok(staged)
}
