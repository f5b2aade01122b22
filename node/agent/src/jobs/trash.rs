//! The job that gives a VM the disks of an item in the trash.

use holm_model::operation::{CopiedDisk, RestoreDisks};
use holm_vmm::storage::Target;

use super::context::{JobContext, JobError};

/// A new VM gets the item's own files, so it needs no time and no space. It is deleted if the job does not succeed, and its
/// guest does not run before that. An existing VM gets copies, because it outlives a cancellation.
pub async fn restore(cx: &JobContext, job: &RestoreDisks) -> Result<(), JobError> {
    let (item, placement, disposal) = (job.item, cx.placement, cx.disposal());
    let from: Vec<_> = job.disks.iter().map(|disk| disk.from).collect();
    let disks = from.clone();
    if job.creates_vm && !cx.storage(move |storage, _| storage.is_trash_shared(item, &disks)).await? {
        let disks: Vec<_> = job.disks.iter().map(|disk| (disk.from, disk.to)).collect();
        cx.storage(move |storage, _| {
            storage.commit(placement, storage.stage_trash(item, &disks)?, &disposal)
        })
        .await?;
    } else {
        let source = cx.storage(move |storage, _| storage.open_trash(item, &from)).await?;
        if !job.creates_vm {
            cx.until_off().await;
        }
        let target = |disk: &CopiedDisk| Target { disk: disk.to, from: disk.from, size_gib: disk.size_gib };
        cx.replace_disks(source, job.disks.iter().map(target).collect()).await?;
    }
    let snapshots = job.snapshots.clone();
    cx.storage(move |storage, _| {
        snapshots.iter().try_for_each(|id| storage.take_snapshot_from_trash(item, placement.vm, *id))
    })
    .await
}
