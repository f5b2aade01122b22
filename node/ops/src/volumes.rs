//! Creates, grows and deletes volumes. A shared volume is a path on the hosts, which can be any of their disks, so only
//! administrators may create or delete one.

pub(super) mod shared_path;
pub mod status;

use holm_api::{CreateVolume, PatchVolume, ResizeVolume, VolumeLock};
use holm_model::access::AccessRole;
use holm_model::reply::Kind;
use holm_model::vm::Vm;
use holm_model::{Command, Reason, State as Model, VolumeId, codes, command, limits};
use holm_node_base::app::{App, Shared};
use uuid::Uuid;

use super::admission::{Admitted, perform_admitted};
use super::{Accepted, Basis, Failure, Intent, Project, Result, checked_name, perform};

pub async fn create(app: &App, intent: &Intent, body: &CreateVolume) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    if let Some(path) = &body.path {
        intent.caller.require(AccessRole::Administrator, "registering a shared volume")?;
        shared_path::check(app, path).await?;
    }
    intent.refuse_if_match()?;
    checked_name(&body.name)?;
    let id = VolumeId(Uuid::now_v7());
    let Some(image) = &body.image else {
        let command = creation(id, body)?;
        return perform(&app.raft, intent, Basis::Local, |_| Ok(command.clone())).await;
    };
    if body.path.is_some() {
        return Err(Failure::invalid("image", "cannot be combined with `path`")
            .hint("Holm never changes the data of a shared volume"));
    }
    perform(&app.raft, intent, Basis::of(Kind::Image, image), |state| {
        let image = super::images::find_for_vm(state, intent.project.known(state)?, "image", image)?;
        super::images::sharing::check_offered(image, intent.project.name())?;
        let size_gib = body.size_gib.or(Some(image.disk_bytes().div_ceil(1 << 30).max(1)));
        Ok(match creation(id, &CreateVolume { size_gib, ..body.clone() })? {
            Command::CreateLocalVolume(volume) => {
                Command::CreateVolumeFromImage(command::CreateVolumeFromImage { volume, image: image.id })
            }
            other => other,
        })
    })
    .await
}

fn creation(id: VolumeId, body: &CreateVolume) -> Result<Command> {
    let CreateVolume { name, size_gib, path, read_only, lock, no_backup, .. } = body.clone();
    let only_shared = |field| Failure::invalid(field, "applies only to a shared volume, which has a `path`");
    match (path, size_gib) {
        (Some(_), None) if no_backup => Err(Failure::invalid("no_backup", "applies only to a local volume")
            .hint("a shared volume is never in a backup")),
        (Some(path), None) => {
            limits::volume_path("path", &path)?;
            Ok(Command::CreateVolume(command::CreateVolume { id, name, path, read_only, lock }))
        }
        (None, Some(_)) if read_only => Err(only_shared("read_only")),
        (None, Some(_)) if lock != VolumeLock::None => Err(only_shared("lock")),
        (None, Some(size_gib)) => {
            limits::volume_size(size_gib)?;
            Ok(Command::CreateLocalVolume(command::CreateLocalVolume { id, name, size_gib, no_backup }))
        }
        (Some(_), Some(_)) => Err(Failure::invalid("size_gib", "cannot be combined with `path`")
            .hint("a local volume has a size, and a shared volume has a path")),
        (None, None) => Err(Failure::missing("path", "is required for a shared volume")
            .hint("to create a local volume, specify `size_gib` instead")),
    }
}

/// Finds a volume by name or id.
pub fn find(state: &Model, project: &Project, name: &str) -> Result<VolumeId> {
    let found = project.visible(state.find_volume(project.known(state)?, name), |volume| &volume.project);
    found.map(|volume| volume.id).ok_or_else(|| {
        let failure = Failure::not_found(Kind::Volume, name);
        if state.cells.cells.is_empty() {
            return failure;
        }
        failure.hint(format!(
            "`holm volume list` lists the volumes of this cluster, but not those of its cells. For a volume in a cell, \
             log in to that cell and run the same command there, or `holm volume show {name}`"
        ))
    })
}

