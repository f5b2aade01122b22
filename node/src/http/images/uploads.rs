//! `/v1/uploads/{upload}`: a file that will become an image, in as many parts as the connection needs. The client
//! chooses the id, and sends all parts to one node.

use axum::extract::{Request, State};
use axum::http::StatusCode;
use holm_api::{Code, Upload, UploadQuery};
use holm_vmm::image_store::UploadLock;
use uuid::Uuid;

use super::import::{Cut, fill, store_failure};
use crate::app::Shared;
use crate::http::server::extract::drain;
use crate::http::server::{Named, Query, Route, route};
use crate::ops::{Failure, Result};

pub fn routes() -> Vec<Route> {
    vec![
        route!(append, Operator, Project),
        route!(show, Operator, Project),
        route!(delete, Operator, Project),
    ]
}

fn id(Named(name): Named) -> Result<String> {
    let id = Uuid::parse_str(&name);
    id.map(|id| id.to_string())
        .map_err(|_| Failure::new(Code::NotFound, format!("`{name}` is not an id (UUID)")))
}

fn unknown(id: &str) -> Failure {
    Failure::new(Code::NotFound, format!("this node has no upload {id}"))
        .hint("send the file from its beginning")
}

fn upload(turn: &mut UploadLock, id: &str) -> Result<Upload> {
    let received_bytes = turn.upload().and_then(|upload| upload.received_bytes());
    received_bytes.map(|received_bytes| Upload { received_bytes }).ok_or_else(|| unknown(id))
}

/// Send a part of a file; the first one begins the upload. `POST /v1/images?upload=` makes an image of it.
#[utoipa::path(put, path = "/v1/uploads/{upload}", tag = "uploads",
    params(("upload" = Uuid, Path, description = "Chosen by the sender"), UploadQuery),
    request_body(content = Vec<u8>, content_type = "application/octet-stream"),
    responses((status = 200, body = Upload)))]
async fn append(
    State(app): State<Shared>,
    name: Named,
    Query(query): Query<UploadQuery>,
    request: Request,
) -> Result<axum::Json<Upload>> {
    let id = id(name)?;
    let mut turn = app.images.begin_or_resume(&id).await.map_err(store_failure)?;
    let received = upload(&mut turn, &id)?.received_bytes;
    if received != query.offset {
        drop(turn);
        drain(request.into_body()).await;
        let why = format!("{received} bytes were received before, not {}", query.offset);
        return Err(Failure::new(Code::RangeNotSatisfiable, why).field("offset"));
    }
    let store = app.images.clone();
    // Runs apart from this request, which ends with its connection: the bytes received before that are kept.
    let receiving = tokio::spawn(async move {
        let over = turn.over();
        let part = turn.upload().ok_or_else(|| unknown(&id))?;
        match fill(part, request.into_body().into_data_stream(), over).await {
            Ok(()) => upload(&mut turn, &id),
            Err(Cut::Link(why)) => {
                Err(Failure::new(Code::TruncatedUpload, why).hint("resume the upload at `received_bytes`"))
            }
            Err(Cut::Store(failure)) => {
                store.abandon(&id);
                Err(failure)
            }
        }
    });
    receiving.await.map_err(|error| Failure::new(Code::Internal, error.to_string()))?.map(axum::Json)
}

/// Show how much of a file was received.
#[utoipa::path(get, path = "/v1/uploads/{upload}", tag = "uploads",
    params(("upload" = Uuid, Path, description = "Chosen by the sender")),
    responses((status = 200, body = Upload)))]
async fn show(State(app): State<Shared>, name: Named) -> Result<axum::Json<Upload>> {
    let id = id(name)?;
    let mut turn = app.images.resume(&id).await.ok_or_else(|| unknown(&id))?;
    upload(&mut turn, &id).map(axum::Json)
}

/// Cancel an upload.
#[utoipa::path(delete, path = "/v1/uploads/{upload}", tag = "uploads",
    params(("upload" = Uuid, Path, description = "Chosen by the sender")),
    responses((status = 204)))]
async fn delete(State(app): State<Shared>, name: Named) -> Result<StatusCode> {
    app.images.abandon(&id(name)?);
    Ok(StatusCode::NO_CONTENT)
}
