//! The goals of requests about files: volumes, snapshots and the trash.

use holm_api::OperationState;
use holm_api::operation::WaitStatus;
use holm_api::volume::status;
use holm_api::wait::{node_down, volume_down};
use holm_model::disk_faults::lacks_storage;
use holm_model::event::Since;
use holm_model::trash::{Stage, TrashItem};
use holm_model::volume::{FileProblem, Volume};
use holm_model::{Kind, NodeId, Revision, SnapshotId, State, VolumeId};
use holm_wording::Worded;

use crate::volumes::status::status_of;
use crate::{Project, node_name};

pub fn complete() -> WaitStatus {
    WaitStatus::succeeded("The request is complete")
}

fn complete_unless(is_open: bool, work: &str) -> WaitStatus {
    if is_open {
        WaitStatus::running("waiting_for_node", format!("waiting for a node to {work}"))
    } else {
        complete()
    }
}

pub fn snapshot_gone(state: &State, project: &Project, id: SnapshotId) -> WaitStatus {
    let Some(snapshot) = project.visible(state.snapshots.get(&id), |it| &it.project) else {
        return complete();
    };
    match state.nodes.get(&snapshot.node).filter(|node| !node.up) {
        Some(node) => node_down(&format!("snapshot `{}`", snapshot.name), &node.name),
        None => complete_unless(true, "remove the files"),
    }
}

pub fn volume_gone(state: &State, project: &Project, id: VolumeId) -> WaitStatus {
    let Some(volume) = project.visible(state.volumes.get(&id), |it| &it.project) else { return complete() };
    match volume.file.problem {
        Some(FileProblem::Failed(_)) => failure(state, volume),
        _ => if_down(state, volume).unwrap_or_else(|| complete_unless(true, "remove the files")),
    }
}

fn node_of(state: &State, volume: &Volume) -> Option<NodeId> {
    state.disk_of_volume(volume.id)?.nodes.first().copied()
}

fn if_down(state: &State, volume: &Volume) -> Option<WaitStatus> {
    let node = state.nodes.get(&node_of(state, volume)?)?;
    (!node.up).then(|| volume_down(&volume.name, &node.name))
}

fn failure(state: &State, volume: &Volume) -> WaitStatus {
    let node = node_of(state, volume).map(|node| node_name(state, node)).unwrap_or_default();
    let cause = match volume.problem(&node) {
        Some(problem) => problem.worded(),
        None if volume.file.is_deleting => format!("Volume {} is being deleted", volume.name),
        None => format!(
            "Volume {} has lost its data, and is empty until a restore of its VM succeeds",
            volume.name
        ),
    };
    WaitStatus::failed("failed", format!("{cause}. Check it with `holm volume show {}`", volume.id))
}

pub fn volume_ready(state: &State, project: &Project, id: VolumeId) -> WaitStatus {
    let Some(volume) = project.visible(state.volumes.get(&id), |it| &it.project) else {
        return WaitStatus::failed("target_deleted", "The volume no longer exists");
    };
    let users: Vec<_> = state.vms.values().filter(|vm| vm.uses_volume(id)).collect();
    let size_gib = state.disk_of_volume(id).map_or(0, |disk| disk.size_gib);
    let look = format!("Check it with `holm volume show {id}`");
    let current = status_of(volume, size_gib, &users);
    // A file that is being replaced counts as missing until it has arrived.
    let is_replaced = current == status::RESTORING && volume.file.problem == Some(FileProblem::Missing);
    if (volume.file.problem.is_some() && !is_replaced) || current == status::DELETING {
        return failure(state, volume);
    }
    if current != status::AVAILABLE && current != status::IN_USE {
        return if_down(state, volume)
            .unwrap_or_else(|| WaitStatus::running("waiting_for_node", current).advise(Some(look)));
    }
    match node_of(state, volume) {
        _ if volume.file.lacks_data => failure(state, volume),
        Some(_) => complete(),
        None => WaitStatus::recorded(),
    }
}

/// A failed restore removes the volumes that it created, so only the events of the write name them all.
pub fn volumes_restored(
    state: &State,
    project: &Project,
    revision: Revision,
    first: VolumeId,
) -> Option<WaitStatus> {
    let Since::Events(mut events) = state.events.since(Revision(revision.0.saturating_sub(1))) else {
        return unfinished(state, project, &[first]);
    };
    events.retain(|it| it.revision == revision);
    let mut ids = vec![first];
    let created = events.iter().filter(|it| it.kind == Kind::Volume);
    ids.extend(created.filter_map(|it| it.id.parse().ok().map(VolumeId)));
    let arriving = state.volumes.values().filter(|volume| {
        volume.file.from_trash.is_some_and(|file| events.iter().any(|it| it.id == file.item.to_string()))
    });
    ids.extend(arriving.map(|volume| volume.id));
    Some(unfinished(state, project, &ids).unwrap_or_else(complete))
}

/// The status of the first volume that is not ready.
fn unfinished(state: &State, project: &Project, ids: &[VolumeId]) -> Option<WaitStatus> {
    ids.iter().map(|id| volume_ready(state, project, *id)).find(|it| it.state != OperationState::Succeeded)
}

pub fn trash_emptied(state: &State, project: &Project, revision: Revision) -> WaitStatus {
    let events = state.events.since(Revision(revision.0.saturating_sub(1)));
    let is_meant = |item: &TrashItem| match &events {
        Since::Events(events) => {
            events.iter().take_while(|it| it.revision == revision).any(|it| it.id == item.id.to_string())
        }
        Since::Compacted { .. } => item.began <= revision && (item.stage == Stage::Deleting || !item.keeps),
    };
    let mut visible =
        state.trash.values().filter(|item| !project.is_only() || item.project == project.name());
    complete_unless(visible.any(is_meant), "remove the files")
}

pub fn trashed(state: &State, revision: Revision) -> WaitStatus {
    complete_unless(
        state.trash.values().any(|item| item.began == revision && item.stage == Stage::Pending),
        "move the files",
    )
}

pub fn storage_accepted(state: &State, node: NodeId) -> Option<WaitStatus> {
    Some(complete_unless(lacks_storage(state.nodes.get(&node)?), "accept its file system"))
}

#[cfg(test)]
mod tests {
    use holm_model::volume::{TrashedFile, VolumeFile, VolumeLock};
    use holm_model::{Timestamp, TrashId};
    use uuid::Uuid;

    use super::*;

    #[test]
    fn restore_is_complete_when_its_own_volumes_have_arrived() {
        let [arrived, replaced, vanished] = [1, 2, 3].map(|number| VolumeId(Uuid::from_u128(number)));
        let missing = VolumeFile {
            problem: Some(FileProblem::Missing),
            from_trash: Some(TrashedFile { item: TrashId(Uuid::nil()), disk: replaced.into() }),
            ..VolumeFile::default()
        };
        let mut state = State::default();
        for (id, file) in [(arrived, VolumeFile::default()), (replaced, missing)] {
            let volume = Volume {
                id,
                project: "default".into(),
                name: "data".into(),
                path: String::new(),
                read_only: false,
                lock: VolumeLock::default(),
                file,
                kept_serial: None,
                no_backup: false,
                created_at: Timestamp(0),
                revision: Revision(1),
            };
            state.volumes.insert(id, volume);
        }
        let open = |ids: &[VolumeId]| unfinished(&state, &Project::default(), ids).map(|it| it.state);
        assert_eq!(open(&[arrived]), None);
        assert_eq!(open(&[arrived, replaced]), Some(OperationState::Running));
        assert_eq!(open(&[arrived, vanished]), Some(OperationState::Failed));
    }
}
