//! `/v1/cluster/reboot`: the latest rolling reboot.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{ReadQuery, RebootCluster, RebootClusterQuery, RollingReboot};
use holm_macros::documented;
use holm_model::State as Model;
use holm_node_base::app::Shared;
use holm_node_ops::{Result, Snapshot, reboot, run_blocking};
use holm_node_server::{Answer, Change, GoalHeader, NoBody, Query, Route, WriteHeaders, route};

pub fn routes() -> Vec<Route> {
    vec![
        route!(show_reboot, Reader, Cluster, AllCells, Relayed => Unrecorded, Reboot),
        route!(begin_reboot, Administrator, Cluster, AllCells, Relayed => "Reboot the hosts", Reboot),
        route!(cancel_reboot, Administrator, Cluster, AllCells, Relayed => "Cancel the reboot of the hosts", AtOnce),
    ]
}

/// Show the latest rolling reboot.
///
/// Returns 404 if the cluster has had none.
#[documented(get, path = "/v1/cluster/reboot", tag = "cluster", params(ReadQuery, GoalHeader),
    responses((status = 200, body = RollingReboot)))]
async fn show_reboot(
    State(app): State<Shared>,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<RollingReboot>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    Ok(Answer::read(&snapshot, shown(snapshot.state())?))
}

/// Reboot the hosts of the nodes one after another.
///
/// The leader drains each node by migration, reboots it and checks it, and stops at the first problem. The request is
/// refused if an obstacle is already known. With `dry_run`, the response is only a plan.
#[documented(post, path = "/v1/cluster/reboot", tag = "cluster", params(RebootClusterQuery, WriteHeaders),
    request_body = Option<RebootCluster>,
    responses((status = 202, body = RollingReboot), (status = 200, body = RollingReboot)))]
async fn begin_reboot(
    State(app): State<Shared>,
    Query(query): Query<RebootClusterQuery>,
    change: Change<RebootCluster>,
) -> Result<Answer<RollingReboot>> {
    let Change { body, intent } = change;
    if query.dry_run {
        holm_node_base::audit::notes::dry_run();
        let (snapshot, after) = reboot::simulate(&app, &intent, &body).await?;
        let message = "no obstacle is known".to_owned();
        return Ok(Answer::read(
            &snapshot,
            RollingReboot { dry_run: true, message, ..planned(after).await? },
        ));
    }
    let accepted = reboot::begin(&app, &intent, &body).await?;
    Ok(Answer::accepted(StatusCode::ACCEPTED, &accepted, planned(accepted.published.state.clone()).await?))
}

/// Cancel the rolling reboot.
///
/// A node that has accepted the request to reboot stays in maintenance. Any other returns to service.
#[documented(delete, path = "/v1/cluster/reboot", tag = "cluster", params(WriteHeaders),
    responses((status = 200, body = RollingReboot)))]
async fn cancel_reboot(
    State(app): State<Shared>,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<RollingReboot>> {
    let accepted = reboot::cancel(&app, &intent).await?;
    Ok(Answer::accepted(StatusCode::OK, &accepted, shown(&accepted.published.state)?))
}

fn shown(state: &Model) -> Result<RollingReboot> {
    Ok(reboot::render::rolling_reboot(state, reboot::find(state)?))
}

async fn planned(state: Model) -> Result<RollingReboot> {
    run_blocking(move || Ok(reboot::render::with_plan(&state, reboot::find(&state)?))).await?
}
