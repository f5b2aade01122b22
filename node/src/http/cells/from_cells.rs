//! `/v1/from-cells`: what cells ask of their top: to join, to be linked, to leave. The gate knows them by their secrets.

use axum::Json;
use axum::extract::{Request, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use holm_api::Code;
use holm_model::command::{AddCell, RemoveCell};
use holm_model::{ClusterId, Command};
use hyper::client::conn::http1;

use crate::app::Shared;
use crate::cells::exchange::{CLASHES, JOIN, Join, Joined, LEAVE, LINK, Names, PROTOCOL};
use crate::http::server::session::Session;
use crate::http::server::{Change, NoBody, Route, route, upgrade};
use crate::ops::{Basis, Caller, Failure, READ_TIMEOUT, Result, perform};

/// They are not in the API's document: only another cluster calls them.
pub fn routes() -> Vec<Route> {
    vec![
        route!(POST, JOIN, join, Reader, Cluster).also_for_cells(),
        route!(POST, CLASHES, clashes, Reader, Cluster).also_for_cells(),
        route!(GET, LINK, link, Reader, Cluster).also_for_cells(),
        route!(POST, LEAVE, leave, Reader, Cluster).also_for_cells(),
    ]
}

fn not_for_people() -> Failure {
    Failure::new(Code::Forbidden, "only cells call this path")
        .hint("`holm cell join` in the cluster that is to be a cell")
}

/// Admits the calling cluster as a cell.
async fn join(State(app): State<Shared>, caller: Caller, change: Change<Join>) -> Result<Json<Joined>> {
    let Change { body, intent } = change;
    let token = caller.cell_token().ok_or_else(not_for_people)?;
    let Join { cell, name, secret } = body;
    let accepted = perform(&app.raft, &intent, Basis::Local, |_| {
        Ok(Command::AddCell(AddCell { token, cell, name: name.clone(), secret }))
    })
    .await?;
    let cluster = accepted.published.state.cluster.as_ref();
    let cluster = cluster.ok_or_else(|| Failure::unexpected(&accepted))?;
    Ok(Json(Joined { id: cluster.id, name: cluster.name.clone() }))
}

/// Which of these names of VMs are taken here.
async fn clashes(State(app): State<Shared>, caller: Caller, change: Change<Names>) -> Result<Json<Names>> {
    caller.cell_token().ok_or_else(not_for_people)?;
    let published = app.raft.read(READ_TIMEOUT).await?;
    let state = &published.state;
    let is_taken = |(project, name): &(String, String)| {
        state.find_vm(project, name).is_some() || state.cells.named(project, name).next().is_some()
    };
    Ok(Json(Names { names: change.body.names.into_iter().filter(is_taken).collect() }))
}

fn calling_cell(caller: &Caller) -> Result<ClusterId> {
    caller.cell().ok_or_else(not_for_people)
}

/// Turns the connection round: from now on this node sends requests over it, and the cell answers.
async fn link(State(app): State<Shared>, caller: Caller, mut request: Request) -> Result<Response> {
    let cell = calling_cell(&caller)?;
    upgrade::require(request.headers(), PROTOCOL, "holm cell join")?;
    let upgrading = hyper::upgrade::on(&mut request);
    let session = Session::of(&request);
    let links = app.links.clone();
    tokio::spawn(async move {
        let Ok(upgraded) = upgrading.await else { return };
        let Ok((mut line, connection)) = http1::handshake(upgraded).await else { return };
        // `Links` discards a connection that is not ready, which this one is only after it has been polled.
        let add = async {
            if line.ready().await.is_ok() {
                links.add(cell, line);
            }
        };
        // It ends with the cell's membership too.
        tokio::join!(Session::during(session, connection.with_upgrades()), add);
    });
    let headers = [
        (header::CONNECTION, HeaderValue::from_static("upgrade")),
        (header::UPGRADE, HeaderValue::from_static(PROTOCOL)),
    ];
    Ok((StatusCode::SWITCHING_PROTOCOLS, headers).into_response())
}

/// Removes the calling cell.
async fn leave(State(app): State<Shared>, caller: Caller, change: Change<NoBody>) -> Result<Json<NoBody>> {
    let cell = calling_cell(&caller)?;
    let remove = Command::RemoveCell(RemoveCell { cell, confirm_cell_gone: false, expected: None });
    perform(&app.raft, &change.intent, Basis::Local, |_| Ok(remove.clone())).await?;
    Ok(Json(NoBody {}))
}
