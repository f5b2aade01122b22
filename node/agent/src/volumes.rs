//! Makes the files of this node's local volumes match their records, and reports them.
//!
//! Only [`prepare`] creates a file, and only while the record says that none was ever created. A file is deleted only
//! because its record or an item of the trash asks for it. The VM's worker grows a volume that is attached, and [`run`] grows the others.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use holm_model::command::{Command, ReportVolume, VolumeReport};
use holm_model::trash::TrashItem;
use holm_model::vm::{PendingHardware, Vm};
use holm_model::volume::{FileProblem, VolumeFile};
use holm_model::{DiskId, Disposal, NodeId, Reply, State, VmId, VolumeId, disk_faults, limits};
use holm_node_base::app::{App, Shared};
use holm_node_base::consensus::propose::propose;
use holm_node_base::diagnostics::error_chain::chain;
use holm_raft::cadence;
use holm_vmm::hypervisor;
use holm_vmm::storage::{Error, Storage};
use holm_wording::Worded;
use tokio_util::sync::CancellationToken;

use super::images::Images;
use super::orphans::Orphans;
use super::trash::is_in_use;

/// How often the files are examined while no record changes.
const PERIOD: Duration = Duration::from_secs(5);
/// The pause while the cluster does not respond, or this node has not caught up.
const RETRY: Duration = Duration::from_millis(500);

/// Reconciles the volumes of this node until cancelled.
pub async fn run(app: Shared, orphans: Arc<Orphans>, stop: CancellationToken) {
    let mut states = app.raft.watch_part(|before, now| before.volumes.ptr_eq(&now.volumes));
    loop {
        states.mark_unchanged();
        let is_settled = tokio::select! {
            () = stop.cancelled() => return,
            is_settled = reconcile(&app, &orphans) => is_settled,
        };
        tokio::select! {
            () = stop.cancelled() => return,
            changed = states.changed() => if changed.is_err() { return },
            () = tokio::time::sleep(if is_settled { cadence::pause(PERIOD) } else { RETRY }) => {}
        }
    }
}

/// Returns whether the cluster has responded to every report.
async fn reconcile(app: &App, orphans: &Orphans) -> bool {
    if !app.caught_up() || app.storage_problem().is_some() {
        return false;
    }
    let files_lock = app.transfers.lock_volume_files().await;
    let (published, storage, me) = (app.raft.state(), app.hypervisor.storage(), app.raft.node_id());
    let (raft, vms) = (app.raft.clone(), app.hypervisor.vms().await.unwrap_or_default());
    let work = holm_vmm::task::spawn_blocking(move || {
        let reports = converge(&storage, &published.state, me);
        // The list comes before the state, so that a volume that was just attached is not taken for an orphan.
        let files = storage.volumes().unwrap_or_default();
        let unknown = without_record(&storage, files, &vms, &raft.state().state, me);
        drop(files_lock);
        (reports, unknown)
    });
    let Ok((reports, unknown)) = work.await else { return false };
    if app.storage_problem().is_some() {
        return false;
    }
    orphans.set_volumes(unknown);
    for (volume, report) in reports {
        if send(app, volume, report).await.is_none() {
            return false;
        }
    }
    true
}

/// The files that belong neither to a record on this node nor to a migration of one of `vms`, which have a directory here.
fn without_record(
    storage: &Storage,
    mut files: Vec<DiskId>,
    vms: &[VmId],
    state: &State,
    me: NodeId,
) -> Vec<PathBuf> {
    files.retain(|id| !is_explained(state, me, *id));
    for vm in vms.iter().filter(|_| !state.has_trash()) {
        if files.is_empty() {
            break;
        }
        let transferred = storage.transferred_volumes(*vm).unwrap_or_default();
        files.retain(|id| !transferred.contains(id));
    }
    files.into_iter().map(|id| storage.volume_path(id)).collect()
}

/// Whether a record or a pending item of the trash explains the file of a volume on this node.
pub(super) fn is_explained(state: &State, me: NodeId, disk: DiskId) -> bool {
    is_needed(state, me, disk) || is_leaving(state, me, disk)
}

/// Whether the file of a volume waits for its removal from this node.
pub(super) fn is_leaving(state: &State, me: NodeId, disk: DiskId) -> bool {
    state.pending_trash_on(me).any(|item| item.removes_volume(disk))
}

