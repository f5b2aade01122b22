//! `/v1/cluster/shutdown`: the latest shutdown of the whole cluster.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::shutdown::{ShutDownCluster, Shutdown};
use holm_api::{ReadQuery, RebootClusterQuery};
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::{Result, Snapshot, shutdown};
use holm_node_server::{Answer, Change, NoBody, Query, Route, WriteHeaders, route};

pub fn routes() -> Vec<Route> {
    vec![
        route!(show_shutdown, Reader, Cluster, AllCells, Relayed),
        route!(begin_shutdown, Administrator, Cluster, AllCells, Relayed => "Shut down the cluster", Shutdown),
        route!(cancel_shutdown, Administrator, Cluster, AllCells, Relayed => "Cancel the shutdown", AtOnce),
    ]
}

/// Show the latest shutdown of the cluster.
///
/// Returns 404 if the cluster has had none.
#[documented(get, path = "/v1/cluster/shutdown", tag = "cluster", params(ReadQuery),
    responses((status = 200, body = Shutdown)))]
async fn show_shutdown(
    State(app): State<Shared>,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<Shutdown>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    Ok(Answer::read(&snapshot, shutdown::shown(snapshot.state())?))
}

/// Shut the cluster down.
///
/// The guests stop in reverse start order, and the nodes that allow it then power their hosts off. The VMs that ran start
/// again when the hosts have booted. With `dry_run`, the response is only a plan.
#[documented(post, path = "/v1/cluster/shutdown", tag = "cluster", params(RebootClusterQuery, WriteHeaders),
    request_body = Option<ShutDownCluster>,
    responses((status = 202, body = Shutdown), (status = 200, body = Shutdown)))]
async fn begin_shutdown(
    State(app): State<Shared>,
    Query(query): Query<RebootClusterQuery>,
    Change { body, intent }: Change<ShutDownCluster>,
) -> Result<Answer<Shutdown>> {
    if query.dry_run {
        holm_node_base::audit::notes::dry_run();
        let (snapshot, plan) = shutdown::simulate(&app, &intent, &body).await?;
        return Ok(Answer::read(&snapshot, plan));
    }
    let accepted = shutdown::begin(&app, &intent, &body).await?;
    Ok(Answer::accepted(StatusCode::ACCEPTED, &accepted, shutdown::shown(&accepted.published.state)?))
}

/// Cancel the shutdown, and start the VMs that it has stopped.
#[documented(delete, path = "/v1/cluster/shutdown", tag = "cluster", params(WriteHeaders),
    responses((status = 200, body = Shutdown)))]
async fn cancel_shutdown(
    State(app): State<Shared>,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<Shutdown>> {
    let accepted = shutdown::cancel(&app, &intent).await?;
    Ok(Answer::accepted(StatusCode::OK, &accepted, shutdown::shown(&accepted.published.state)?))
}
