//! `/v1/session-limits`: how long the sessions of browsers last.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::ReadQuery;
use holm_api::session::{SessionLimits, SetSessionLimits};
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::{self as ops, Result, Snapshot};
use holm_node_server::{Answer, Change, Query, Route, WriteHeaders, route};

pub fn routes() -> Vec<Route> {
    vec![
        route!(show_session_limits, Reader, Project, OwnCells, Relayed),
        route!(set_session_limits, Administrator, Cluster, AllCells, Relayed => "Set the session limits", AtOnce),
    ]
}

/// Show the idle limit and the total limit of sessions.
#[documented(get, path = "/v1/session-limits", tag = "access", params(ReadQuery),
    responses((status = 200, body = SessionLimits)))]
async fn show_session_limits(
    State(app): State<Shared>,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<SessionLimits>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    Ok(Answer::read(&snapshot, shown(snapshot.state())))
}

/// Replace the idle limit and the total limit of sessions.
///
/// The limits also apply to existing sessions and their consoles. They do not apply to requests that carry a token, and
/// they are not copied to cells.
#[documented(put, path = "/v1/session-limits", tag = "access", params(WriteHeaders),
    request_body = SetSessionLimits,
    responses((status = 200, body = SessionLimits)))]
async fn set_session_limits(
    State(app): State<Shared>,
    change: Change<SetSessionLimits>,
) -> Result<Answer<SessionLimits>> {
    let accepted = ops::sessions::set_limits(&app, &change.intent, change.body).await?;
    Ok(Answer::accepted(StatusCode::OK, &accepted, shown(&accepted.published.state)))
}

fn shown(state: &holm_model::State) -> SessionLimits {
    let limits = state.access.session_limits;
    let [idle_s, total_s] = [limits.idle_ms, limits.total_ms].map(|limit| limit.map(|ms| ms / 1000));
    SessionLimits { idle_s, total_s }
}
