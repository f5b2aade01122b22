//! `/v1/vms/{vm}/explain`: why a VM is on its node, or on none.

use axum::extract::State;
use holm_api::{Explanation, ReadQuery};
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::placement::explain::explanation;
use holm_node_ops::vms::migrate;
use holm_node_ops::{Failure, Project, Result, Snapshot, run_blocking};
use holm_node_server::{Answer, Named, ProjectHeader, Query, Route, route};

pub fn routes() -> Vec<Route> {
    vec![route!(explain, Reader, Project, OwnCells, Relayed)]
}

/// Explain a VM's placement, node by node.
///
/// For a VM that has a node, `migration` shows where it would migrate now, or the obstacles.
#[documented(get, path = "/v1/vms/{vm}/explain", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), ReadQuery, ProjectHeader),
    responses((status = 200, body = Explanation)))]
async fn explain(
    State(app): State<Shared>,
    project: Project,
    Named(name): Named,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<Explanation>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let published = snapshot.published();
    let explained = run_blocking(move || {
        let state = &published.state;
        let vm = project.find_vm(state, &name)?;
        let migration = migrate::explain(state, &project, vm);
        Ok::<_, Failure>(Explanation { migration, ..explanation(state, &project, vm) })
    });
    Ok(Answer::read(&snapshot, explained.await??))
}
