//! `/v1/image-downloads`: images that the cluster downloads itself.

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use holm_api::image_download::{ImageDownload, ImageDownloads, StartImageDownload};
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::images::downloads::{self, Order};
use holm_node_ops::{Caller, Intent, Project, READ_TIMEOUT, Result};
use holm_node_server::{Answer, Change, Named, ProjectHeader, Route, WriteHeaders, route};

pub fn routes() -> Vec<Route> {
    vec![
        route!(start_download, Operator, Project, AllCells, Relayed => "Import {image} from a server", ByHandler),
        route!(list_downloads, Reader, Project, AllCells, Relayed),
        route!(show_download, Reader, Project, AllCells, Relayed),
        route!(delete_download, Operator, Project, AllCells, Relayed => "Cancel or forget {download}", AtOnce),
    ]
}

/// Download and import an image, and optionally create a VM from it.
///
/// The VM is validated first, as far as that is possible without the file. The work continues without the client. From cluster version 8,
/// it also continues after a restart or the loss of its node.
#[documented(post, path = "/v1/image-downloads", tag = "images", params(WriteHeaders),
    request_body = StartImageDownload,
    responses((status = 202, body = ImageDownload)))]
async fn start_download(
    State(app): State<Shared>,
    change: Change<StartImageDownload>,
) -> Result<Answer<ImageDownload>> {
    let Change { body, intent } = change;
    let (id, accepted) = downloads::start(&app, &intent, &Order::new(&intent.caller, &body)?).await?;
    let shown = downloads::show(&app, &accepted.published.state, &intent.project, &id.to_string()).await?;
    Ok(Answer::accepted(StatusCode::ACCEPTED, &accepted, shown)
        .location(format!("/v1/image-downloads/{id}"))
        .operation(id.0))
}

/// List the running and the latest finished downloads, in all projects that you have access to.
#[documented(get, path = "/v1/image-downloads", tag = "images", params(ProjectHeader),
    responses((status = 200, body = ImageDownloads)))]
async fn list_downloads(State(app): State<Shared>, project: Project) -> Json<ImageDownloads> {
    // This list has never needed a quorum.
    let published = app.raft.read(READ_TIMEOUT).await.unwrap_or_else(|_| app.raft.state());
    Json(ImageDownloads { items: downloads::list(&app, &published.state, &project).await })
}

/// Show a download, even if it was cancelled or removed from the list.
#[documented(get, path = "/v1/image-downloads/{download}", tag = "images",
    params(("download" = String, Path, description = "Id"), ProjectHeader),
    responses((status = 200, body = ImageDownload)))]
async fn show_download(
    State(app): State<Shared>,
    project: Project,
    id: Named,
) -> Result<Json<ImageDownload>> {
    let published = app.raft.read(READ_TIMEOUT).await?;
    downloads::show(&app, &published.state, &project, &id).await.map(Json)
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
    downloads::delete(&app, &Intent::new(caller, project, &[]), &id).await.map(|()| StatusCode::NO_CONTENT)
}
