//! `/v1/cluster/release`: the latest upgrade from a release archive.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::ReadQuery;
use holm_api::release::{InstallRelease, ReleaseUpgrade};
use holm_macros::documented;
use holm_model::State as Model;
use holm_node_base::app::Shared;
use holm_node_ops::{Result, Snapshot, upgrade};
use holm_node_server::{Answer, Change, GoalHeader, NoBody, Query, Route, WriteHeaders, route};

pub fn routes() -> Vec<Route> {
    vec![
        route!(show_release_upgrade, Reader, Cluster, AllCells, Relayed => Unrecorded, Upgrade),
        route!(install_release, Administrator, Cluster, AllCells, Relayed => "Upgrade the nodes", Upgrade),
        route!(cancel_release_upgrade, Administrator, Cluster, AllCells, Relayed => "Cancel the upgrade", AtOnce),
    ]
}

/// Show the latest upgrade from a release archive.
///
/// Returns 404 if the cluster has had none.
#[documented(get, path = "/v1/cluster/release", tag = "cluster", params(ReadQuery, GoalHeader),
    responses((status = 200, body = ReleaseUpgrade)))]
async fn show_release_upgrade(
    State(app): State<Shared>,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<ReleaseUpgrade>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    Ok(Answer::read(&snapshot, shown(snapshot.state())?))
}

/// Upgrade the nodes to a signed release, one after another.
///
/// No guest stops. If the release fails on any node, all nodes return to their old release.
#[documented(post, path = "/v1/cluster/release", tag = "cluster", params(WriteHeaders),
    request_body = InstallRelease,
    responses((status = 202, body = ReleaseUpgrade)))]
async fn install_release(
    State(app): State<Shared>,
    change: Change<InstallRelease>,
) -> Result<Answer<ReleaseUpgrade>> {
    let accepted = upgrade::begin(&app, &change.intent, &change.body).await?;
    Ok(Answer::accepted(StatusCode::ACCEPTED, &accepted, shown(&accepted.published.state)?))
}

/// Cancel the upgrade, so that the nodes return to their old release.
///
/// After a failed upgrade, this request ends its alert.
#[documented(delete, path = "/v1/cluster/release", tag = "cluster", params(WriteHeaders),
    responses((status = 200, body = ReleaseUpgrade)))]
async fn cancel_release_upgrade(
    State(app): State<Shared>,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<ReleaseUpgrade>> {
    let accepted = upgrade::cancel(&app, &intent).await?;
    Ok(Answer::accepted(StatusCode::OK, &accepted, shown(&accepted.published.state)?))
}

fn shown(state: &Model) -> Result<ReleaseUpgrade> {
    Ok(upgrade::render::upgrade(state, upgrade::find(state)?))
}
