//! `/v1/images`: lists, shows and deletes images, and serves their files.

use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::response::Response;
use holm_api::{Code, Deleted, Image, List, PatchImage, ProjectListQuery, ReadQuery};
use holm_macros::documented;
use holm_model::reply::{Kind, Outcome};
use holm_model::{ImageId, State as Model, image};
use holm_node_base::app::Shared;
use holm_node_base::listen::Origin;
use holm_node_ops::images::changes::Stage;
use holm_node_ops::{self as ops, Caller, Failure, Project, Result, Snapshot};
use holm_node_server::gate::may_be_open_node;
use holm_node_server::proxy::{forward, was_forwarded};
use holm_node_server::range::serve;
use holm_node_server::{
    Answer, Change, Keys, MatchHeader, Named, ProjectHeader, Query, Route, WriteHeaders, route,
};
use holm_vmm::image_store::SPARSE;

use super::convert;
use crate::record::{DeleteRequest, Items, ListRequest, Listed, Record, ShowRequest, View, changed};

pub fn routes() -> Vec<Route> {
    vec![
        route!(list, Reader, Project, OwnCells, Relayed),
        route!(show, Reader, Project, OwnCells, Relayed),
        route!(update, Operator, Project, AllCells, Relayed => "Change {image}", AtOnce),
        route!(delete, Operator, Project, AllCells, Relayed => "Delete {image}", Recorded),
        route!(data, Reader, Project, OwnCells, Relayed => "Download {image}", AtOnce).also_for_cells(),
    ]
}

/// List the images that the project can use, oldest first.
#[documented(get, path = "/v1/images", tag = "images", params(ProjectListQuery, ProjectHeader),
    responses((status = 200, body = List<Image>)))]
async fn list(request: ListRequest<Image>) -> Result<Answer<List<Image>>> {
    request.answer().await
}

/// Show an image.
#[documented(get, path = "/v1/images/{image}", tag = "images",
    params(("image" = String, Path, description = "Name or id"), ReadQuery, ProjectHeader),
    responses((status = 200, body = Image)))]
async fn show(request: ShowRequest<Image>) -> Result<Answer<Image>> {
    request.answer().await
}

/// Change the name or the properties of an image.
///
/// Existing VMs keep the properties that they were created with.
#[documented(patch, path = "/v1/images/{image}", tag = "images",
    params(("image" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = PatchImage,
    responses((status = 200, body = Image)))]
async fn update(State(app): State<Shared>, name: Named, change: Change<PatchImage>) -> Result<Answer<Image>> {
    let accepted =
        ops::images::changes::update(&app, &change.intent, &name, &change.body, Some(Stage::Complete))
            .await?;
    changed(&app, &change.intent, StatusCode::OK, &accepted)
}

/// Delete an image.
///
/// The request is refused while a VM uses the image.
#[documented(delete, path = "/v1/images/{image}", tag = "images",
    params(("image" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete(request: DeleteRequest) -> Result<Answer<Deleted>> {
    let accepted = ops::images::delete(&request.app, &request.intent, &request.name).await?;
    request.answer::<Image>(&accepted)
}

/// Download an image's file.
///
/// The file comes from this node or from another node that holds it. `Range` is supported. A disk requires the role operator
/// in a project that can use the image, unless it is an ISO,
/// comes from the catalogue or has the property `holm:from_vm=false`.
#[documented(get, path = "/v1/images/{image}/data", tag = "images",
    params(("image" = String, Path, description = "Name or id"), ReadQuery, ProjectHeader,
        ("Range" = Option<String>, Header, description = "One range of bytes")),
    responses((status = 200, body = Vec<u8>, content_type = "application/octet-stream"),
        (status = 206, body = Vec<u8>, content_type = "application/octet-stream")))]
async fn data(
    State(app): State<Shared>,
    project: Project,
    Named(name): Named,
    Query(query): Query<ReadQuery>,
    request: Request,
) -> Result<Response> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let state = snapshot.state();
    let image = ops::images::find_readable(state, &project, &name)?;
    // In an open cluster, a node that fetches the image is recognised by its address and by the format that it accepts.
    let caller = Caller::of(request.extensions())?;
    let is_fetched = request
        .headers()
        .get(axum::http::header::ACCEPT)
        .is_some_and(|accept| accept.as_bytes().starts_with(SPARSE.as_bytes()));
    let is_node = request.extensions().get::<Origin>().is_some_and(|origin| may_be_open_node(&app, origin));
    if !(is_fetched && is_node && caller == Caller::root()) {
        ops::images::file_request::admit(state, &caller, image, &name)?;
    }
    if let Some(path) = app.images.path(&image.sha256) {
        return serve(&path, &image.sha256, request.headers()).await;
    }
    let me = app.raft.node_id();
    let others = image.holders.iter().filter(|holder| **holder != me);
    let holder = others.filter_map(|holder| state.nodes.get(holder)).max_by_key(|node| node.up);
    match holder {
        Some(holder) if !was_forwarded(request.headers()) => forward(&app, holder, request).await,
        _ => Err(Failure::new(
            Code::Unavailable,
            format!("this node does not have the file of image `{}`", image.name),
        )
        .hint("send the request to a node that holds the image. `holm image show NAME` lists these nodes")),
    }
}

impl Listed for Image {
    type Key = ImageId;
    type Query = ProjectListQuery;

    fn list<'a>(
        view: &'a View<'a>,
        query: &'a ProjectListQuery,
        keys: Keys<ImageId>,
    ) -> Result<impl Items<'a, Self>> {
        let project = view.project.known(view.state)?;
        let wanted = move |image: &image::Image| {
            (query.all_projects || view.state.can_use_image(project, image))
                && !ops::images::download::is_withheld(view.state, view.project, image)
        };
        let images = view.state.images.range(keys).filter(move |(_, image)| wanted(image));
        Ok(images.map(|(id, image)| (*id, convert::image(view.state, image))))
    }
}

impl Record for Image {
    const KIND: Kind = Kind::Image;
    type Id = ImageId;

    fn find(state: &Model, project: &Project, name: &str) -> Result<ImageId> {
        Ok(ops::images::find_readable(state, project, name)?.id)
    }

    fn show(view: &View<'_>, id: &ImageId) -> Option<Self> {
        view.state.images.get(id).map(|record| convert::image(view.state, record))
    }

    changed_by!(Outcome::Image);
    name_and_revision!();
}
