//! Backs up one VM, one detached volume, or the cluster state.
//!
//! The store is opened before a guest is paused, and the upload reads only the capture. A slow store therefore never stalls
//! a guest.

mod full;
mod images;
mod item;
mod volume;

use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;
use std::time::Duration;

use holm_api::backup::LATEST_FORMAT;
use holm_model::backup::{Backup, Content, Item, Save, SavedVm};
use holm_model::backups::volumes;
use holm_model::command::TurnEnd;
use holm_model::disk_series::{in_backup, of_disk, of_image};
use holm_model::operation::Step;
use holm_model::vm::{VmStatus, WantPower};
use holm_model::{DiskId, State, VmId};
use holm_node_agent::images::Images;
use holm_node_ops::backups::description::Describer;
use holm_node_ops::backups::layout::{self, Description};
use holm_node_ops::vms::backup::{CaptureError, Source, Volumes};
use holm_node_ops::{Project, READ_TIMEOUT, node_name};
use holm_restic::{ChunkList, Earlier, Error, Id, Writer};
use holm_vmm::baseline::Baselines;
use holm_vmm::storage::{Captured, Progress};

use self::item::{DEFERRALS_MAX, chunk_sizes_of, defer};
use super::snapshot::{begin, finish, save_state};
use super::turn::{Ending, Turn, failed};

/// A VM that is not ready gets a turn this often.
const DEFERRAL: Duration = Duration::from_secs(5);
/// After this many backups from a baseline, a disk is read completely.
const REUSES_MAX: u32 = 30;

pub async fn next(turn: &Turn, images: &Images, save: Save) -> Ending {
    let item = *save.pending.front().expect("a running backup has an item");
    let Some(vm) = item.vm else {
        return turn
            .on_thread(move |turn, repository| match save_state(turn, repository, &save) {
                Err(error @ Error::Full { .. }) if full::would_displace(turn, None) => {
                    full::judge(turn, repository, error, &[], &holm_model::snapshot::encode(turn.state()))
                }
                saved => saved,
            })
            .await;
    };
    if item.deferrals > 0 {
        tokio::time::sleep(DEFERRAL).await;
    }
    if let Some(detached) = volumes::of_item(turn.state(), vm) {
        return volume::save(turn, save, item, detached.id).await;
    }
    let source = read_source(turn, vm, item).await?;
    let document = layout::record(&source.record);
    let (files, left_out) = images::open_all(turn, images, &source.record.images).await;
    turn.on_thread(move |turn, repository| {
        if let Some(free_bytes) = full::space_for_retry(turn, vm) {
            let captured = match turn.block_on(capture(turn, &save, item))? {
                Ok((_, captured)) => captured,
                Err(end) => return Ok(Err(end)),
            };
            let all = chunked_files(turn, vm, &captured, &files)?;
            if let Some(end) = full::refuse_retry(turn, repository, free_bytes, &all, &document) {
                return Ok(Err(end));
            }
        }
        let mut captured = None;
        let saved = save_vm(turn, repository, &save, item, &files, left_out, &mut captured);
        full::remember(turn, vm, matches!(saved, Err(Error::Full { .. })));
        let error = match saved {
            Err(error @ Error::Full { .. }) if full::would_displace(turn, Some(vm)) => error,
            saved => return saved,
        };
        let captured = match captured {
            Some(captured) => captured,
            None => match turn.block_on(capture(turn, &save, item))? {
                Ok((_, captured)) => captured,
                Err(end) => return Ok(Err(end)),
            },
        };
        let all = chunked_files(turn, vm, &captured, &files)?;
        full::judge(turn, repository, error, &all, &document).map(Ok)
    })
    .await?
}

