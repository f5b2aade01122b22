//! `/v1/log-server`: the export of the audit log.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::ReadQuery;
use holm_api::log_server::{LogServerStatus, SetLogServer};
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::audit::log_server;
use holm_node_ops::{Result, Snapshot};
use holm_node_server::{Answer, Change, NoBody, Query, Route, WriteHeaders, route};

pub fn routes() -> Vec<Route> {
    vec![
        route!(show_log_server, Administrator, Cluster, AllCells, Relayed),
        route!(set_log_server, Administrator, Cluster, AllCells, Relayed => "Set the log server", AtOnce),
        route!(remove_log_server, Administrator, Cluster, AllCells, Relayed => "End the export of the audit log", AtOnce),
    ]
}

/// Show where the audit log goes, and whether that works.
#[documented(get, path = "/v1/log-server", tag = "access", params(ReadQuery),
    responses((status = 200, body = LogServerStatus)))]
async fn show_log_server(
    State(app): State<Shared>,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<LogServerStatus>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    Ok(Answer::read(&snapshot, log_server::status(snapshot.state())))
}

/// Send the audit log of all nodes and cells to a log server, to the journal, or to both.
///
/// The node that receives the request first sends a test message. A new receiver gets all stored records.
#[documented(put, path = "/v1/log-server", tag = "access", params(WriteHeaders),
    request_body = SetLogServer,
    responses((status = 200, body = LogServerStatus)))]
async fn set_log_server(
    State(app): State<Shared>,
    change: Change<SetLogServer>,
) -> Result<Answer<LogServerStatus>> {
    let accepted = log_server::set(&app, &change.intent, &change.body).await?;
    Ok(Answer::accepted(StatusCode::OK, &accepted, log_server::status(&accepted.published.state)))
}

/// End the export of the audit log.
#[documented(delete, path = "/v1/log-server", tag = "access", params(WriteHeaders),
    responses((status = 200, body = LogServerStatus)))]
async fn remove_log_server(
    State(app): State<Shared>,
    change: Change<NoBody>,
) -> Result<Answer<LogServerStatus>> {
    let accepted = log_server::remove(&app, &change.intent).await?;
    Ok(Answer::accepted(StatusCode::OK, &accepted, log_server::status(&accepted.published.state)))
}