fn is_needed(state: &State, me: NodeId, disk: DiskId) -> bool {
    is_stored_or_arriving(state, me, disk) || state.mirror_with(disk).is_some_and(|(_, it)| it.has_member(me))
}

/// Whether the volume is recorded on this node, or is being copied to it by a migration.
pub(super) fn is_stored_or_arriving(state: &State, me: NodeId, disk: DiskId) -> bool {
    state.disks.get(&disk).is_some_and(|disk| disk.nodes.contains(&me))
        || state.incoming(me).any(|vm| vm.mirror.is_none() && vm.spec.volumes.contains(&VolumeId(disk.0)))
}

/// Deletes the volumes that a migration of `vm` has left on this node, unless they go to the trash. Call it before the VM's
/// directory is removed, because the directory lists them.
pub(super) async fn delete_transferred(app: &Shared, vm: VmId) -> Result<(), hypervisor::Error> {
    let (app, files_lock) = (app.clone(), app.transfers.lock_volume_files().await);
    let deleted = holm_vmm::task::spawn_blocking(move || {
        let (_files_lock, storage) = (files_lock, app.hypervisor.storage());
        let (is_current, published) = (app.caught_up(), app.raft.state());
        let (state, me) = (&published.state, app.raft.node_id());
        let Some(disposal) = state.disposal_before_trash() else {
            return delete_partial(&app, state, vm, is_current);
        };
        // The VM's own next transfer begins only when the directory is gone, and must not find an old file.
        let is_own =
            |disk: DiskId| state.vms.get(&vm).is_some_and(|vm| vm.spec.volumes.contains(&VolumeId(disk.0)));
        let is_stored = |disk| state.disks.get(&disk).is_some_and(|disk| disk.nodes.contains(&me));
        for disk in storage.transferred_volumes(vm)? {
            // Only a record on another node shows that this is not the only file.
            if !state.disks.contains_key(&disk)
                || is_stored(disk)
                || is_needed(state, me, disk) && !is_own(disk)
            {
                continue;
            }
            if !is_current {
                return Err(not_current());
            }
            storage.delete_volume(disk, &disposal)?;
        }
        Ok(())
    });
    deleted.await.map_err(|error| hypervisor::Error::Unknown(error.to_string()))?
}

/// Deletes the volumes that an abandoned transfer of `vm` has created. Other files with the same ids are not its own.
fn delete_partial(app: &App, state: &State, vm: VmId, is_current: bool) -> Result<(), hypervisor::Error> {
    let (storage, me) = (app.hypervisor.storage(), app.raft.node_id());
    let item = storage.epoch_of(vm)?.and_then(|(epoch, _)| state.trash_of_placement(vm, me, epoch));
    let Some(item) = item.filter(|item| item.is_abandoned_transfer()) else { return Ok(()) };
    for disk in storage.transferred_volumes(vm)?.into_iter().filter(|disk| !is_in_use(state, me, *disk)) {
        if !is_current {
            return Err(not_current());
        }
        storage.delete_volume(disk, &item.disposal())?;
    }
    Ok(())
}

fn not_current() -> hypervisor::Error {
    hypervisor::Error::NotYet(
        "waiting for a quorum, because a volume may have returned to this node".to_owned(),
    )
}

/// Performs the step of each volume, and returns the reports that change a record.
fn converge(storage: &Storage, state: &State, me: NodeId) -> Vec<(VolumeId, VolumeReport)> {
    let mut reports = Vec::new();
    for (volume, disk) in state.volumes_on(me) {
        let user = state.vms_on(me).find(|vm| vm.spec.volumes.contains(&volume.id));
        // A transfer is reading the file.
        if user.is_some_and(|vm| vm.destination.is_some()) {
            continue;
        }
        let is_attached = user.is_some();
        let from_trash = volume
            .file
            .from_trash
            .map_or(Ok(()), |file| storage.take_volume_from_trash(file.item, file.disk, disk.id));
        let done = from_trash.and_then(|()| file_gib(storage, disk.id)).and_then(|found| {
            execute(storage, (state, me), disk.id, plan(&volume.file, disk.size_gib, is_attached, found))
        });
        let report = done.unwrap_or_else(|error| {
            let reason = limits::clip(&chain(&error));
            let is_new = volume.file.problem != Some(FileProblem::Failed(reason.clone()));
            is_new.then_some(VolumeReport::Failed { reason })
        });
        if let Some(report @ (VolumeReport::Missing | VolumeReport::Failed { .. })) = &report {
            tracing::error!(volume = %volume.name, ?report, "the file of a local volume is not usable");
        }
        reports.extend(report.map(|report| (volume.id, report)));
    }
    reports
}