/// Reads the VM from the current state. The error ends the turn.
async fn read_source(turn: &Turn, id: VmId, item: Item) -> Result<Source, TurnEnd> {
    turn.app.storage.until_examined().await;
    let later = |cause: String| defer(item, cause);
    let published = turn.app.raft.read(READ_TIMEOUT).await.map_err(|error| later(error.to_string()))?;
    let state = &published.state;
    let vm = state
        .vms
        .get(&id)
        .filter(|vm| vm.status != VmStatus::Deleting)
        .ok_or_else(|| TurnEnd::Skipped("it was deleted".to_owned()))?;
    let node = match vm.claim.as_ref().and_then(|claim| state.nodes.get(&claim.node)) {
        Some(node) => node,
        None if vm.recovery.failing_over => return Err(later("it is failing over".to_owned())),
        None if vm.keeps_disks() => {
            return Err(TurnEnd::Failed(
                "it has copies of its disks, but no node that could read them".to_owned(),
            ));
        }
        None => return Err(TurnEnd::Skipped("it has no node, and therefore no disk to read".to_owned())),
    };
    if holm_model::lost_disks::is_empty(state, vm) {
        return Err(TurnEnd::Skipped("it has lost its disks, and awaits its restore".to_owned()));
    }
    if !node.up {
        let cause = format!("its node {} is down", node_name(state, node.id));
        return Err(if state.fails_over(vm) { later(cause) } else { TurnEnd::Failed(cause) });
    }
    if node.id != turn.app.raft.node_id() {
        return Err(TurnEnd::Yielded);
    }
    if let Some(problem) = turn.app.storage_problem() {
        return Err(TurnEnd::Failed(problem));
    }
    let is_busy = vm.operation.is_some() || vm.task_state.is_some();
    let source =
        Source::read(&turn.app, state, &Project::default(), id, Volumes::Included, LATEST_FORMAT).await;
    source.map_err(|failure| if is_busy { later(failure.with_hint()) } else { failed(failure) })
}

fn capture_failed(item: Item, CaptureError { detail, hint, is_temporary }: CaptureError) -> TurnEnd {
    let cause = hint.map_or_else(|| detail.clone(), |hint| format!("{detail}. Next step: {hint}"));
    // Each attempt can pause the guest, so there are only a few.
    if is_temporary {
        defer(Item { deferrals: item.deferrals.saturating_mul(DEFERRALS_MAX / 4), ..item }, cause)
    } else {
        TurnEnd::Failed(cause)
    }
}

