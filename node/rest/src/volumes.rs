//! `/v1/volumes`: local volumes, and the records of shared storage.

pub mod convert;
mod disks;

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{
    CreateVolume, DeleteVolumeQuery, Deleted, List, PatchVolume, ProjectListQuery, ReadQuery, ResizeVolume,
    Volume,
};
use holm_macros::documented;
use holm_model::reply::{Kind, Outcome};
use holm_model::{State as Model, VolumeId, volume};
use holm_node_base::app::Shared;
use holm_node_ops::{self as ops, Project, Result};
use holm_node_server::{
    Answer, Change, GoalHeader, Keys, MatchHeader, Named, ProjectHeader, Query, Route, WriteHeaders, route,
};

use crate::record::{DeleteRequest, Items, ListRequest, Listed, Record, ShowRequest, View, changed, created};

pub fn routes() -> Vec<Route> {
    // The operations require an administrator for shared volumes.
    let mut routes = vec![
        route!(create, Operator, Project, AllCells, Relayed => "Create {volume}", AtOnce),
        route!(list, Reader, Project, AllCells, Relayed),
        route!(show, Reader, Project, AllCells, Relayed => Unrecorded, OfVolume),
        route!(update, Operator, Project, AllCells, Relayed => "Change {volume}", AtOnce),
        route!(resize, Operator, Project, AllCells, Relayed => "Resize {volume}", Ready),
        route!(delete, Operator, Project, AllCells, Relayed => "Delete {volume}", Removed),
    ];
    routes.extend(disks::routes());
    routes
}

/// Create a local volume, or the record of a shared volume.
///
/// A shared volume requires the administrator role, and its storage must already exist.
#[documented(post, path = "/v1/volumes", tag = "volumes", params(WriteHeaders),
    request_body = CreateVolume,
    responses((status = 201, body = Volume)))]
async fn create(State(app): State<Shared>, change: Change<CreateVolume>) -> Result<Answer<Volume>> {
    let Change { body, intent } = change;
    let accepted = ops::volumes::create(&app, &intent, &body).await?;
    created(&app, &intent, "/v1/volumes", &accepted)
}

/// List local and shared volumes.
#[documented(get, path = "/v1/volumes", tag = "volumes", params(ProjectListQuery, ProjectHeader),
    responses((status = 200, body = List<Volume>)))]
async fn list(request: ListRequest<Volume>) -> Result<Answer<List<Volume>>> {
    request.answer().await
}

/// Show a volume and the VMs that use it.
#[documented(get, path = "/v1/volumes/{volume}", tag = "volumes",
    params(("volume" = String, Path, description = "Name or id"), ReadQuery, GoalHeader, ProjectHeader),
    responses((status = 200, body = Volume)))]
async fn show(request: ShowRequest<Volume>) -> Result<Answer<Volume>> {
    request.answer().await
}

/// Leave a local volume out of backups, or include it again.
#[documented(patch, path = "/v1/volumes/{volume}", tag = "volumes",
    params(("volume" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = PatchVolume,
    responses((status = 200, body = Volume)))]
async fn update(
    State(app): State<Shared>,
    name: Named,
    change: Change<PatchVolume>,
) -> Result<Answer<Volume>> {
    let Change { body, intent } = change;
    let accepted = ops::volumes::update(&app, &intent, &name, &body).await?;
    changed(&app, &intent, StatusCode::OK, &accepted)
}

/// Grow a local volume.
///
/// The change is complete when the volume's status is no longer `growing`.
#[documented(post, path = "/v1/volumes/{volume}/resize", tag = "volumes",
    params(("volume" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = ResizeVolume,
    responses((status = 202, body = Volume)))]
async fn resize(
    State(app): State<Shared>,
    name: Named,
    change: Change<ResizeVolume>,
) -> Result<Answer<Volume>> {
    let Change { body, intent } = change;
    let admitted = ops::volumes::resize(&app, &intent, &name, &body).await?;
    changed(&app, &intent, StatusCode::ACCEPTED, &admitted.accepted)
}

/// Delete a volume that no VM uses.
///
/// A local volume requires `delete_data=true`. Its deletion is complete when a request for it returns 404. A shared
/// volume requires the administrator role, and its data is kept.
#[documented(delete, path = "/v1/volumes/{volume}", tag = "volumes",
    params(("volume" = String, Path, description = "Name or id"), DeleteVolumeQuery, WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete(Query(query): Query<DeleteVolumeQuery>, request: DeleteRequest) -> Result<Answer<Deleted>> {
    let accepted = ops::volumes::delete(&request.app, &request.intent, &request.name, &query).await?;
    let mut answer = request.answer::<Volume>(&accepted)?;
    let state = &accepted.published.state;
    let volume = Volume::changed(&accepted.done.outcome).and_then(|id| state.volumes.get(&id));
    let has_file = volume.is_some_and(|volume| volume.file.confirmed_gib > 0);
    answer.body.trash_ms = ops::trash::keeps_ms(state).filter(|_| has_file && !query.purge);
    Ok(answer)
}

impl Listed for Volume {
    type Key = VolumeId;
    type Query = ProjectListQuery;

    fn list<'a>(
        view: &'a View<'a>,
        query: &'a ProjectListQuery,
        keys: Keys<VolumeId>,
    ) -> Result<impl Items<'a, Self>> {
        let project = view.project.known(view.state)?;
        let wanted = move |volume: &volume::Volume| query.all_projects || volume.project == project;
        let volumes = view.state.volumes.range(keys).filter(move |(_, volume)| wanted(volume));
        Ok(volumes.map(|(id, record)| (*id, convert::volume(view.state, record))))
    }
}

impl Record for Volume {
    const KIND: Kind = Kind::Volume;
    type Id = VolumeId;

    fn find(state: &Model, project: &Project, name: &str) -> Result<VolumeId> {
        ops::volumes::find(state, project, name)
    }

    fn show(view: &View<'_>, id: &VolumeId) -> Option<Self> {
        view.state.volumes.get(id).map(|record| convert::volume(view.state, record))
    }

    changed_by!(Outcome::Volume);
    name_and_revision!();
}
