//! `/health` and `/metrics`: for load balancers and monitoring.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use axum::{Extension, Json};
use holm_api::Health;
use holm_macros::documented;
use holm_node_base::app::{App, Shared};
use holm_node_ops::{Caller, Project, Result, node_name};
use holm_node_server::{Route, Traffic, route};

use super::metrics::render;

/// How long a probe waits for the leader: less than the time limit of usual monitoring.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

pub fn routes() -> Vec<Route> {
    vec![
        route!(probe, Reader, Public, AllCells, Relayed),
        route!(metrics, Reader, Cluster, OwnCells, Relayed),
    ]
}

/// Check whether this node is ready to serve requests.
///
/// Returns 200 if the node is ready, and 503 if it is not. Any response means that the node is live.
#[documented(get, path = "/health", tag = "health",
    responses((status = 200, body = Health), (status = 503, body = Health)))]
async fn probe(State(app): State<Shared>) -> impl IntoResponse {
    let health = own_health(&app).await;
    let status = if health.ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    (status, Json(health))
}

pub async fn own_health(app: &App) -> Health {
    let reason = app.raft.read(PROBE_TIMEOUT).await.err().map(|error| error.to_string());
    // This route needs no credential, so it names no path and no VM.
    let stalled = || "its writes have stalled".to_owned();
    let reason = app.own_faults.borrow().is_stalled.then(stalled).or(reason);
    let published = app.raft.state();
    let state = &published.state;
    let leader = app.raft.status().borrow().leader;
    Health {
        live: true,
        ready: reason.is_none(),
        reason,
        node: node_name(state, app.raft.node_id()),
        node_id: app.raft.node_id().0,
        leader: leader.map(|leader| node_name(state, leader)),
        version: holm_release::launch::own_version().to_owned(),
        uptime_s: app.started_at.elapsed().as_secs(),
        revision: state.revision.0,
        removed: app.removed(),
        moved_from: app.raft.moved_from(),
        slow_link_s: Some(app.links.longest_allowance().as_secs()).filter(|it| *it > 0),
    }
}

/// Get metrics in the Prometheus text format.
///
/// The values come from this node's own copy of the state.
#[documented(get, path = "/metrics", tag = "health",
    responses((status = 200, body = String, content_type = "text/plain")))]
async fn metrics(
    State(app): State<Shared>,
    Extension(traffic): Extension<Arc<Traffic>>,
    caller: Caller,
) -> Result<impl IntoResponse> {
    let text = render(&app, &traffic, &Project::new(&caller, None)?);
    Ok(([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text))
}
