//! Backs up one VM, or the cluster state.
//!
//! The store is opened before a guest is paused, and the upload reads only the capture. A slow store therefore never stalls
//! a guest.

use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;
use std::time::Duration;

use holm_api::backup::FORMAT_WITH_INTERFACE_OPTIONS;
use holm_model::backup::{Content, Item, Save, SavedVm};
use holm_model::command::TurnEnd;
use holm_model::link::of_repository;
use holm_model::operation::Step;
use holm_model::secret::Digest;
use holm_model::vm::VmStatus;
use holm_model::{DiskId, State, VmId, snapshot};
use holm_restic::{
    ChunkList, Earlier, Error, Origin, STATE_FILE, STATE_TAG, Snapshot, Totals, Writer, chunk_bytes_for,
};
use holm_vmm::baseline::Baselines;
use holm_vmm::storage::{Captured, Progress};

use super::cache;
use super::turn::{Ending, Turn, failed};
use crate::agent::images::Images;
use crate::app::chain;
use crate::ops::backups::layout::{self, Description};
use crate::ops::vms::backup::{CaptureError, Source};
use crate::ops::{Project, READ_TIMEOUT, node_name, timestamp};

/// A VM that is not ready gets a turn this often, for ten minutes.
const DEFERRAL: Duration = Duration::from_secs(5);
const DEFERRALS_MAX: u32 = 120;
/// After this many backups from a baseline, a disk is read completely.
const REUSES_MAX: u32 = 30;

pub async fn next(turn: &Turn, images: &Images, save: Save) -> Ending {
    let item = *save.pending.front().expect("a running backup has an item");
    let Some(vm) = item.vm else {
        return turn.on_thread(move |turn, repository| save_state(turn, repository, &save)).await;
    };
    if item.deferrals > 0 {
        tokio::time::sleep(DEFERRAL).await;
    }
    let source = read_source(turn, vm, item).await?;
    let (mut files, mut left_out) = (Vec::new(), Vec::new());
    for wanted in &source.record.images {
        if let Some(image) = turn.state().images.values().find(|image| image.sha256 == wanted.sha256) {
            turn.show_progress(Step::FetchingImage, 0, 0);
            let fetched = images.ensure(image, |_| async {}).await.map_err(|error| chain(&error));
            let open = |_| {
                File::open(turn.app.images.path(&image.sha256).unwrap_or_default())
                    .map_err(|error| error.to_string())
            };
            match fetched.and_then(open) {
                Ok(file) => files.push((image.sha256.clone(), file)),
                // The disks are worth saving without it.
                Err(cause) => left_out.push(format!("its image {} ({cause})", image.name)),
            }
        }
    }
    turn.on_thread(move |turn, repository| save_vm(turn, repository, &save, item, &files, left_out)).await?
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
        None => return Err(TurnEnd::Skipped("it has no node, and therefore no disk to read".to_owned())),
    };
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
    let source = Source::read(&turn.app, state, &Project::default(), id, FORMAT_WITH_INTERFACE_OPTIONS).await;
    source.map_err(|failure| if is_busy { later(failure.with_hint()) } else { failed(failure) })
}

