//! `/v1/from-cells`: the requests that cells send to their top to join, connect and leave. The gate identifies
//! cells by their secrets.

use axum::Json;
use axum::extract::{Request, State};
use axum::http::HeaderValue;
use axum::response::Response;
use holm_model::link::absent_after;
use holm_node_base::app::Shared;
use holm_node_base::peer::uplink::PADDING;
use holm_node_cells::exchange::{CLASHES, JOIN, Join, Joined, LEAVE, LINK, Names, PROBE, PROTOCOL, SESSION};
use holm_node_ops::cells::calling_cell;
use holm_node_ops::{self as ops, Caller, Result};
use holm_node_server::session::Session;
use holm_node_server::{Change, NoBody, Route, route, upgrade};
use uuid::Uuid;

/// They are not in the API's document: only another cluster calls them.
pub fn routes() -> Vec<Route> {
    vec![
        route!(POST, JOIN, join, Reader, Cluster, AllCells, Internal => "Add {cell}", AtOnce).also_for_cells(),
        route!(POST, CLASHES, clashes, Reader, Cluster, AllCells, Internal => "Compare names with a joining cell", AtOnce).also_for_cells(),
        route!(GET, LINK, link, Reader, Cluster, AllCells, Internal).also_for_cells(),
        route!(POST, LEAVE, leave, Reader, Cluster, AllCells, Internal => "Remove {cell} at its own request", AtOnce).also_for_cells(),
    ]
}

/// Admits the calling cluster as a cell.
async fn join(State(app): State<Shared>, change: Change<Join>) -> Result<Json<Joined>> {
    ops::cells::admit(&app, &change.intent, change.body).await.map(Json)
}

/// Which of these names of VMs are taken here.
async fn clashes(State(app): State<Shared>, caller: Caller, change: Change<Names>) -> Result<Json<Names>> {
    ops::cells::taken_names(&app, &caller, change.body).await.map(Json)
}

/// Turns the connection round: from now on this node sends requests over it, and the cell answers.
async fn link(State(app): State<Shared>, caller: Caller, mut request: Request) -> Result<Response> {
    let cell = calling_cell(&caller)?;
    upgrade::require(request.headers(), PROTOCOL, "holm cell join")?;
    let upgrading = hyper::upgrade::on(&mut request);
    let session = Session::of(&request);
    let is_probe = request.headers().contains_key(PROBE);
    let link_session = request.headers().get(SESSION).and_then(|it| it.to_str().ok()?.parse::<Uuid>().ok());
    holm_vmm::task::spawn(async move {
        let Some(upgraded) = upgrading.await.ok().filter(|_| !is_probe) else { return };
        let patience = || absent_after(&app.raft.state().state, cell);
        // The connection also ends when the cell is removed.
        Session::during(session, app.links.serve(cell, upgraded, link_session, patience)).await;
    });
    let mut response = accept(PROTOCOL, &request);
    if link_session.is_some() {
        response.headers_mut().insert(SESSION, HeaderValue::from_static("accepted"));
    }
    Ok(response)
}

pub(super) fn accept(protocol: &'static str, request: &Request) -> Response {
    let mut response = upgrade::switch_to(protocol);
    if let Some(padding) = request.headers().get(PADDING) {
        response.headers_mut().insert(PADDING, padding.clone());
    }
    response
}

/// Removes the calling cell.
async fn leave(State(app): State<Shared>, change: Change<NoBody>) -> Result<Json<NoBody>> {
    ops::cells::remove_caller(&app, &change.intent).await?;
    Ok(Json(NoBody {}))
}
