//! Compares this node's files with the records, and reports the differences. It changes no guest data.

mod orphans;
mod pauses;

use std::time::{Duration, Instant};

use holm_model::command::{Command, ReportFiles};
use holm_model::disk_snapshot::SnapshotState;
use holm_model::node_files::{DIFFERENCES_MAX, NodeFiles};
use holm_model::vm::{Vm, VmStatus};
use holm_model::{BootId, State};
use holm_node_base::app::storage::file_gib;
use holm_node_base::app::{App, Shared};
use holm_node_base::consensus::propose::propose;
use holm_node_base::diagnostics::error_chain::chain;
use holm_raft::cadence;
use holm_vmm::Storage;
use holm_vmm::storage::Error;
use tokio_util::sync::CancellationToken;

/// How often the files are compared, unless something indicates a difference sooner.
const PERIOD: Duration = Duration::from_secs(5);
/// The shortest time between two comparisons.
const BURST: Duration = Duration::from_millis(250);
const REFLINK_RETEST: Duration = Duration::from_secs(3_600);

/// Runs until cancelled.
pub async fn run(app: Shared, boot_id: BootId, stop: CancellationToken) {
    let mut states = app.raft.watch_part(|before, now| {
        before.files.ptr_eq(&now.files)
            && before.version() == now.version()
            && pauses::has_same_exclusions(before, now)
    });
    let (mut caught_up, mut storage) = (app.watch_caught_up(), app.storage.watch());
    let mut failing_since = None;
    loop {
        states.mark_unchanged();
        let pass = async {
            let mut failure = None;
            let compared = Box::pin(compare(&app, boot_id, &mut failure)).await;
            match compared {
                Ok(Some(report)) => drop(propose(&app.raft, Command::ReportFiles(report)).await),
                Ok(None) => {}
                Err(error) => {
                    let error = chain(&error);
                    tracing::warn!(%error, "cannot compare the files of VMs with their records");
                    failure = Some(format!("the files of VMs: {error}"));
                }
            }
            publish_failure(&app, failure, &mut failing_since);
            tokio::time::sleep(BURST).await;
        };
        tokio::select! {
            () = stop.cancelled() => return,
            () = pass => {}
        }
        tokio::select! {
            () = stop.cancelled() => return,
            changed = states.changed() => if changed.is_err() { return },
            Ok(()) = caught_up.changed() => {}
            Ok(()) = storage.changed() => {}
            () = app.storage.compare_files.notified() => {}
            () = cadence::tick(PERIOD) => {}
        }
    }
}

/// Reports the differences now, for a step whose result depends on them. A failure is left to the next regular pass.
pub(super) async fn report_now(app: &Shared) {
    let Ok(boot_id) = holm_vmm::host::boot_id() else { return };
    if let Ok(Some(report)) = Box::pin(compare(app, boot_id, &mut None)).await {
        propose(&app.raft, Command::ReportFiles(report)).await;
    }
}

/// Only a failure that lasts becomes a condition of the node, because a step can move a file during a comparison.
fn publish_failure(app: &App, failure: Option<String>, since: &mut Option<Instant>) {
    *since = failure.is_some().then(|| since.unwrap_or_else(Instant::now));
    let lasts = since.is_some_and(|since| since.elapsed() >= PERIOD - BURST);
    *app.storage.unreadable_files.lock() = failure.filter(|_| lasts).map(|what| {
        format!(
            "cannot read {what}. Disks may be damaged or missing. Check the kernel log and the file system"
        )
    });
}

