//! The routes that keep a cell with its top when addresses or secrets change.

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use holm_api::cell::{CellStandby, ReconnectTop};
use holm_api::{ReadQuery, Top};
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_cells::exchange::{NewSecret, SECRET};
use holm_node_ops::cells::top_link;
use holm_node_ops::{Failure, Result, Snapshot};
use holm_node_server::{Answer, Change, NoBody, Query, Route, WriteHeaders, route};

pub fn routes() -> Vec<Route> {
    vec![
        route!(show_standby, Reader, Cluster, AllCells, Relayed),
        route!(set_standby, Administrator, Cluster, AllCells, Relayed => "Set the standby addresses", AtOnce),
        route!(reconnect, Administrator, Cluster, AllCells, EndsLink => "Reconnect to the top", AtOnce),
        route!(POST, SECRET, replace_secret, Reader, Cluster, AllCells, Internal => "Replace the secret of {cell}", AtOnce).also_for_cells(),
    ]
}

/// Show the standby addresses of this top.
#[documented(get, path = "/v1/cell-standby", tag = "cells", params(ReadQuery),
    responses((status = 200, body = CellStandby)))]
async fn show_standby(
    State(app): State<Shared>,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<CellStandby>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let addresses = snapshot.state().top_link.standby.clone();
    Ok(Answer::read(&snapshot, CellStandby { addresses }))
}

/// Replace the standby addresses of this top.
///
/// Cells store these addresses and keep trying them, so they find a top that is restored at one of them.
#[documented(put, path = "/v1/cell-standby", tag = "cells", params(WriteHeaders),
    request_body = CellStandby,
    responses((status = 200, body = CellStandby)))]
async fn set_standby(State(app): State<Shared>, change: Change<CellStandby>) -> Result<Answer<CellStandby>> {
    let accepted = top_link::set_standby(&app, &change.intent, &change.body).await?;
    let addresses = accepted.published.state.top_link.standby.clone();
    Ok(Answer::accepted(StatusCode::OK, &accepted, CellStandby { addresses }))
}

/// Connect this cell to its top at another address.
///
/// The cell keeps its identity and its VMs. The request is refused unless the top accepts the cell at that address.
#[documented(post, path = "/v1/top/reconnect", tag = "top", params(WriteHeaders),
    request_body = ReconnectTop,
    responses((status = 200, body = Top)))]
async fn reconnect(State(app): State<Shared>, change: Change<ReconnectTop>) -> Result<Answer<Top>> {
    let accepted = top_link::reconnect(&app, &change.intent, &change.body).await?;
    let top = super::top::shown(&accepted.published.state).ok_or_else(|| Failure::unexpected(&accepted))?;
    Ok(Answer::accepted(StatusCode::OK, &accepted, top))
}

async fn replace_secret(State(app): State<Shared>, change: Change<NewSecret>) -> Result<Json<NoBody>> {
    top_link::replace_secret(&app, &change.intent, change.body).await?;
    Ok(Json(NoBody {}))
}
