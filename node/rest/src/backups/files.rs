//! The data in a backup: the VM's settings, its images, the files of its guest, and its disks for a restore.

use axum::Json;
use axum::body::Body;
use axum::extract::{FromRequest, Path, Request, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use holm_api::backups::{BackupFileQuery, FetchBackup, FetchProgress, PARTITION_HEADER, PARTITIONS_HEADER};
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::backups::files::{self, Download};
use holm_node_ops::vms::disk::fetch;
use holm_node_ops::vms::location::{Place, place};
use holm_node_ops::{Caller, Failure, Project, Result};
use holm_node_server::proxy::forward;
use holm_node_server::{Change, Named, ProjectHeader, Query, Route, route};

pub fn routes() -> Vec<Route> {
    // All of these expose the guest's data.
    vec![
        route!(record, Operator, Project, AllCells, Relayed => "Read the VM settings in {backup}", AtOnce),
        route!(image, Operator, Project, AllCells, Relayed => "Download an image from {backup}", AtOnce),
        route!(file, Operator, Project, AllCells, Relayed => "Read files in {backup}", AtOnce),
        route!(fetch_disks, Operator, Project, OwnCells, Relayed => Step, AtOnce),
    ]
}

/// Get the settings of the VM in a backup, including its user data.
///
/// The body is the file `vm.json`, from which a restore creates the VM.
#[documented(get, path = "/v1/backups/{backup}/record", tag = "backups",
    params(("backup" = String, Path, description = "Id or its first digits, optionally after `REPOSITORY:`"), ProjectHeader),
    responses((status = 200, body = Object)))]
async fn record(
    State(app): State<Shared>,
    caller: Caller,
    project: Project,
    name: Named,
) -> Result<Response> {
    let backup = files::readable(&app, &caller, &project, &name).await?;
    Ok(Json(files::record(&app, &backup).await?).into_response())
}

/// Download an image that the VM in a backup was created from.
#[documented(get, path = "/v1/backups/{backup}/images/{sha256}", tag = "backups",
    params(("backup" = String, Path, description = "Id or its first digits, optionally after `REPOSITORY:`"), ("sha256" = String, Path, description = "The image's SHA-256 in hex"), ProjectHeader),
    responses((status = 200, body = Vec<u8>, content_type = "application/octet-stream")))]
async fn image(
    State(app): State<Shared>,
    caller: Caller,
    project: Project,
    mut request: Request,
) -> Result<Response> {
    let names = axum::RequestExt::extract_parts::<Path<(String, String)>>(&mut request).await;
    let Path((name, sha256)) = names.map_err(|_| Failure::invalid("backup", "is not valid UTF-8"))?;
    let backup = files::readable(&app, &caller, &project, &name).await?;
    Ok(respond(files::image(&app, &backup, &sha256).await?))
}

/// Download one file from an ext4 file system in a backup.
///
/// For a directory, the body is `text/plain` with one name per line. The response begins when the node has found the file,
/// which can take minutes on a slow link. The header `Holm-Partition` has the number of the partition that was read, and
/// `Holm-Partitions` describes all of them. After a later failure, the body is shorter than its `Content-Length`.
#[documented(get, path = "/v1/backups/{backup}/file", tag = "backups",
    params(("backup" = String, Path, description = "Id or its first digits, optionally after `REPOSITORY:`"), BackupFileQuery, ProjectHeader),
    responses((status = 200, content((Vec<u8> = "application/octet-stream"), (Vec<u8> = "application/x-tar"), (holm_api::backups::BackupFiles = "application/json")))))]
async fn file(
    State(app): State<Shared>,
    caller: Caller,
    project: Project,
    name: Named,
    Query(query): Query<BackupFileQuery>,
) -> Result<Response> {
    let backup = files::readable(&app, &caller, &project, &name).await?;
    Ok(respond(files::guest_file(&app, &backup, &query).await?))
}

/// Have the VM's node read the disks of a restore from a repository.
///
/// Use it instead of `PUT /v1/vms/{vm}/disk`. The request waits for up to a second. Repeat it until `done` is true. After a
/// failure, the next request begins again.
#[documented(post, path = "/v1/vms/{vm}/restore/fetch", tag = "backups",
    params(("vm" = String, Path, description = "Name or id"), ProjectHeader),
    request_body = FetchBackup,
    responses((status = 200, body = FetchProgress)))]
async fn fetch_disks(
    State(app): State<Shared>,
    project: Project,
    name: Named,
    request: Request,
) -> Result<Response> {
    let vm = match place(&app, &project, &name).await? {
        Place::Here(vm) => vm,
        Place::There(node) => return forward(&app, &node, request).await,
    };
    let Change { intent, body } = Change::<FetchBackup>::from_request(request, &app).await?;
    Ok(Json(fetch::poll(&app, &intent.caller, &project, vm, &body).await?).into_response())
}

fn respond(Download { head, content }: Download) -> Response {
    let source =
        head.source.map(|(used, all)| [(PARTITION_HEADER, used.to_string()), (PARTITIONS_HEADER, all)]);
    let headers = [
        (header::CONTENT_TYPE, head.content_type.to_owned()),
        (header::CONTENT_LENGTH, head.bytes.to_string()),
    ];
    (source, headers, Body::from_stream(content)).into_response()
}