#[derive(Debug, PartialEq, Eq)]
enum Step {
    Nothing,
    /// Makes the existing file durable with at least this size, and reports it.
    Confirm {
        size_gib: u64,
    },
    ReportMissing,
    Delete,
}

/// `found_gib` is the size of the file, if there is one.
fn plan(file: &VolumeFile, size_gib: u64, is_attached: bool, found_gib: Option<u64>) -> Step {
    match found_gib {
        _ if file.is_deleting => Step::Delete,
        None if file.confirmed_gib > 0 && file.problem != Some(FileProblem::Missing) => Step::ReportMissing,
        None => Step::Nothing,
        Some(found_gib) => {
            let size_gib = if is_attached { found_gib.clamp(1, size_gib) } else { size_gib };
            let is_settled = found_gib.min(file.confirmed_gib) >= size_gib
                && file.problem.is_none()
                && file.from_trash.is_none();
            if is_settled { Step::Nothing } else { Step::Confirm { size_gib } }
        }
    }
}

fn execute(
    storage: &Storage,
    (state, me): (&State, NodeId),
    disk: DiskId,
    step: Step,
) -> Result<Option<VolumeReport>, Error> {
    match step {
        Step::Nothing => Ok(None),
        Step::Confirm { size_gib } => {
            storage.ensure_volume(disk, size_gib).map(|()| Some(VolumeReport::Present { size_gib }))
        }
        Step::ReportMissing => Ok(Some(VolumeReport::Missing)),
        Step::Delete => {
            let items = state.pending_trash_on(me).filter(|item| item.removes_volume(disk));
            let disposal = items
                .max_by_key(|item| item.began)
                .map(TrashItem::disposal)
                .or_else(|| state.disposal_before_trash());
            // Without an item, the file has already moved to the trash.
            storage
                .delete_volume(disk, &disposal.unwrap_or(Disposal::NOTHING))
                .map(|()| Some(VolumeReport::Deleted))
        }
    }
}

