//! `/v1/cell-spares`, and the calls of those machines.

use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::response::{AppendHeaders, IntoResponse, Response};
use axum::{Extension, Json};
use holm_api::List;
use holm_api::cell_adoption::{AdoptCellSpare, CellAdoption, FleetSettings};
use holm_api::header::WAIT;
use holm_api::spare::Spare;
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_base::listen::Origin;
use holm_node_base::spare::lobby::{PATH, PROTOCOL, read_greeting};
use holm_node_base::spare::order::{REPORT_PATH, Report};
use holm_node_ops::cells::adoption;
use holm_node_ops::{Failure, READ_TIMEOUT, Result, Snapshot};
use holm_node_server::{Answer, Change, Route, WriteHeaders, route, upgrade};

use super::from_cells::accept;

pub fn routes() -> Vec<Route> {
    vec![
        route!(list_cell_spares, Administrator, Cluster, AllCells, Relayed),
        route!(show_fleet_settings, Administrator, Cluster, AllCells, Relayed),
        route!(adopt_cell_spare, Administrator, Cluster, AllCells, Relayed => "Adopt a machine for a cell", AtOnce),
        route!(GET, PATH, call, Reader, Public, AllCells, Internal),
        route!(POST, REPORT_PATH, report, Reader, Public, AllCells, Internal => "Report the progress of an adoption", AtOnce),
    ]
}

/// List the machines that have dialled the responding node, and wait for their adoption.
///
/// The list has one page, with at most 2,000 machines. `address` is the IP address from which a machine calls.
#[documented(get, path = "/v1/cell-spares", tag = "cells", responses((status = 200, body = List<Spare>)))]
async fn list_cell_spares(State(app): State<Shared>) -> Result<Answer<List<Spare>>> {
    let snapshot = Snapshot::of(app.raft.state());
    Ok(Answer::read(
        &snapshot,
        List { items: app.lobby.list(), next: None, revision: snapshot.state().revision.0 },
    ))
}

/// Show the settings with which a new machine dials this top. They contain no secret.
#[documented(get, path = "/v1/cell-spares/settings", tag = "cells", responses((status = 200, body = FleetSettings)))]
async fn show_fleet_settings(State(app): State<Shared>) -> Result<Answer<FleetSettings>> {
    let snapshot = Snapshot::of(app.raft.read(READ_TIMEOUT).await?);
    Ok(Answer::read(&snapshot, adoption::settings(&app, snapshot.state())?))
}

/// Adopt a waiting machine as a new cell, as a further node of a cell, or in place of all machines of a cell.
///
/// The response comes when the machine has the top's release, and has passed its checks. Its header `Holm-Wait` leads to the result.
#[documented(post, path = "/v1/cell-spares/adopt", tag = "cells", params(WriteHeaders), request_body = AdoptCellSpare,
    responses((status = 200, body = CellAdoption)))]
async fn adopt_cell_spare(State(app): State<Shared>, change: Change<AdoptCellSpare>) -> Result<Response> {
    let adoption = Box::pin(adoption::adopt(&app, &change.intent, &change.body)).await?;
    let wait = AppendHeaders(adoption.operation.map(|id| (WAIT, format!("/v1/operations/{id}"))));
    Ok((wait, Answer::read(&Snapshot::of(app.raft.state()), adoption)).into_response())
}

async fn call(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    mut request: Request,
) -> Result<Response> {
    upgrade::require(request.headers(), PROTOCOL, "holmd spare")?;
    let caller = match (origin, request.headers().get(PROTOCOL).and_then(|it| it.to_str().ok())) {
        (Origin::Remote { address, .. }, Some(greeting)) => read_greeting(greeting, address.ip()),
        _ => None,
    };
    let (ticket, spare) =
        caller.ok_or_else(|| Failure::invalid_header(PROTOCOL, "must describe a machine"))?;
    Ok(match app.lobby.enter(ticket, spare, hyper::upgrade::on(&mut request)) {
        true => accept(PROTOCOL, &request),
        false => StatusCode::NO_CONTENT.into_response(),
    })
}

async fn report(State(app): State<Shared>, change: Change<Report>) -> Result<Json<bool>> {
    Box::pin(adoption::progress::record(&app, change.body)).await.map(Json)
}