/// The report, if it differs from the state. `failure` names a VM that it omits.
async fn compare(
    app: &Shared,
    boot_id: BootId,
    failure: &mut Option<String>,
) -> Result<Option<ReportFiles>, Error> {
    let (is_current, before, node) = (app.caught_up(), app.raft.state(), app.raft.node_id());
    if !is_current || !before.state.has_trash() || app.storage_problem().is_some() {
        return Ok(None);
    }
    let (shared, seen) = (app.clone(), before.clone());
    let work = holm_vmm::task::spawn_blocking(move || {
        let (storage, state) = (shared.hypervisor.storage(), &seen.state);
        let (present, missing, files) = (Vec::new(), Vec::new(), NodeFiles::default());
        let mut report = ReportFiles { node, boot_id, seen: state.revision, present, missing, files };
        let mut omitted = None;
        for vm in state.vms_on(node).filter(|vm| is_at_rest(vm)) {
            if let Err(error) = compare_vm(&storage, state, vm, &mut report) {
                tracing::warn!(vm = %vm.id, error = chain(&error), "cannot compare the files of a VM with its record");
                omitted = Some(format!("the files of VM {}: {}", vm.name, chain(&error)));
            }
        }
        for (_, disk) in state.volumes_on(node) {
            let found = storage.found_volume(disk.id)?.filter(|found| found.size_gib > disk.size_gib);
            report.files.larger.extend(found.map(|found| (found.id, found.size_gib)));
        }
        report.files.orphans = orphans::find(&shared, state)?;
        report.files.pauses = pauses::estimate(&storage, state, node, can_reflink(&shared, &storage));
        Ok::<_, Error>((report, omitted))
    });
    let (mut report, omitted) = work.await.map_err(std::io::Error::other)??;
    *failure = omitted;
    orphans::observe_guests(app, &mut report.files.orphans).await;
    add_unrecorded_users(app, &before.state, &mut report.files).await;
    // A record that changed while the files were read explains the difference.
    let after = app.raft.state();
    let now = &after.state;
    report.files.orphans.retain(|orphan| orphans::is_still_unexplained(now, node, orphan));
    report.files.larger.retain(|disk, gib| now.disks.get(disk).is_some_and(|disk| disk.size_gib < *gib));
    let is_unchanged =
        |id| now.snapshots.get(id).is_some_and(|it| Some(it) == before.state.snapshots.get(id));
    report.files.missing_snapshots =
        report.files.missing_snapshots.iter().filter(|id| is_unchanged(id)).copied().collect();
    report.files.clip();
    report.present.truncate(DIFFERENCES_MAX);
    report.missing.truncate(DIFFERENCES_MAX);
    let is_known =
        now.files.get(&node).map_or(report.files == NodeFiles::default(), |known| *known == report.files);
    let has_news = !is_known || !report.present.is_empty() || !report.missing.is_empty();
    Ok((has_news && app.storage_problem().is_none()).then_some(report))
}

/// The test writes to the disk, so its result is kept. It also fails for lack of space, so a failed one is repeated later.
fn can_reflink(app: &App, storage: &Storage) -> bool {
    let known = *app.storage.can_reflink.lock();
    match known {
        Some((at, can_reflink)) if can_reflink || at.elapsed() < REFLINK_RETEST => can_reflink,
        _ => {
            let can_reflink = storage.can_reflink();
            *app.storage.can_reflink.lock() = Some((Instant::now(), can_reflink));
            can_reflink
        }
    }
}

/// Whether no step is creating, replacing or removing the files of `vm`.
fn is_at_rest(vm: &Vm) -> bool {
    !matches!(vm.status, VmStatus::Build | VmStatus::Deleting) && vm.recovery.vacate.is_none()
}

fn compare_vm(storage: &Storage, state: &State, vm: &Vm, report: &mut ReportFiles) -> Result<(), Error> {
    let is_replaced = state.replacement_of_disks(vm).is_some();
    // The task of a mirror moves the root disk and the snapshots, and reports their loss.
    if vm.spec.size.disk_gib > 0 && !is_replaced {
        match file_gib(storage, state, vm, vm.id.into())? {
            None if vm.root.exists
                && !vm.root.is_missing
                && !storage.has_copy(vm.id)
                && !vm.keeps_disks() =>
            {
                report.missing.push(vm.id);
            }
            None => {}
            Some(gib) => {
                report.present.extend((!vm.root.exists || vm.root.is_missing).then_some(vm.id));
                report.files.larger.extend((gib > vm.spec.size.disk_gib).then_some((vm.id.into(), gib)));
            }
        }
    }
    let ready = state.snapshots_of(vm).filter(|snapshot| snapshot.state == SnapshotState::Ready);
    for snapshot in ready.filter(|_| vm.mirror.is_none() && !is_replaced) {
        let (found, _) = storage.found_snapshot(vm.id, snapshot.id)?;
        if snapshot.disks.iter().any(|disk| found.iter().all(|file| file.id != disk.id)) {
            report.files.missing_snapshots.insert(snapshot.id);
        }
    }
    Ok(())
}

/// Adds the volumes that a guest has got through a change that the cluster has lost.
async fn add_unrecorded_users(app: &App, state: &State, files: &mut NodeFiles) {
    let is_uncertain = |vm: &&Vm| {
        vm.claim
            .as_ref()
            .is_some_and(|claim| state.is_uncertain(claim.epoch) || state.is_adopted(claim.epoch))
    };
    for vm in state.vms_on(app.raft.node_id()).filter(is_uncertain) {
        let Ok(Some(guest)) = app.hypervisor.hardware(vm.id).await else { continue };
        let now = app.raft.state();
        let is_recorded =
            |id| vm.uses_volume(id) || now.state.vms.get(&vm.id).is_some_and(|vm| vm.uses_volume(id));
        let unrecorded = guest.volumes.iter().filter(|volume| volume.size_gib > 0 && !is_recorded(volume.id));
        files.unrecorded_users.extend(unrecorded.map(|volume| (volume.id, vm.id)));
    }
}
