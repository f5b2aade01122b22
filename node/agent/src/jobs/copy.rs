//! The jobs that clone a VM, rebuild it, and make an image of it.

use holm_model::command::VmImageStored;
use holm_model::disk_snapshot::DEFAULT_MAX_PAUSE_S;
use holm_model::image::ImageKind;
use holm_model::operation::{CaptureImage, CloneDisks, CopiedDisk, RebuildRoot, SourceSnapshot, Step};
use holm_model::{Command, DiskId, ImageId, VmId};
use holm_node_base::diagnostics::error_chain::chain;
use holm_vmm::hypervisor::DiskFormat;
use holm_vmm::storage::{self, Captured, Target};

use super::context::{JobContext, JobError};
use crate::images::Images;
use crate::lost_root;

/// Several clones can read one VM, but its guest can be paused for only one copy at a time.
static CAPTURES: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

/// The clone does not start before the operation ends, so a repeated attempt only writes its disks again. A cancellation deletes
/// the clone with all its files, so the job needs no `Milestone::Commit`.
pub async fn clone(cx: &JobContext, images: &Images, job: &CloneDisks) -> Result<(), JobError> {
    let disks: Vec<_> = job.disks.iter().map(|disk| disk.from).collect();
    let source = read(cx, job.source, job.snapshot.as_ref(), &disks).await?;
    let source = with_root(cx, images, source, job.source.into(), cx.vm.spec.image).await?;
    let disposal = cx.disposal();
    let target = |disk: &CopiedDisk| Target { disk: disk.to, from: disk.from, size_gib: disk.size_gib };
    let (placement, targets) = (cx.placement, job.disks.iter().map(target).collect::<Vec<_>>());
    cx.storage(move |storage, progress| {
        storage.commit(placement, storage.stage(placement.vm, &source, &targets, progress)?, &disposal)
    })
    .await
}

pub async fn rebuild(cx: &JobContext, images: &Images, job: &RebuildRoot) -> Result<(), JobError> {
    let (root, size_gib) = (DiskId::from(cx.vm.id), cx.vm.spec.size.disk_gib);
    let source = new_root(cx, images, root, job.image).await?;
    cx.until_off().await;
    // A rebuild lets the backups of the former disk expire, unless that disk was lost.
    let is_unrecorded =
        !cx.is_committing() && !cx.vm.root.is_missing && lost_root::is_lost(&cx.app, cx.state(), &cx.vm);
    if is_unrecorded && !lost_root::record(&cx.app, cx.vm.id).await {
        return Err(JobError::Retry("the cluster has not recorded that the root disk is missing".to_owned()));
    }
    let targets = (size_gib > 0).then_some(Target { disk: root, from: root, size_gib });
    cx.replace_disks(source, Vec::from_iter(targets)).await
}

/// Bytes that are stored when the operation is cancelled are removed later, like those of an interrupted import.
pub async fn image(cx: &JobContext, images: &Images, job: &CaptureImage) -> Result<(), JobError> {
    let (vm, root) = (&cx.vm, DiskId::from(cx.vm.id));
    let source = read(cx, vm.id, job.snapshot.as_ref(), &[root]).await?;
    let snapshot = job.snapshot.as_ref().map(|snapshot| &cx.state().snapshots[&snapshot.id]);
    let source = with_root(cx, images, source, root, snapshot.map_or(vm.spec.image, |it| it.image)).await?;
    let file =
        source.disk(root).and_then(|disk| disk.file.as_ref()).ok_or(storage::Error::MissingDisk(root))?;
    let file = file.try_clone().map_err(storage::Error::from)?;
    let progress = |done_bytes, total_bytes| cx.progress(Step::StoringImage, done_bytes, total_bytes);
    let copy =
        cx.app.images.copy_disk(file, &progress).await.map_err(|error| JobError::Failed(chain(&error)))?;
    // Closing the capture frees its temporary copy.
    cx.storage(move |_, _| source.check()).await?;
    // An image with the same bytes may be deleted before this one has its record.
    let _import = cx.app.imports.begin(&copy.stored().sha256);
    let stored = copy.store().await.map_err(|error| JobError::Failed(chain(&error)))?;
    cx.propose(Command::VmImageStored(VmImageStored {
        operation: cx.operation,
        node: cx.app.raft.node_id(),
        size_bytes: stored.size_bytes,
        sha256: stored.sha256,
    }))
    .await?;
    // The command has ended the operation, and this job is dropped when the node has applied it.
    std::future::pending().await
}

/// The disks of a snapshot of `vm`, or its present `disks` from one moment.
async fn read(
    cx: &JobContext,
    vm: VmId,
    snapshot: Option<&SourceSnapshot>,
    disks: &[DiskId],
) -> Result<Captured, JobError> {
    match snapshot {
        Some(&SourceSnapshot { id, .. }) => cx.storage(move |storage, _| storage.open_snapshot(vm, id)).await,
        None => {
            let _turn = CAPTURES.lock().await;
            cx.capture(vm, disks, DEFAULT_MAX_PAUSE_S).await
        }
    }
}

/// Completes `source` if it is from before the VM's first start. No guest has run yet, so its `root` disk equals `image`.
pub async fn with_root(
    cx: &JobContext,
    images: &Images,
    mut source: Captured,
    root: DiskId,
    image: ImageId,
) -> Result<Captured, JobError> {
    if cx.vm.spec.size.disk_gib > 0 && source.disk(root).is_some_and(|disk| disk.file.is_none()) {
        source.replace(new_root(cx, images, root, image).await?);
    }
    Ok(source)
}

/// The contents that a new root disk gets from `image`, which is fetched if necessary.
async fn new_root(
    cx: &JobContext,
    images: &Images,
    root: DiskId,
    image: ImageId,
) -> Result<Captured, JobError> {
    let image = &cx.state().images[&image];
    cx.step(Step::FetchingImage);
    let path = images.ensure(image, |_| async {}).await.map_err(|error| match error.is_transient() {
        true => JobError::Retry(chain(&error)),
        false => JobError::Failed(chain(&error)),
    })?;
    Ok(match (image.kind, &image.disk) {
        (ImageKind::Kernel, _) => {
            let size_gib = cx.vm.spec.size.disk_gib;
            cx.storage(move |storage, _| storage.blank(root, size_gib)).await?
        }
        (ImageKind::RawDisk, _) | (_, Some(_)) => Captured::of_image(root, &path, DiskFormat::Raw)?,
        (ImageKind::Qcow2Disk, None) => Captured::of_image(root, &path, DiskFormat::Qcow2)?,
    })
}
