//! `/v1/uploads/{upload}`: a file that is sent in parts and will become an image.

use axum::extract::{Request, State};
use axum::http::StatusCode;
use holm_api::{Code, Upload, UploadQuery};
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::images::uploads;
use holm_node_ops::{Caller, Failure, Result};
use holm_node_server::extract::byte_stream;
use holm_node_server::{Named, Query, Route, route};
use uuid::Uuid;

pub fn routes() -> Vec<Route> {
    vec![
        route!(append, Operator, Project, AllCells, Relayed => Step, AtOnce),
        route!(show, Operator, Project, AllCells, Relayed => Step, AtOnce),
        route!(delete, Operator, Project, AllCells, Relayed => Step, AtOnce),
    ]
}

fn id(Named(name): Named) -> Result<Uuid> {
    Uuid::parse_str(&name)
        .map_err(|_| Failure::new(Code::NotFound, format!("`{name}` is not a valid upload id. Use a UUID")))
}

/// Upload a part of a file.
///
/// The first part begins the upload. `POST /v1/images?upload=ID` creates an image from the complete file.
#[documented(put, path = "/v1/uploads/{upload}", tag = "uploads",
    params(("upload" = Uuid, Path, description = "A UUID that the client chooses"), UploadQuery),
    request_body(content = Vec<u8>, content_type = "application/octet-stream"),
    responses((status = 200, body = Upload)))]
async fn append(
    State(app): State<Shared>,
    caller: Caller,
    name: Named,
    Query(query): Query<UploadQuery>,
    request: Request,
) -> Result<axum::Json<Upload>> {
    uploads::append(&app, &caller, id(name)?, query.offset, byte_stream(request.into_body()))
        .await
        .map(axum::Json)
}

/// Show how much of a file was received.
#[documented(get, path = "/v1/uploads/{upload}", tag = "uploads",
    params(("upload" = Uuid, Path, description = "A UUID that the client chooses")),
    responses((status = 200, body = Upload)))]
async fn show(State(app): State<Shared>, name: Named) -> Result<axum::Json<Upload>> {
    uploads::show(&app, id(name)?).await.map(axum::Json)
}

/// Cancel an upload.
#[documented(delete, path = "/v1/uploads/{upload}", tag = "uploads",
    params(("upload" = Uuid, Path, description = "A UUID that the client chooses")),
    responses((status = 204)))]
async fn delete(State(app): State<Shared>, caller: Caller, name: Named) -> Result<StatusCode> {
    uploads::cancel(&app, &caller, id(name)?)?;
    Ok(StatusCode::NO_CONTENT)
}
