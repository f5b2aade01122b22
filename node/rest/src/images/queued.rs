//! `/v1/queued-images`: images whose file has not arrived.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{Deleted, List, PatchImage, ProjectListQuery, QueueImage, QueuedImage, ReadQuery};
use holm_macros::documented;
use holm_model::reply::{Kind, Outcome};
use holm_model::{ImageId, State as Model, image};
use holm_node_base::app::Shared;
use holm_node_ops::images::changes::{self, Stage};
use holm_node_ops::{self as ops, Project, Result, timestamp};
use holm_node_server::{Answer, Change, Keys, MatchHeader, Named, ProjectHeader, Route, WriteHeaders, route};

use crate::record::{DeleteRequest, Items, ListRequest, Listed, Record, ShowRequest, View, changed, created};

pub fn routes() -> Vec<Route> {
    vec![
        route!(create, Operator, Project, AllCells, Relayed => "Create {image}", AtOnce),
        route!(list, Reader, Project, AllCells, Relayed),
        route!(show, Reader, Project, AllCells, Relayed),
        route!(update, Operator, Project, AllCells, Relayed => "Change {image}", AtOnce),
        route!(delete, Operator, Project, AllCells, Relayed => "Delete {image}", Recorded),
    ]
}

/// Create an image without its file.
///
/// It reserves the name and the id. `POST /v1/images` with the same name adds the file, and the image then moves to `/v1/images`.
#[documented(post, path = "/v1/queued-images", tag = "queued-images", params(WriteHeaders),
    request_body = QueueImage,
    responses((status = 201, body = QueuedImage)))]
async fn create(State(app): State<Shared>, change: Change<QueueImage>) -> Result<Answer<QueuedImage>> {
    let accepted = changes::queue(&app, &change.intent, &change.body).await?;
    created(&app, &change.intent, "/v1/queued-images", &accepted)
}

/// List the queued images of the project.
#[documented(get, path = "/v1/queued-images", tag = "queued-images", params(ProjectListQuery, ProjectHeader),
    responses((status = 200, body = List<QueuedImage>)))]
async fn list(request: ListRequest<QueuedImage>) -> Result<Answer<List<QueuedImage>>> {
    request.answer().await
}

/// Show a queued image.
#[documented(get, path = "/v1/queued-images/{image}", tag = "queued-images",
    params(("image" = String, Path, description = "Name or id"), ReadQuery, ProjectHeader),
    responses((status = 200, body = QueuedImage)))]
async fn show(request: ShowRequest<QueuedImage>) -> Result<Answer<QueuedImage>> {
    request.answer().await
}

/// Change the name or the properties of a queued image.
#[documented(patch, path = "/v1/queued-images/{image}", tag = "queued-images",
    params(("image" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = PatchImage,
    responses((status = 200, body = QueuedImage)))]
async fn update(
    State(app): State<Shared>,
    name: Named,
    change: Change<PatchImage>,
) -> Result<Answer<QueuedImage>> {
    let accepted = changes::update(&app, &change.intent, &name, &change.body, Some(Stage::Queued)).await?;
    changed(&app, &change.intent, StatusCode::OK, &accepted)
}

/// Delete a queued image.
#[documented(delete, path = "/v1/queued-images/{image}", tag = "queued-images",
    params(("image" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete(request: DeleteRequest) -> Result<Answer<Deleted>> {
    let accepted = changes::delete_queued(&request.app, &request.intent, &request.name).await?;
    request.answer::<QueuedImage>(&accepted)
}

fn shown(image: &image::QueuedImage) -> QueuedImage {
    let image::QueuedImage { id, project, name, properties, created_at, revision } = image.clone();
    QueuedImage {
        id: id.0,
        name,
        project,
        properties,
        created_at: timestamp(created_at),
        revision: revision.0,
    }
}

impl Listed for QueuedImage {
    type Key = ImageId;
    type Query = ProjectListQuery;

    fn list<'a>(
        view: &'a View<'a>,
        query: &'a ProjectListQuery,
        keys: Keys<ImageId>,
    ) -> Result<impl Items<'a, Self>> {
        let project = view.project.known(view.state)?;
        let images = view
            .state
            .queued_images
            .range(keys)
            .filter(move |(_, it)| query.all_projects || it.project == project);
        Ok(images.map(|(id, image)| (*id, shown(image))))
    }
}

impl Record for QueuedImage {
    const KIND: Kind = Kind::Image;
    type Id = ImageId;

    fn find(state: &Model, project: &Project, name: &str) -> Result<ImageId> {
        Ok(ops::images::find_queued(state, project, name)?.id)
    }

    fn show(view: &View<'_>, id: &ImageId) -> Option<Self> {
        view.state.queued_images.get(id).map(shown)
    }

    changed_by!(Outcome::Image);
    name_and_revision!();
}
