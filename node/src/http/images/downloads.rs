//! `/v1/image-downloads`: images that the responding node downloads itself.

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use holm_api::image_download::{ImageDownload, ImageDownloads, StartImageDownload};
use holm_macros::documented;

use crate::app::Shared;
use crate::http::server::{Change, Named, ProjectHeader, Route, WriteHeaders, route};
use crate::ops::images::from_web;
use crate::ops::{Caller, Project, Result};

pub fn routes() -> Vec<Route> {
    vec![
        route!(start_download, Operator, Project),
        route!(list_downloads, Reader, Project),
        route!(delete_download, Operator, Project),
    ]
}

/// Have the responding node download and import an image.
///
/// The download continues without the client, and ends when the node's daemon stops. A node runs up to four downloads.
#[documented(post, path = "/v1/image-downloads", tag = "images", params(WriteHeaders),
    request_body = StartImageDownload,
    responses((status = 202, body = ImageDownload)))]
async fn start_download(
    State(app): State<Shared>,
    change: Change<StartImageDownload>,
) -> Result<(StatusCode, Json<ImageDownload>)> {
    Ok((StatusCode::ACCEPTED, Json(from_web::start(&app, &change.intent, &change.body).await?)))
}

/// List the latest 32 downloads of the responding node, in all projects that you have access to.
#[documented(get, path = "/v1/image-downloads", tag = "images", params(ProjectHeader),
    responses((status = 200, body = ImageDownloads)))]
async fn list_downloads(State(app): State<Shared>, project: Project) -> Json<ImageDownloads> {
    Json(ImageDownloads { items: from_web::list(&app, &project) })
}

/// Cancel a download, or remove a finished one from the list.
#[documented(delete, path = "/v1/image-downloads/{download}", tag = "images",
    params(("download" = String, Path, description = "Id"), ProjectHeader),
    responses((status = 204)))]
async fn delete_download(
    State(app): State<Shared>,
    caller: Caller,
    project: Project,
    id: Named,
) -> Result<StatusCode> {
    from_web::delete(&app, &caller, &project, &id).map(|()| StatusCode::NO_CONTENT)
}
