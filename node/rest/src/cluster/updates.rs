//! `/v1/host-updates`: the operating systems of the hosts.

use axum::extract::State;
use holm_api::ReadQuery;
use holm_api::updates::NodeUpdates;
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::{Caller, Project, Result, Snapshot, host_updates};
use holm_node_server::{Answer, Query, Route, route};

pub fn routes() -> Vec<Route> {
    vec![route!(list_host_updates, Reader, Cluster, OwnCells, Relayed)]
}

/// List the system, the kernels and the pending updates of each host.
///
/// On a top, the list includes the hosts of its cells.
#[documented(get, path = "/v1/host-updates", tag = "nodes", params(ReadQuery), responses((status = 200, body = Vec<NodeUpdates>)))]
async fn list_host_updates(
    State(app): State<Shared>,
    caller: Caller,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<Vec<NodeUpdates>>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let hosts = host_updates::list(snapshot.state(), &Project::new(&caller, None)?, app.raft.now())?;
    Ok(Answer::read(&snapshot, hosts))
}
