//! Makes this node's trash match its items, and reports it.
//!
//! A VM's worker moves the files of its directory, a mirror's task those of its copy, and a job those that it replaces. This
//! task moves volumes, and reports an item as stored when none of its files is left outside.

use std::time::{Duration, Instant};

use holm_model::command::{Command, ReportTrash};
use holm_model::trash::{Source, Stage, TrashItem};
use holm_model::trash_removal::{Obstacle, Removal, obstacle};
use holm_model::version::Feature;
use holm_model::{DiskId, Epoch, NodeId, OperationId, State, Timestamp, TrashId, VmId, VolumeId};
use holm_node_base::app::{App, Shared};
use holm_node_base::consensus::propose::propose;
use holm_node_base::diagnostics::error_chain::chain;
use holm_node_base::tasks::{Attempt, Backoff, Retry, Setback};
use holm_raft::cadence;
use holm_vmm::Storage;
use holm_vmm::storage::Error;
use tokio_util::sync::CancellationToken;

/// How often the free space and the age of the items are checked.
const PERIOD: Duration = Duration::from_secs(2);
/// How often an empty trash is searched for unrecorded items while the state does not change.
const EMPTY_PERIOD: Duration = Duration::from_secs(30);
/// The shortest time between two passes, and the first delay while an item is pending.
const BURST: Duration = Duration::from_millis(50);
/// Most entries in each list of one report.
const BATCH: usize = 256;

/// Runs until cancelled.
pub async fn run(app: Shared, stop: CancellationToken) {
    let mut states =
        app.raft.watch_part(|before, now| before.trash.ptr_eq(&now.trash) && before.policy == now.policy);
    let mut backoff = Backoff::new(BURST, PERIOD);
    let mut retry = Retry::new(&app.tasks, "the cleanup of the trash".to_owned(), Backoff::STANDARD);
    let mut found_empty: Option<(u64, Instant)> = None;
    loop {
        states.mark_unchanged();
        let index = app.raft.state().log_index;
        if found_empty.is_none_or(|(known, at)| known != index || at.elapsed() >= EMPTY_PERIOD) {
            let is_empty =
                app.caught_up() && app.raft.state().state.trash_on(app.raft.node_id()).next().is_none();
            tokio::select! {
                () = stop.cancelled() => return,
                // One failing item must not delay the others, so the pause is not used.
                attempt = pass(&app) => {
                    found_empty = (is_empty && attempt.is_ok()).then(|| (index, Instant::now()));
                    retry.record(attempt);
                }
            }
        }
        let is_waiting = app.raft.state().state.pending_trash_on(app.raft.node_id()).next().is_some();
        let delay = if is_waiting { backoff.next_pause() } else { cadence::pause(PERIOD) };
        tokio::select! {
            () = stop.cancelled() => return,
            changed = states.changed() => if changed.is_err() { return } else { backoff.reset() },
            () = tokio::time::sleep(delay) => continue,
        }
        tokio::time::sleep(BURST).await;
    }
}

async fn pass(app: &Shared) -> Attempt {
    if !app.caught_up() || !app.raft.state().state.has_trash() {
        return Ok(());
    }
    let (shared, files_lock) = (app.clone(), app.transfers.lock_volume_files().await);
    let work = holm_vmm::task::spawn_blocking(move || {
        let _files_lock = files_lock;
        let mut attempt = Ok(());
        (converge(&shared, &mut attempt), attempt)
    });
    let (report, attempt) = work.await.map_err(|error| Setback::Failed(error.to_string()))?;
    if let Some(report) = report {
        let proposed = propose(&app.raft, Command::ReportTrash(report)).await;
        // The next pass must not take the files of a deleted item for those of a lost one.
        if proposed.is_some() {
            let _ = app.raft.read(PERIOD).await;
        }
    }
    attempt
}

/// Does the work of each item, and returns the report if it has any news.
fn converge(app: &App, attempt: &mut Attempt) -> Option<ReportTrash> {
    let (storage, me, published) = (app.hypervisor.storage(), app.raft.node_id(), app.raft.state());
    let state = &published.state;
    if app.storage_problem().is_some() {
        storage.withdraw_trash();
        return None;
    }
    storage.offer_trash(state, me);
    let stored = storage.trash().inspect_err(|error| *attempt = Err(Setback::Failed(chain(error)))).ok()?;
    let mut report = ReportTrash { node: me, ..ReportTrash::default() };
    for item in state.trash_on(me) {
        if let Err(error) = step(app, state, item, &stored, app.raft.now_in(state), &mut report) {
            *attempt = Err(Setback::Failed(format!("item {}: {}", item.id, chain(&error))));
        }
    }
    // The list comes before this state, so a directory is never newer than its item.
    let now = app.raft.state();
    let is_known = |state: &State, id: &TrashId| {
        state.trash.contains_key(id)
            || state.operations.get(&OperationId(id.0)).is_some_and(|it| it.is_running())
    };
    let lost = stored.iter().filter(|id| !is_known(state, id) && !is_known(&now.state, id));
    report.found.extend(lost.filter_map(|id| storage.trash_content(*id).ok().flatten()));
    // The mount may have gone during the pass.
    app.storage_problem().is_none().then_some(())?;
    report.found.truncate(BATCH);
    report.expired.truncate(BATCH);
    report.gone.truncate(BATCH);
    (report != ReportTrash { node: me, ..ReportTrash::default() }).then_some(report)
}