/// Grows a local volume.
pub async fn resize(app: &Shared, intent: &Intent, name: &str, body: &ResizeVolume) -> Result<Admitted> {
    intent.require(AccessRole::Operator)?;
    let (size_gib, expected) = (body.size_gib, intent.expected);
    limits::volume_size(size_gib)?;
    let build = |state: &Model| {
        let id = find(state, &intent.project, name)?;
        // A refusal by apply would first raise the version of a cluster that is being upgraded.
        if !state.volumes[&id].is_local() {
            let message = codes::resize_of_shared_volume(&state.volumes[&id].name);
            return Err(Reason::WrongState { message }.into());
        }
        Ok(Command::ResizeVolume(command::ResizeVolume { id, size_gib, admitted: None, expected }))
    };
    perform_admitted(app, intent, Basis::of(Kind::Volume, name), &build).await
}

/// Leaves a local volume out of backups, or includes it again.
pub async fn update(app: &App, intent: &Intent, name: &str, body: &PatchVolume) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    let (no_backup, expected) = (body.no_backup, intent.expected);
    perform(&app.raft, intent, Basis::of(Kind::Volume, name), |state| {
        let id = find(state, &intent.project, name)?;
        let volume = &state.volumes[&id];
        // A restore would put its data in a new volume, which has its own setting.
        if volume.is_lost() && state.users_of_volume(id).next().is_none() {
            let name = &volume.name;
            let detail = format!("volume `{name}` is lost and detached, so this setting has no effect");
            return Err(Failure::new(holm_api::Code::WrongState, detail).hint(format!(
                "to get its data in a new volume, run `holm backup restore ID --replace-disk --only-disk {name}` with its \
                 last backup. Then change the setting of that volume, which `holm volume list` shows"
            )));
        }
        Ok(Command::SetVolumeBackup(command::SetVolumeBackup { id, no_backup, expected }))
    })
    .await
}

/// Deletes a local volume with its data, or the record of a shared volume.
pub async fn delete(
    app: &App,
    intent: &Intent,
    name: &str,
    query: &holm_api::DeleteVolumeQuery,
) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    perform(&app.raft, intent, Basis::of(Kind::Volume, name), |state| {
        let volume = &state.volumes[&find(state, &intent.project, name)?];
        if !volume.is_local() {
            intent.caller.require(AccessRole::Administrator, "deleting a shared volume")?;
        }
        let delete = command::DeleteVolume { id: volume.id, expected: intent.expected };
        match (query.delete_data, volume.is_local()) {
            (false, _) => Ok(Command::DeleteVolume(delete)),
            (true, true) if query.purge && state.has_trash() => Ok(Command::PurgeVolume(delete)),
            (true, true) => Ok(Command::DeleteVolumeData(delete)),
            (true, false) => {
                let message = codes::shared_volume_keeps_data(&volume.name);
                Err(Reason::Invalid { field: "delete_data".to_owned(), message }.into())
            }
        }
    })
    .await
}

/// Names of the volumes, in the order in which the VM has them.
pub fn volume_names(state: &Model, volumes: &[VolumeId]) -> Vec<String> {
    volumes.iter().filter_map(|id| state.volumes.get(id)).map(|volume| volume.name.clone()).collect()
}

/// The volumes that outlive a deleted VM.
#[derive(Default)]
pub struct LeftVolumes {
    /// Names of the volumes that keep their data.
    pub kept: Vec<String>,
    /// One warning for each lost volume, of which only the record is left.
    pub warnings: Vec<String>,
}

pub fn left_by(state: &Model, vm: &Vm) -> LeftVolumes {
    let mut left = LeftVolumes::default();
    for volume in vm.spec.volumes.iter().filter_map(|id| state.volumes.get(id)) {
        let name = &volume.name;
        // The empty volumes of an unfinished restore are deleted with the VM.
        if volume.file.awaits_restore || volume.file.is_deleting {
            continue;
        }
        if volume.is_lost() {
            left.warnings.push(format!(
                "the data of volume `{name}` was lost when its node was removed. To remove its record, run \
                 `holm volume delete {name} --delete-data`"
            ));
        } else {
            left.kept.push(name.clone());
        }
    }
    left
}
