//! Shared volumes: records of storage outside the cluster that VMs can use.

use holm_api::CreateVolume;
use holm_model::access::AccessRole;
use holm_model::reply::Kind;
use holm_model::{Command, State as Model, VolumeId, command, limits};
use uuid::Uuid;

use super::{Accepted, Basis, Failure, Intent, Project, Result, checked_name, perform};
use crate::app::App;

pub async fn create(app: &App, intent: &Intent, body: &CreateVolume) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    checked_name(&body.name)?;
    limits::volume_path("path", &body.path)?;
    let id = VolumeId(Uuid::now_v7());
    perform(&app.raft, intent, Basis::Local, |_| {
        Ok(Command::CreateVolume(command::CreateVolume {
            id,
            name: body.name.clone(),
            path: body.path.clone(),
            read_only: body.read_only,
            lock: body.lock,
        }))
    })
    .await
}

/// Finds a volume by name or id.
pub fn find(state: &Model, project: &Project, name: &str) -> Result<VolumeId> {
    let found = project.visible(state.find_volume(project.known(state)?, name), |volume| &volume.project);
    found.map(|volume| volume.id).ok_or_else(|| Failure::not_found(Kind::Volume, name))
}

/// Deletes the record of a volume, and keeps its data.
pub async fn delete(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    perform(&app.raft, intent, Basis::of(Kind::Volume, name), |state| {
        let id = find(state, &intent.project, name)?;
        Ok(Command::DeleteVolume(command::DeleteVolume { id, expected: intent.expected }))
    })
    .await
}

/// Names of the volumes, in the order in which the VM has them.
pub fn volume_names(state: &Model, volumes: &[VolumeId]) -> Vec<String> {
    volumes.iter().filter_map(|id| state.volumes.get(id)).map(|volume| volume.name.clone()).collect()
}
