//! `GET /v1/reachability`.

use axum::extract::State;
use holm_api::{Reachability, ReachabilityQuery};
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::{Project, Result, Snapshot, reachability};
use holm_node_server::{Answer, ProjectHeader, Query, Route, route};

pub fn routes() -> Vec<Route> {
    vec![route!(explain_connection, Reader, Project, AllCells, Relayed)]
}

/// Explain whether a connection would pass, and which route, rule or node condition decides that.
#[documented(get, path = "/v1/reachability", tag = "networks", params(ReachabilityQuery, ProjectHeader),
    responses((status = 200, body = Reachability)))]
async fn explain_connection(
    State(app): State<Shared>,
    project: Project,
    Query(query): Query<ReachabilityQuery>,
) -> Result<Answer<Reachability>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let explained = reachability::explain(snapshot.state(), &project, &query)?;
    Ok(Answer::read(&snapshot, explained))
}
