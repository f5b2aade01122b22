//! The beginning and the end of every backup in its store, and the backup of the cluster state.

use holm_model::backup::{Content, Location, Save, VOLUME_PREFIX};
use holm_model::backups::existing_items;
use holm_model::command::TurnEnd;
use holm_model::link::of_repository;
use holm_model::secret::Digest;
use holm_model::{State, snapshot};
use holm_node_ops::backups::description::{DATA_TAG, VM_TAG, VOLUME_TAG};
use holm_node_ops::backups::layout::Description;
use holm_node_ops::backups::store::Connection;
use holm_node_ops::timestamp;
use holm_restic::{
    Error, Latest, Origin, Records, Repository, SEQUENCE_TAG, STATE_FILE, STATE_TAG, Snapshot, Survey,
    Totals, Writer,
};

use super::turn::Turn;

pub fn begin<'a>(
    turn: &'a Turn,
    repository: &'a Repository,
    records: &'a Records,
) -> Result<Writer<'a>, Error> {
    let writer =
        Writer::begin(repository, records, turn, of_repository(turn.state(), turn.repository()).bytes_per_s)?;
    if turn.has_backup_series() {
        let survey = Survey::of_latest(repository, records)?;
        turn.record_survey(&survey)?;
        // The next turn gets a number that orders this backup after those which the log has lost.
        if survey.last_sequence >= turn.sequence {
            return Err(Error::Stopped);
        }
    }
    if matches!(turn.repository().location, Location::Directory(_)) {
        let unlimited = Connection::of(&turn.app, turn.state(), turn.run.repository, false)
            .map_err(|_| Error::Stopped)?;
        unlimited.open()?.keep_reserve(&records.writer)?;
    }
    Ok(writer)
}

pub fn save_state(turn: &Turn, repository: &Repository, save: &Save) -> Result<TurnEnd, Error> {
    let (records, state): (_, &State) = (turn.records(), turn.state());
    let mut writer = begin(turn, repository, &records)?;
    writer.add_bytes(STATE_FILE, &snapshot::encode(state))?;
    let content = Content { taken_at: turn.app.raft.now(), ..Content::default() };
    finish(
        turn,
        repository,
        writer,
        save,
        Description { content, record: None, vms: existing_items(state).collect() },
    )
}

pub fn finish(
    turn: &Turn,
    repository: &Repository,
    writer: Writer<'_>,
    save: &Save,
    mut description: Description,
) -> Result<TurnEnd, Error> {
    let (owner, sequence) = (turn.repository().writer.unwrap_or_default().to_string(), turn.sequence);
    let began_ms = turn.repository().open_turns.get(&sequence).map_or(0, |at| at.0);
    let id = writer.finish(|tree, Totals { data_bytes, read_bytes, uploaded_bytes }| {
        let (schedule, content) = (turn.run.schedule.clone(), std::mem::take(&mut description.content));
        let cluster = turn.state().cluster.as_ref().map(|cluster| cluster.id);
        description.content =
            Content { cluster, schedule, date: save.date, data_bytes, read_bytes, uploaded_bytes, ..content };
        let (path, mut tags) = match (&description.content.vm, &description.content.volume) {
            (None, Some(it)) => (
                format!("/{}/{VOLUME_PREFIX}{}", it.project, it.name),
                vec![format!("{VOLUME_TAG}{}", it.name), format!("project={}", it.project)],
            ),
            (Some(vm), _) => (
                format!("/{}/{}", vm.project, vm.name),
                vec![format!("{VM_TAG}{}", vm.name), format!("project={}", vm.project)],
            ),
            (None, None) => (format!("/{STATE_TAG}"), vec![STATE_TAG.to_owned()]),
        };
        tags.extend([format!("{SEQUENCE_TAG}{sequence}"), format!("{DATA_TAG}{data_bytes}")]);
        let origin = Origin { writer: owner.clone(), sequence, began_ms, description: description.to_json() };
        let time = timestamp(description.content.taken_at).0;
        Snapshot { time, tree, paths: vec![path], hostname: turn.cluster_name(), tags, holm: Some(origin) }
    })?;
    // After a rollback, an earlier release would prune the snapshot and leave this file behind.
    if turn.has_backup_series() {
        repository.set_latest(&Latest { snapshot: id, writer: owner, sequence, began_ms })?;
    }
    Ok(TurnEnd::Saved { snapshot: Digest(id.0), content: description.content.into() })
}