fn defer(item: Item, cause: String) -> TurnEnd {
    if item.deferrals < DEFERRALS_MAX { TurnEnd::Deferred } else { TurnEnd::Failed(cause) }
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

#[allow(clippy::result_large_err, reason = "it runs once in a turn")]
fn save_vm(
    turn: &Turn,
    repository: &holm_restic::Repository,
    save: &Save,
    item: Item,
    images: &[(String, File)],
    mut left_out: Vec<String>,
) -> Result<Ending, Error> {
    let records = turn.records();
    let mut writer = Writer::begin(
        repository,
        &records,
        turn,
        of_repository(turn.state(), turn.repository()).bytes_per_s,
    )?;
    let (Source { record, .. }, captured) = match turn.block_on(capture(turn, save, item))? {
        Ok(captured) => captured,
        Err(end) => return Ok(Err(end)),
    };
    let (vm, taken_at) = (VmId(record.id), turn.app.raft.now());
    if record.images.len() != images.len() + left_out.len()
        || images.iter().any(|(sha256, _)| record.images.iter().all(|it| it.sha256 != *sha256))
    {
        return Ok(Err(defer(item, "it was rebuilt during the backup".to_owned())));
    }
    // Retention must never replace a backup that has data with one that has none.
    if record.disk_bytes.is_none()
        && record.vm.disk_gib != Some(0)
        && turn.state().vault.newest_intact(turn.run.repository, Some(vm)).is_some()
    {
        return Ok(Err(TurnEnd::Skipped("it has no root disk now, and its earlier backups stay".to_owned())));
    }
    let files = captured
        .disks
        .iter()
        .filter_map(|disk| disk.file.as_ref())
        .chain(images.iter().map(|(_, file)| file));
    writer.total_bytes =
        files.filter_map(|file| file.metadata().ok()).map(|meta| meta.len().min(meta.blocks() * 512)).sum();
    let added = add_disks(turn, &mut writer, vm, &captured)
        .and_then(|lists| add_images(turn, &mut writer, images).map(|()| lists));
    let lists = added.inspect_err(|error| {
        if matches!(error, Error::Stopped | Error::Source(_)) {
            // After a failure, the next attempt sends these packs again.
            let _ = writer.save_progress();
        }
    })?;
    if let Err(error) = captured.check() {
        return writer.save_progress().map(|()| Err(capture_failed(item, (&error).into())));
    }
    writer.add_bytes(layout::RECORD, &serde_json::to_vec_pretty(&record).expect("a record is JSON"))?;
    left_out.extend(record.left_out.iter().cloned());
    let content = Content {
        vm: Some(SavedVm { id: vm, name: record.vm.name.clone(), project: record.project.clone() }),
        taken_at,
        chunk_bytes: lists.iter().map(|(disk, list)| (*disk, list.chunk_bytes)).collect(),
        left_out,
        is_frozen: record.frozen,
        freeze_problem: record.freeze_problem.clone(),
        ..Content::default()
    };
    let end = finish(turn, writer, save, Description { content, record: Some(record), vms: Vec::new() })?;
    let baselines = Baselines::new(turn.app.hypervisor.vm_root());
    for (disk, file) in captured.disks.iter().filter_map(|disk| Some((disk.id, disk.file.as_ref()?))) {
        if let Err(error) = baselines.keep(vm, disk, file, &lists[&disk].encode()) {
            tracing::warn!(%vm, %error, "the next backup of a disk must read all its data");
        }
    }
    Ok(Ok(end))
}

fn add_disks(
    turn: &Turn,
    writer: &mut Writer<'_>,
    vm: VmId,
    captured: &Captured,
) -> Result<BTreeMap<DiskId, ChunkList>, Error> {
    let (baselines, mut lists) = (Baselines::new(turn.app.hypervisor.vm_root()), BTreeMap::new());
    let latest = turn.state().vault.newest_intact(turn.run.repository, Some(vm));
    for (at, disk) in captured.disks.iter().enumerate() {
        let path = layout::disk(at.checked_sub(1));
        let Some(file) = &disk.file else {
            if at > 0 {
                writer.add_bytes(&path, &[])?;
            }
            continue;
        };
        let known = latest
            .and_then(|backup| backup.content.chunk_bytes.get(&disk.id).copied())
            .filter(|bytes| (4 << 10..=8 << 20).contains(bytes));
        let chunk_bytes = known.unwrap_or(chunk_bytes_for(file.metadata().map_err(Error::Source)?.len()));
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

/// The chunks are those of a small disk, so a raw image shares them with the disks that were made from it.
fn add_images(turn: &Turn, writer: &mut Writer<'_>, images: &[(String, File)]) -> Result<(), Error> {
    for (sha256, file) in images {
        let known = cache::image_chunks(&turn.app, sha256);
        let earlier = known.as_ref().map(|chunks| Earlier { chunks, changed: &[] });
        let chunks = writer.add_file(&layout::image(sha256), file, chunk_bytes_for(0), earlier)?;
        if known.is_none() {
            cache::keep_image_chunks(&turn.app, sha256, &chunks);
        }
    }
    Ok(())
}

fn save_state(turn: &Turn, repository: &holm_restic::Repository, save: &Save) -> Result<TurnEnd, Error> {
    let (records, state): (_, &State) = (turn.records(), turn.state());
    let mut writer = Writer::begin(
        repository,
        &records,
        turn,
        of_repository(turn.state(), turn.repository()).bytes_per_s,
    )?;
    writer.add_bytes(STATE_FILE, &snapshot::encode(state))?;
    let content = Content { taken_at: turn.app.raft.now(), ..Content::default() };
    finish(
        turn,
        writer,
        save,
        Description { content, record: None, vms: state.vms.keys().copied().collect() },
    )
}

fn finish(
    turn: &Turn,
    writer: Writer<'_>,
    save: &Save,
    mut description: Description,
) -> Result<TurnEnd, Error> {
    let id = writer.finish(|tree, Totals { data_bytes, read_bytes, uploaded_bytes }| {
        let (schedule, content) = (turn.run.schedule.clone(), std::mem::take(&mut description.content));
        let cluster = turn.state().cluster.as_ref().map(|cluster| cluster.id);
        description.content =
            Content { cluster, schedule, date: save.date, data_bytes, read_bytes, uploaded_bytes, ..content };
        let (path, tags) = match &description.content.vm {
            Some(vm) => (
                format!("/{}/{}", vm.project, vm.name),
                vec![format!("vm={}", vm.name), format!("project={}", vm.project)],
            ),
            None => (format!("/{STATE_TAG}"), vec![STATE_TAG.to_owned()]),
        };
        let origin = Origin {
            writer: turn.repository().writer.unwrap_or_default().to_string(),
            sequence: turn.sequence,
            description: serde_json::to_value(&description).expect("a description is JSON"),
        };
        let time = timestamp(description.content.taken_at).0;
        Snapshot { time, tree, paths: vec![path], hostname: turn.cluster_name(), tags, holm: Some(origin) }
    })?;
    Ok(TurnEnd::Saved { snapshot: Digest(id.0), content: description.content.into() })
}
