//! `/v1/volumes`: records of storage outside the cluster that VMs may use.

use axum::extract::State;
use holm_api::{CreateVolume, Deleted, List, ProjectListQuery, ReadQuery, Volume};
use holm_model::reply::{Kind, Outcome};
use holm_model::{State as Model, VolumeId, volume};

use crate::app::Shared;
use crate::http::server::{
    Answer, Change, DeleteRequest, Keys, ListRequest, Listed, MatchHeader, ProjectHeader, Record, Route,
    ShowRequest, View, WriteHeaders, created, route,
};
use crate::ops::{self, Project, Result, timestamp};

pub fn routes() -> Vec<Route> {
    vec![
        // A volume is a path on the hosts, which can be any of their disks.
        route!(create, Administrator, Project),
        route!(list, Reader, Project),
        route!(show, Reader, Project),
        route!(delete, Administrator, Project),
    ]
}

/// Create the record of a shared volume.
///
/// The storage must already exist.
#[utoipa::path(post, path = "/v1/volumes", tag = "volumes", params(WriteHeaders),
    request_body = CreateVolume,
    responses((status = 201, body = Volume)))]
async fn create(State(app): State<Shared>, change: Change<CreateVolume>) -> Result<Answer<Volume>> {
    let Change { body, intent } = change;
    let accepted = ops::volumes::create(&app, &intent, &body).await?;
    created(&app, &intent, "/v1/volumes", &accepted)
}

/// List shared volumes.
#[utoipa::path(get, path = "/v1/volumes", tag = "volumes", params(ProjectListQuery, ProjectHeader),
    responses((status = 200, body = List<Volume>)))]
async fn list(request: ListRequest<Volume>) -> Result<Answer<List<Volume>>> {
    request.answer().await
}

/// Show a shared volume and the VMs that use it.
#[utoipa::path(get, path = "/v1/volumes/{volume}", tag = "volumes",
    params(("volume" = String, Path, description = "Name or id"), ReadQuery, ProjectHeader),
    responses((status = 200, body = Volume)))]
async fn show(request: ShowRequest<Volume>) -> Result<Answer<Volume>> {
    request.answer().await
}

/// Delete the record of a shared volume, and keep its data.
///
/// The request is refused while a VM uses the volume.
#[utoipa::path(delete, path = "/v1/volumes/{volume}", tag = "volumes",
    params(("volume" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete(request: DeleteRequest) -> Result<Answer<Deleted>> {
    let accepted = ops::volumes::delete(&request.app, &request.intent, &request.name).await?;
    request.answer::<Volume>(&accepted)
}

fn shown(state: &Model, volume: &volume::Volume) -> Volume {
    Volume {
        id: volume.id.0,
        name: volume.name.clone(),
        project: volume.project.clone(),
        path: volume.path.clone(),
        read_only: volume.read_only,
        lock: volume.lock,
        vms: state.users_of_volume(volume.id).map(|vm| vm.name.clone()).collect(),
        created_at: timestamp(volume.created_at),
        revision: volume.revision.0,
    }
}

impl Listed for Volume {
    type Key = VolumeId;
    type Query = ProjectListQuery;

    fn list<'a>(
        view: &'a View<'a>,
        query: &'a ProjectListQuery,
        keys: Keys<VolumeId>,
    ) -> Result<impl Iterator<Item = (VolumeId, Self)> + 'a> {
        let project = view.project.known(view.state)?;
        let wanted = move |volume: &volume::Volume| query.all_projects || volume.project == project;
        let volumes = view.state.volumes.range(keys).filter(move |(_, volume)| wanted(volume));
        Ok(volumes.map(|(id, record)| (*id, shown(view.state, record))))
    }
}

impl Record for Volume {
    const KIND: Kind = Kind::Volume;
    type Id = VolumeId;

    fn find(state: &Model, project: &Project, name: &str) -> Result<VolumeId> {
        ops::volumes::find(state, project, name)
    }

    fn changed(outcome: &Outcome) -> Option<VolumeId> {
        if let Outcome::Volume(id) = outcome { Some(*id) } else { None }
    }

    fn show(view: &View<'_>, id: &VolumeId) -> Option<Self> {
        view.state.volumes.get(id).map(|record| shown(view.state, record))
    }

    fn name(&self) -> &str {
        &self.name
    }

    fn revision(&self) -> u64 {
        self.revision
    }
}
