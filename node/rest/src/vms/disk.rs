//! `PUT /v1/vms/{vm}/disk`: replaces the root disk of a VM that is off, on the node that holds it.

use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use holm_api::header as holm;
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::vms::disk::{self, Upload};
use holm_node_ops::vms::location::{Place, place};
use holm_node_ops::{ByteStream, Caller, Failure, Project, Result, discard};
use holm_node_server::extract::{byte_stream, drain};
use holm_node_server::proxy::forward_upload;
use holm_node_server::{Named, ProjectHeader, Route, route};

pub fn routes() -> Vec<Route> {
    vec![route!(put, Operator, Project, OwnCells, Relayed => "Replace the root disk of {VM}", AtOnce)]
}

/// Replace the root disk of a VM that is off. The body is a raw disk, compressed with zstd. If a restore awaits the disk, its
/// operation shows the progress, and cancelling the operation ends this request.
///
/// A VM with local volumes needs a restore. The body then begins with the packed volumes of that restore, in their order, and
/// `Holm-Sha256` covers only the root disk after them. All disks are replaced together.
#[documented(put, path = "/v1/vms/{vm}/disk", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), ProjectHeader,
        ("Holm-Sha256" = String, Header, description = "SHA-256 of the body in hex, or `none` if it is not known in advance. \
            With `none`, only the checksums of zstd protect the disk"),
        ("Holm-Operation" = Option<String>, Header, description = "Id of the restore operation. The disk is refused unless that \
            operation is running, so a cancellation also stops an upload that has not begun yet")),
    request_body(content = Vec<u8>, content_type = "application/octet-stream"),
    responses((status = 204, description = "The VM has the disk")))]
async fn put(
    State(app): State<Shared>,
    caller: Caller,
    project: Project,
    Named(name): Named,
    request: Request,
) -> Result<Response> {
    // The rest of a refused body is read, so that the client gets the failure instead of a broken connection.
    let vm = match place(&app, &project, &name).await {
        Ok(Place::There(node)) => return forward_upload(&app, &node, request).await,
        Ok(Place::Here(vm)) => vm,
        Err(failure) => {
            drain(request.into_body()).await;
            return Err(failure);
        }
    };
    let (parts, body) = request.into_parts();
    let mut chunks = byte_stream(body);
    let replaced =
        async { disk::replace(&app, &caller, vm, upload(&parts.headers, &mut chunks)?).await }.await;
    if replaced.is_err() {
        discard(chunks).await;
    }
    replaced.map(|()| StatusCode::NO_CONTENT.into_response())
}

fn upload<'a>(headers: &'a HeaderMap, chunks: &'a mut ByteStream) -> Result<Upload<'a>> {
    let text = |name: &str| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    let digest = text(holm::SHA256).ok_or_else(|| Failure::invalid_header("Holm-Sha256", "is missing"))?;
    let operation = text(holm::OPERATION).map(str::parse).transpose();
    let operation =
        operation.map_err(|_| Failure::invalid_header("Holm-Operation", "must be the id of an operation"))?;
    let size_bytes = text(header::CONTENT_LENGTH.as_str()).and_then(|length| length.parse().ok());
    Ok(Upload { digest, size_bytes, operation, chunks })
}
