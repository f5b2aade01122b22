//! `/v1/web`: the name and the certificate of the web page.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::ReadQuery;
use holm_api::web_name::{SetWebName, WebStatus};
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::{Result, Snapshot, web_name};
use holm_node_server::{Answer, Change, NoBody, Query, Route, WriteHeaders, route};

pub fn routes() -> Vec<Route> {
    vec![
        route!(show_web_name, Reader, Cluster, AllCells, Relayed),
        route!(set_web_name, Administrator, Cluster, AllCells, Relayed => "Set the web name and certificate", AtOnce),
        route!(remove_web_name, Administrator, Cluster, AllCells, Relayed => "Remove the web name and certificate", AtOnce),
    ]
}

/// Show the web name, the expiry of its certificate, and the nodes that serve it.
#[documented(get, path = "/v1/web", tag = "access", params(ReadQuery),
    responses((status = 200, body = WebStatus)))]
async fn show_web_name(
    State(app): State<Shared>,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<WebStatus>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    Ok(Answer::read(&snapshot, web_name::status(snapshot.state(), app.raft.now())))
}

/// Set the web name, or renew its certificate.
///
/// Every node opens the port on the address of its API. The response waits up to 3 seconds for them, and `nodes` has the results.
#[documented(put, path = "/v1/web", tag = "access", params(WriteHeaders),
    request_body = SetWebName,
    responses((status = 200, body = WebStatus)))]
async fn set_web_name(State(app): State<Shared>, change: Change<SetWebName>) -> Result<Answer<WebStatus>> {
    let (accepted, status) = web_name::set(&app, &change.intent, &change.body).await?;
    Ok(Answer::accepted(StatusCode::OK, &accepted, status))
}

/// Remove the web name and its certificate.
#[documented(delete, path = "/v1/web", tag = "access", params(WriteHeaders),
    responses((status = 200, body = WebStatus)))]
async fn remove_web_name(
    State(app): State<Shared>,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<WebStatus>> {
    let accepted = web_name::remove(&app, &intent).await?;
    let status = web_name::status(&accepted.published.state, app.raft.now());
    Ok(Answer::accepted(StatusCode::OK, &accepted, status))
}
