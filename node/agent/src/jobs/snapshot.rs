//! The jobs that take and restore a snapshot.

use holm_model::Command;
use holm_model::command::SnapshotCaptured;
use holm_model::disk_snapshot::{RevertToSnapshot, SnapshotDisk, TakeSnapshot};
use holm_vmm::storage::{Captured, Target};

use super::context::{JobContext, JobError};
use super::copy::with_root;
use crate::images::Images;

pub async fn take(cx: &JobContext, job: &TakeSnapshot) -> Result<(), JobError> {
    let (vm, snapshot) = (cx.vm.id, job.snapshot);
    let kept = capture_and_keep(cx, job).await;
    // The record of a failed snapshot is removed at once, so the job may fail only when its files are gone.
    if let Err(JobError::Failed(_) | JobError::NoSpace(_)) = kept {
        let disposal =
            cx.state().snapshots[&snapshot].disposal().expect("a snapshot is unfinished while its job runs");
        let removed = cx.storage(move |storage, _| storage.delete_snapshot(vm, snapshot, &disposal)).await;
        removed.map_err(|(JobError::Retry(why) | JobError::Failed(why) | JobError::NoSpace(why))| {
            JobError::Retry(why)
        })?;
    }
    kept
}

async fn capture_and_keep(cx: &JobContext, job: &TakeSnapshot) -> Result<(), JobError> {
    let (placement, snapshot) = (cx.placement, job.snapshot);
    // An earlier attempt may have stored the snapshot. Keeping it again makes it durable.
    let captured =
        match cx.storage(move |storage, _| storage.snapshots(placement.vm)).await?.contains(&snapshot) {
            true => cx.storage(move |storage, _| storage.open_snapshot(placement.vm, snapshot)).await?,
            false => capture(cx, job).await?,
        };
    cx.storage(move |storage, progress| storage.keep_snapshot(placement, snapshot, captured, progress)).await
}

/// Captures the disks, and has the cluster charge their data.
async fn capture(cx: &JobContext, job: &TakeSnapshot) -> Result<Captured, JobError> {
    let snapshot = job.snapshot;
    let disks: Vec<_> = cx.state().snapshots[&snapshot].disks.iter().map(|disk| disk.id).collect();
    let captured = cx.capture(cx.vm.id, &disks, job.max_pause_s).await?;
    if let Some(Err(reason)) = &captured.freeze {
        tracing::warn!(vm = %cx.vm.name, reason, "the guest was not frozen for its snapshot");
    }
    cx.propose(Command::SnapshotCaptured(SnapshotCaptured {
        operation: cx.operation,
        node: cx.app.raft.node_id(),
        data_bytes: captured.data_bytes()?,
        paused_ms: u64::try_from(captured.paused.as_millis()).unwrap_or(u64::MAX),
    }))
    .await?;
    Ok(captured)
}

/// The VM stays off until the operation ends, so a repeated attempt only writes the same disks again.
pub async fn revert(cx: &JobContext, images: &Images, job: &RevertToSnapshot) -> Result<(), JobError> {
    let (vm, snapshot) = (cx.vm.id, job.snapshot);
    let source = cx.storage(move |storage, _| storage.open_snapshot(vm, snapshot)).await?;
    let source = with_root(cx, images, source, vm.into(), cx.state().snapshots[&snapshot].image).await?;
    cx.until_off().await;
    let target = |disk: &SnapshotDisk| Target { disk: disk.id, from: disk.id, size_gib: disk.size_gib };
    cx.replace_disks(source, job.disks.iter().map(target).collect()).await
}
