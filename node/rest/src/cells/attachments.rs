//! Forwards the attachment of a volume to the VM's cell, unless the request names a volume of the top. The cell may have
//! another volume of that name, which the caller did not mean.

use axum::body::Body;
use axum::extract::{FromRequest, Request};
use axum::http::header;
use axum::response::Response;
use holm_api::{Code, VolumeAttachment};
use holm_model::State as Model;
use holm_model::cell_vm::CellVm;
use holm_node_base::app::Shared;
use holm_node_ops::{Caller, Failure, Result};
use holm_node_server::Change;

use super::relay::pass_on;

/// The end of the route's path.
pub const PATH: &str = "/attach";

pub async fn to_cell(app: &Shared, state: &Model, vm: &CellVm, request: Request) -> Result<Response> {
    // A caller that is limited to cells cannot mean a volume of the top, and must not learn of it.
    if !Caller::of(request.extensions())?.cells.is_empty() {
        return pass_on(app, state, vm, PATH, request).await;
    }
    let (mut parts, body) = request.into_parts();
    let body =
        Change::<VolumeAttachment>::from_request(Request::from_parts(parts.clone(), body), app).await?.body;
    let ours = state.find_volume(vm.project(), &body.volume).filter(|volume| volume.project == vm.project());
    if let Some((volume, cell)) = ours.zip(vm.cell.and_then(|cell| state.cells.cells.get(&cell))) {
        let source = match state.disk_of_volume(volume.id) {
            Some(disk) => format!("--size {}G", disk.size_gib),
            None => format!("--path {}", holm_wording::shell_word(&volume.path)),
        };
        let project = match vm.project() {
            "default" => String::new(),
            project => format!(" --project {project}"),
        };
        let (name, vm, cell) = (&volume.name, vm.name(), &cell.name);
        let detail =
            format!("volume `{name}` belongs to the top's own nodes, but VM `{vm}` is in cell `{cell}`");
        return Err(Failure::new(Code::WrongState, detail).hint(format!(
            "a VM can use only the volumes of its cell. Log in to cell `{cell}`, and run \
             `holm volume create {name} {source}{project}` and `holm vm attach {vm} {name}{project}` there"
        )));
    }
    parts.headers.remove(header::CONTENT_LENGTH);
    let body = Body::from(serde_json::to_vec(&body).expect("request types are plain data"));
    pass_on(app, state, vm, PATH, Request::from_parts(parts, body)).await
}
