//! Backs up a detached volume. No guest writes to it, so the upload reads its own file, and checks afterwards that it is unchanged.

use holm_model::backup::{Content, Item, Save, SavedVolume};
use holm_model::backups::volumes::{node_of, vm_with};
use holm_model::command::TurnEnd;
use holm_model::{DiskId, VmId, VolumeId};
use holm_node_base::app::chain;
use holm_node_ops::backups::layout::{self, Description};
use holm_node_ops::backups::volumes::describe;
use holm_node_ops::{READ_TIMEOUT, node_name};
use holm_restic::{Error, Repository};
use holm_vmm::storage::Captured;
use holm_wording::Worded;

use super::full;
use super::item::{chunk_sizes_of, defer};
use crate::backups::snapshot::{begin, finish};
use crate::backups::turn::{Ending, Turn};

pub async fn save(turn: &Turn, save: Save, item: Item, id: VolumeId) -> Ending {
    turn.app.storage.until_examined().await;
    let volume = readable(turn, item, id).await?;
    turn.on_thread(move |turn, repository| {
        let captured = match turn.app.hypervisor.storage().open_volume(id.into()) {
            Ok(captured) => captured,
            Err(error) => {
                return Ok(TurnEnd::Failed(format!("{}. Run `holm check` for the next step", chain(&error))));
            }
        };
        let owner = VmId(id.0);
        let file = captured.disks[0].file.as_ref().expect("an open volume has a file");
        let chunk_bytes = chunk_sizes_of(turn, owner, &captured)?[0];
        match upload(turn, repository, (&save, item), &volume, &captured, chunk_bytes) {
            Err(error @ Error::Full { .. }) if full::would_displace(turn, Some(owner)) => {
                full::judge(turn, repository, error, &[(file, chunk_bytes)], &record(&volume))
            }
            ended => ended,
        }
    })
    .await
}

/// Reads the volume from the current state. The error ends the turn.
async fn readable(turn: &Turn, item: Item, id: VolumeId) -> Result<SavedVolume, TurnEnd> {
    let published = turn.app.raft.read(READ_TIMEOUT).await.map_err(|error| defer(item, error.to_string()))?;
    let (state, skipped) = (&published.state, |cause: &str| TurnEnd::Skipped(cause.to_owned()));
    let volume = state.volumes.get(&id).filter(|it| !it.file.is_deleting);
    let volume = volume.ok_or_else(|| skipped("it was deleted"))?;
    if volume.no_backup {
        return Err(skipped("it is left out of backups"));
    }
    if vm_with(state, volume).is_some() {
        // The cluster puts that VM in its place.
        return Err(TurnEnd::Yielded);
    }
    let node =
        node_of(state, volume).ok_or_else(|| skipped("it has lost its data, and awaits its restore"))?;
    if state.nodes.get(&node).is_none_or(|it| !it.up) {
        return Err(TurnEnd::Failed(format!("its node {} is down", node_name(state, node))));
    }
    if node != turn.app.raft.node_id() {
        return Err(TurnEnd::Yielded);
    }
    if let Some(problem) = turn.app.storage_problem() {
        return Err(TurnEnd::Failed(problem));
    }
    volume.check_usable().map_err(|why| defer(item, why.worded()))?;
    match state.users_of_volume(id).find(|vm| vm.claim.is_some()) {
        Some(vm) => Err(defer(item, format!("VM {} has not released it", vm.name))),
        None => Ok(describe(state, volume)),
    }
}

fn upload(
    turn: &Turn,
    repository: &Repository,
    (save, item): (&Save, Item),
    volume: &SavedVolume,
    captured: &Captured,
    chunk_bytes: u32,
) -> Result<TurnEnd, Error> {
    let (records, disk) = (turn.records(), DiskId::from(volume.id));
    let mut writer = begin(turn, repository, &records)?;
    let (_yielding, taken_at) = (holm_vmm::background::yielding(), turn.app.raft.now());
    let file = captured.disks[0].file.as_ref().expect("an open volume has a file");
    writer.total_bytes = captured.data_bytes().unwrap_or(0);
    if let Err(error) = writer.add_file(&layout::disk(Some(0)), file, chunk_bytes, None) {
        if matches!(error, Error::Stopped | Error::Source(_)) {
            let _ = writer.save_progress();
        }
        return Err(error);
    }
    // A guest may have got the volume meanwhile, also on another node.
    let now = turn.block_on(readable(turn, item, volume.id))?;
    if now.as_ref() != Ok(volume) || captured.check().is_err() {
        writer.save_progress()?;
        return Ok(now.err().unwrap_or_else(|| defer(item, "it changed during the backup".to_owned())));
    }
    writer.add_bytes(layout::VOLUME_RECORD, &record(volume))?;
    let content = Content {
        volume: Some(Box::new(volume.clone())),
        taken_at,
        chunk_bytes: [(disk, chunk_bytes)].into(),
        series: vec![volume.series],
        ..Content::default()
    };
    finish(turn, repository, writer, save, Description { content, record: None, vms: Vec::new() })
}

fn record(volume: &SavedVolume) -> Vec<u8> {
    serde_json::to_vec_pretty(volume).expect("a record is JSON")
}