async fn capture(turn: &Turn, save: &Save, item: Item) -> Result<(Source, Captured), TurnEnd> {
    let mut source = read_source(turn, item.vm.expect("the item is a VM"), item).await?;
    let progress = Arc::new(Progress::default());
    let report = async {
        loop {
            let (done_bytes, total_bytes) = progress.bytes();
            turn.show_progress(Step::CopyingDisks, done_bytes, total_bytes);
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    };
    let captured = tokio::select! {
        captured = source.capture(&turn.app, Duration::from_secs(save.max_pause_s.into()), Arc::clone(&progress)) => captured,
        never = report => never,
    };
    Ok((source, captured.map_err(|error| capture_failed(item, error))?))
}

/// It leaves its capture in `kept`.
fn save_vm(
    turn: &Turn,
    repository: &holm_restic::Repository,
    save: &Save,
    item: Item,
    images: &[(String, File)],
    mut left_out: Vec<String>,
    kept: &mut Option<Captured>,
) -> Result<Ending, Error> {
    let records = turn.records();
    let mut writer = begin(turn, repository, &records)?;
    let (Source { record, .. }, captured) = match turn.block_on(capture(turn, save, item))? {
        Ok(captured) => captured,
        Err(end) => return Ok(Err(end)),
    };
    let captured = &*kept.insert(captured);
    let _yielding = holm_vmm::background::yielding();
    let (vm, taken_at) = (VmId(record.id), turn.app.raft.now());
    if record.images.len() != images.len() + left_out.len()
        || images.iter().any(|(sha256, _)| record.images.iter().all(|it| it.sha256 != *sha256))
    {
        return Ok(Err(defer(item, "it was rebuilt during the backup".to_owned())));
    }
    let series_in =
        |state: &State| captured.disks.iter().map(|disk| of_disk(state, disk.id)).collect::<Vec<_>>();
    let mut series = series_in(turn.state());
    if series != series_in(&turn.app.raft.state().state) {
        return Ok(Err(defer(item, "one of its disks was replaced during the backup".to_owned())));
    }
    series.extend(images.iter().filter_map(|(sha256, _)| of_image(sha256)));
    if record.disk_bytes.is_none() && record.vm.disk_gib != Some(0) && should_have_root(turn, vm) {
        return Ok(Err(TurnEnd::Failed("it has no root disk now, and its earlier backups stay".to_owned())));
    }
    let files = captured
        .disks
        .iter()
        .filter_map(|disk| disk.file.as_ref())
        .chain(images.iter().map(|(_, file)| file));
    writer.total_bytes =
        files.filter_map(|file| file.metadata().ok()).map(|meta| meta.len().min(meta.blocks() * 512)).sum();
    let added = add_disks(turn, &mut writer, vm, captured)
        .and_then(|lists| images::add_all(turn, &mut writer, images).map(|()| lists));
    let lists = added.inspect_err(|error| {
        if matches!(error, Error::Stopped | Error::Source(_)) {
            // After a failure, the next attempt sends these packs again.
            let _ = writer.save_progress();
        }
    })?;
    if let Err(error) = captured.check() {
        return writer.save_progress().map(|()| Err(capture_failed(item, (&error).into())));
    }
    writer.add_bytes(layout::RECORD, &layout::record(&record))?;
    repair_records(turn, repository, &mut writer, vm)?;
    left_out.extend(record.left_out.iter().cloned());
    let content = Content {
        vm: Some(SavedVm { id: vm, name: record.vm.name.clone(), project: record.project.clone() }),
        taken_at,
        chunk_bytes: lists.iter().map(|(disk, list)| (*disk, list.chunk_bytes)).collect(),
        left_out,
        series: if turn.has_backup_series() { series } else { Vec::new() },
        is_frozen: record.frozen,
        freeze_problem: record.freeze_problem.clone(),
        paused_ms: (record.was_on && turn.state().supports(holm_model::version::Feature::Pauses))
            .then_some(record.paused_ms),
        ..Content::default()
    };
    let end = finish(
        turn,
        repository,
        writer,
        save,
        Description { content, record: Some(record), vms: Vec::new() },
    )?;
    let baselines = Baselines::new(turn.app.hypervisor.vm_root());
    for (disk, file) in captured.disks.iter().filter_map(|disk| Some((disk.id, disk.file.as_ref()?))) {
        if let Err(error) = baselines.keep(vm, disk, file, &lists[&disk].encode()) {
            tracing::warn!(%vm, %error, "the next backup of a disk must read all its data");
        }
    }
    Ok(Ok(end))
}

/// Retention must never replace a backup that has data with one that has none. A VM that is off has no root disk until its first
/// start, and again after a rebuild, which begins a new series.
fn should_have_root(turn: &Turn, vm: VmId) -> bool {
    let (state, root) = (turn.state(), DiskId::from(vm));
    let is_starting = state.vms.get(&vm).is_some_and(|it| it.power.want == WantPower::On);
    let has_root = |it: &Backup| {
        it.content.chunk_bytes.contains_key(&root)
            && (is_starting || in_backup(it).first() == Some(&of_disk(state, root)))
    };
    state.vault.in_repository(turn.run.repository).filter(|it| it.damage.is_none()).any(has_root)
}

/// Each backup has its own file of settings, so uploading the disks again would not repair it. Its snapshot has a copy.
fn repair_records(
    turn: &Turn,
    repository: &holm_restic::Repository,
    writer: &mut Writer<'_>,
    vm: VmId,
) -> Result<(), Error> {
    let backups = turn.state().vault.in_repository(turn.run.repository);
    let mut describer = Describer::new(repository);
    for backup in backups.filter(|it| it.vm() == Some(vm) && it.damage.is_some()) {
        let described = match describer.describe(Id(backup.id.0)) {
            Err(error) if error.is_damage() => None,
            described => described?,
        };
        if let Some(record) = described.and_then(|(_, it)| it.record) {
            writer.put_back(&layout::record(&record))?;
        }
    }
    Ok(())
}

fn add_disks(
    turn: &Turn,
    writer: &mut Writer<'_>,
    vm: VmId,
    captured: &Captured,
) -> Result<BTreeMap<DiskId, ChunkList>, Error> {
    let (baselines, mut lists) = (Baselines::new(turn.app.hypervisor.vm_root()), BTreeMap::new());
    for (at, (disk, chunk_bytes)) in
        captured.disks.iter().zip(chunk_sizes_of(turn, vm, captured)?).enumerate()
    {
        let path = layout::disk(at.checked_sub(1));
        let Some(file) = &disk.file else {
            if at > 0 {
                writer.add_bytes(&path, &[])?;
            }
            continue;
        };
        let difference = baselines
            .compare(vm, disk.id, file)
            .and_then(|it| Some((ChunkList::decode(&it.note)?, it.changed)));
        let earlier = difference
            .as_ref()
            .filter(|(chunks, _)| chunks.reuses < REUSES_MAX)
            .map(|(chunks, changed)| Earlier { chunks, changed });
        lists.insert(disk.id, writer.add_file(&path, file, chunk_bytes, earlier)?);
    }
    Ok(lists)
}

/// The disks and the images of a backup, with their chunk sizes.
fn chunked_files<'a>(
    turn: &Turn,
    vm: VmId,
    captured: &'a Captured,
    images: &'a [(String, File)],
) -> Result<Vec<(&'a File, u32)>, Error> {
    let disks = captured.disks.iter().zip(chunk_sizes_of(turn, vm, captured)?);
    let disks = disks.filter_map(|(disk, size)| Some((disk.file.as_ref()?, size)));
    Ok(disks.chain(images.iter().map(|(_, file)| file).zip(images::chunk_sizes_of(images)?)).collect())
}
