//! A VM's screen, its screenshot and its status, from the node that holds the VM.

use axum::Json;
use axum::extract::{Request, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use holm_api::header::SCREEN_PROTOCOL;
use holm_api::vm::ScreenStatus;
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::vms::location::Place;
use holm_node_ops::vms::screen;
use holm_node_ops::{Project, Result};
use holm_node_server::proxy::forward;
use holm_node_server::{Named, ProjectHeader, Route, route};

use super::viewer::Viewer;

pub fn routes() -> Vec<Route> {
    vec![
        // Both expose the guest. The gate audits every read that needs the role support or operator.
        route!(open_screen, Support, Project, OwnCells, AsOperator => "Open the screen of {VM}", AtOnce),
        route!(screenshot, Support, Project, OwnCells, AsOperator => "Take a screenshot of {VM}", AtOnce),
        route!(screen_status, Reader, Project, OwnCells, Relayed),
    ]
}

/// Open the guest's screen, keyboard and mouse.
///
/// The connection is upgraded to `holm-screen`, and then carries RFB 3.8 (VNC) without further authentication. Browsers use a
/// WebSocket instead, as for the console.
#[documented(get, path = "/v1/vms/{vm}/screen", tag = "vms",
    params(
        ("vm" = String, Path, description = "Name or id"),
        ProjectHeader,
        ("Upgrade" = String, Header, description = "`holm-screen` or `websocket`"),
        ("Connection" = String, Header, description = "`upgrade`"),
        ("Holm-Framing" = Option<String>, Header, description = "`1` requests frames with keep-alives and an explicit end"),
    ),
    responses((status = 101, description = "The connection now carries the screen")))]
async fn open_screen(
    State(app): State<Shared>,
    project: Project,
    Named(name): Named,
    request: Request,
) -> Result<Response> {
    let viewer = Viewer::of(&request, SCREEN_PROTOCOL, &format!("holm vm screen {name}"))?;
    let vm = match screen::place(&app, &project, &name).await? {
        Place::Here(vm) => vm,
        Place::There(node) => return forward(&app, &node, request).await,
    };
    let guest = screen::connect(&app, vm).await?;
    Ok(viewer.join(request, guest))
}

/// Get the guest's screen as a PNG file. It is black if the guest has set no video mode.
#[documented(get, path = "/v1/vms/{vm}/screenshot", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), ProjectHeader),
    responses((status = 200, body = Vec<u8>, content_type = "image/png")))]
async fn screenshot(
    State(app): State<Shared>,
    project: Project,
    Named(name): Named,
    request: Request,
) -> Result<Response> {
    let vm = match screen::place(&app, &project, &name).await? {
        Place::Here(vm) => vm,
        Place::There(node) => return forward(&app, &node, request).await,
    };
    let png = screen::screenshot(&app, vm).await?;
    // The guest may control these bytes, so a browser must never treat them as a page or a script.
    let headers = [
        (header::CONTENT_TYPE, "image/png"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    Ok((headers, png).into_response())
}

/// Get the present state of the guest's screen, keyboard and CD drives.
#[documented(get, path = "/v1/vms/{vm}/screen/status", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), ProjectHeader),
    responses((status = 200, body = ScreenStatus)))]
async fn screen_status(
    State(app): State<Shared>,
    project: Project,
    Named(name): Named,
    request: Request,
) -> Result<Response> {
    match screen::place(&app, &project, &name).await? {
        Place::Here(vm) => Ok(Json::<ScreenStatus>(screen::status(&app, vm).await?).into_response()),
        Place::There(node) => forward(&app, &node, request).await,
    }
}