fn step(
    app: &App,
    state: &State,
    item: &TrashItem,
    stored: &[TrashId],
    now: Timestamp,
    report: &mut ReportTrash,
) -> Result<(), Error> {
    let storage = app.hypervisor.storage();
    match item.stage {
        Stage::Pending if !take_in(app, state, item)? => {}
        Stage::Pending => match storage.trash_content(item.id)? {
            Some(content) => report.found.push(content),
            None => storage.delete_trash(item).map(|()| report.gone.push(item.id))?,
        },
        Stage::Stored if stored.binary_search(&item.id).is_err() => report.gone.push(item.id),
        Stage::Stored if obstacle(state, item, Removal::Emptying) == Some(Obstacle::OnlyCopy) => {}
        Stage::Stored if state.has_expired(item, now) => report.expired.push(item.id),
        Stage::Restoring
            if stored.binary_search(&item.id).is_err() && is_awaited_in_vain(&storage, state, item.id) =>
        {
            report.gone.push(item.id)
        }
        Stage::Stored | Stage::Restoring => {}
        Stage::Deleting => storage.delete_trash(item).map(|()| report.gone.push(item.id))?,
    }
    Ok(())
}

/// Whether volumes wait for an item, and none has got its file. A job that restores a VM fails by itself.
fn is_awaited_in_vain(storage: &Storage, state: &State, item: TrashId) -> bool {
    let mut waiting = state
        .volumes
        .values()
        .filter(|it| it.file.from_trash.is_some_and(|file| file.item == item))
        .peekable();
    state.supports(Feature::AbandonedRestores)
        && waiting.peek().is_some()
        && waiting.all(|it| matches!(storage.volume_path(it.id.into()).try_exists(), Ok(false)))
}

/// Moves the files of a pending item that no other task moves. Returns whether all its files have left their places.
fn take_in(app: &App, state: &State, item: &TrashItem) -> Result<bool, Error> {
    let (storage, disposal) = (app.hypervisor.storage(), item.disposal());
    let is_ready = match item.source {
        Source::Placement { vm, epoch } => {
            let mut claims = state.vms.get(&vm).into_iter().flat_map(|vm| &vm.claim);
            let is_ended = !claims.any(|claim| (claim.node, claim.epoch) == (item.node, epoch));
            is_ended && !app.transfers.is_running(vm, epoch) && has_left_directory(&storage, item, vm, epoch)?
        }
        Source::Copy { vm, began } => {
            let mirror = state.vms.get(&vm).and_then(|vm| vm.mirror.as_ref());
            // The node has become a member again, and its mirror decides about the files.
            if mirror.is_some_and(|mirror| mirror.began == began && mirror.has_member(item.node)) {
                return Ok(true);
            }
            let resource = app.mirrors.drbd.resource(vm);
            match resource.mirror_of_copy()? {
                Some(of) => of != began,
                None if mirror.is_some_and(|mirror| mirror.has_member(item.node)) => true,
                None => resource.dispose_of_unrecorded_copy(&disposal).map(|()| true)?,
            }
        }
        Source::Replaced(operation) => {
            let is_running = state.operations.get(&operation).is_some_and(|it| state.is_at_work(it));
            return Ok(
                !is_running && item.disks.first().is_none_or(|disk| storage.is_settled(VmId(disk.id.0)))
            );
        }
        Source::Snapshot { vm, snapshot } => {
            return storage.trash_snapshot(vm, snapshot, &disposal).map(|()| true);
        }
        Source::Volumes | Source::Trash => true,
    };
    if !is_ready || item.is_abandoned_transfer() {
        return Ok(is_ready);
    }
    let mut leaving =
        item.volumes().map(|(disk, _)| disk.id).filter(|disk| !is_in_use(state, item.node, *disk)).peekable();
    let copies = if leaving.peek().is_some() { storage.found_copies()? } else { Vec::new() };
    for disk in leaving {
        if copies.iter().any(|copy| copy.disks.contains(&disk)) {
            return Ok(false);
        }
        storage.delete_volume(disk, &disposal)?;
    }
    Ok(true)
}

/// Whether the directory of `epoch` is gone, or has only files that the item does not cover.
fn has_left_directory(storage: &Storage, item: &TrashItem, vm: VmId, epoch: Epoch) -> Result<bool, Error> {
    let Some((found, is_released)) = storage.epoch_of(vm)? else { return Ok(!storage.has_lost_mark(vm)) };
    let (files, disposal) = (storage.found_vm(vm)?, item.disposal());
    let is_covered =
        files.root.is_some_and(|root| disposal.covers_disk(root.id)) || !files.snapshots.is_empty();
    Ok(found != epoch || is_released && !is_covered && storage.has_guest_data(vm))
}

/// Whether the file of a volume on `node` is needed again.
pub(super) fn is_in_use(state: &State, node: NodeId, disk: DiskId) -> bool {
    let is_deleting = state.volumes.get(&VolumeId(disk.0)).is_some_and(|volume| volume.file.is_deleting);
    let is_stored = state.disks.get(&disk).is_some_and(|disk| disk.nodes.contains(&node));
    is_stored && !is_deleting || state.mirror_with(disk).is_some_and(|(_, mirror)| mirror.has_member(node))
}