fn file_gib(storage: &Storage, disk: DiskId) -> Result<Option<u64>, Error> {
    match std::fs::metadata(storage.volume_path(disk)) {
        Ok(file) => Ok(Some(file.len() >> 30)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Creates the files of the VM's new volumes, and checks that the others exist. Call it before the hypervisor gets the
/// volumes, because the hypervisor would replace a missing file with an empty one.
///
/// # Errors
/// A file is missing, or cannot be created.
pub(super) async fn prepare(
    app: &App,
    images: &Images,
    state: &State,
    vm: &Vm,
) -> Result<(), hypervisor::Error> {
    for (volume, disk) in state.local_volumes_of(vm) {
        let (storage, id, size_gib) = (app.hypervisor.storage(), disk.id, disk.size_gib);
        let is_new = volume.file.confirmed_gib == 0 && volume.file.from_trash.is_none();
        let image = match volume.file.image.and_then(|image| state.images.get(&image)) {
            Some(image) => {
                Some(images.ensure(image, |_| async {}).await.map_err(
                    |error| match error.is_transient() {
                        true => hypervisor::Error::NotYet(chain(&error)),
                        false => hypervisor::Error::BuildFailed(chain(&error)),
                    },
                )?)
            }
            None => None,
        };
        let found = holm_vmm::task::spawn_blocking(move || {
            if is_new {
                storage.ensure_volume_from(id, size_gib, image.as_deref())?;
            }
            file_gib(&storage, id)
        });
        if found.await.map_err(|error| hypervisor::Error::Unknown(error.to_string()))??.is_none() {
            let reason = disk_faults::missing(state, vm, disk).worded();
            // After a power cut, the record can be older than the deletion of the volume.
            return Err(match app.caught_up() {
                true => hypervisor::Error::BuildFailed(reason),
                false => hypervisor::Error::NotYet(reason),
            });
        }
        if is_new {
            // A pinned VM must also start without a quorum. In that case `run` repeats the report.
            send(app, volume.id, VolumeReport::Present { size_gib }).await;
        }
    }
    Ok(())
}

/// Reports the VM's volumes that have lost their files since the last pass, and returns those that the cluster has recorded.
pub(super) async fn report_new_losses(app: &App, state: &State, vm: &Vm) -> Vec<VolumeId> {
    let mut lost = Vec::new();
    if !app.caught_up() || !state.has_trash() || app.storage_problem().is_some() || vm.destination.is_some() {
        return lost;
    }
    for (volume, disk) in state.local_volumes_of(vm) {
        let (storage, id) = (app.hypervisor.storage(), disk.id);
        if vm.mirrors(id) || volume.file.from_trash.is_some() {
            continue;
        }
        let found = holm_vmm::task::spawn_blocking(move || file_gib(&storage, id)).await;
        if matches!(found, Ok(Ok(None)))
            && plan(&volume.file, disk.size_gib, true, None) == Step::ReportMissing
            && send(app, volume.id, VolumeReport::Missing)
                .await
                .is_some_and(|it| !matches!(it, Reply::Rejected(_)))
        {
            tracing::error!(volume = %volume.name, "the file of a local volume is missing");
            lost.push(volume.id);
        }
    }
    lost
}

/// Makes a pending detachment durable on this host. Another VM may get the volume as soon as this node has confirmed it.
pub(super) async fn record_detachment(app: &App, vm: &Vm) -> Result<(), hypervisor::Error> {
    let detaches =
        |pending: &&PendingHardware| pending.has.volumes.iter().any(|had| !vm.spec.volumes.contains(&had.id));
    let Some(revision) = vm.pending.as_deref().filter(detaches).map(|pending| pending.revision) else {
        return Ok(());
    };
    let (storage, id) = (app.hypervisor.storage(), vm.id);
    let recorded = holm_vmm::task::spawn_blocking(move || storage.record_detachment(id, revision));
    Ok(recorded.await.map_err(|error| hypervisor::Error::Unknown(error.to_string()))??)
}

/// Delays a start from a replica that a power cut has set back to before a detachment, because the volume would get two writers.
pub(super) fn check_not_detached(app: &App, state: &State, vm: &Vm) -> Result<(), hypervisor::Error> {
    if app.caught_up() || vm.spec.volumes.is_empty() {
        return Ok(());
    }
    match app.hypervisor.storage().last_detachment(vm.id)? {
        Some(revision) if revision > state.revision => Err(hypervisor::Error::NotYet(
            "waiting for a quorum, because one of the VM's volumes may belong to another VM by now"
                .to_owned(),
        )),
        _ => Ok(()),
    }
}

async fn send(app: &App, volume: VolumeId, report: VolumeReport) -> Option<Reply> {
    let (node, boot_id) = (app.raft.node_id(), holm_vmm::host::boot_id().ok()?);
    propose(&app.raft, Command::ReportVolume(ReportVolume { node, boot_id, volume, report })).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_state_of_a_file_has_its_step() {
        let file = |confirmed_gib| VolumeFile { confirmed_gib, ..VolumeFile::default() };
        let missing = VolumeFile { problem: Some(FileProblem::Missing), ..file(20) };
        for (file, is_attached, found_gib, step) in [
            (file(0), false, None, Step::Nothing),
            (file(0), true, Some(20), Step::Confirm { size_gib: 20 }),
            (file(10), false, Some(10), Step::Confirm { size_gib: 20 }),
            (file(10), true, Some(10), Step::Nothing),
            (file(20), false, Some(30), Step::Nothing),
            (file(10), false, None, Step::ReportMissing),
            (missing.clone(), false, None, Step::Nothing),
            (missing, true, Some(20), Step::Confirm { size_gib: 20 }),
            (VolumeFile { is_deleting: true, ..file(20) }, false, None, Step::Delete),
        ] {
            assert_eq!(plan(&file, 20, is_attached, found_gib), step, "{file:?} {is_attached} {found_gib:?}");
        }
    }
}
