//! `/v1/spares`, and the set-up that the replacement of a node needs.

use axum::extract::State;
use axum::response::{AppendHeaders, IntoResponse, Response};
use holm_api::header::WAIT;
use holm_api::operation::WaitStatus;
use holm_api::spare::{AdoptSpare, Adoption, AdoptionQuery, NodeSetup, Spare, SparesQuery};
use holm_api::{List, ReadQuery};
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::{Result, Snapshot, nodes, spares};
use holm_node_server::{Answer, Change, Named, Query, Route, WriteHeaders, route};

pub fn routes() -> Vec<Route> {
    vec![
        route!(list_spares, Administrator, Cluster, AllCells, Relayed),
        route!(adopt_spare, Administrator, Cluster, AllCells, Relayed => "Replace a node with a spare machine", AtOnce),
        route!(show_adoption, Administrator, Cluster, AllCells, Relayed),
        route!(show_setup, Administrator, Cluster, AllCells, Relayed),
    ]
}

/// List the spare machines that respond on the network of the responding node.
///
/// The search takes a second. The list has one page.
#[documented(get, path = "/v1/spares", tag = "nodes", params(SparesQuery),
    responses((status = 200, body = List<Spare>)))]
async fn list_spares(
    State(app): State<Shared>,
    Query(query): Query<SparesQuery>,
) -> Result<Answer<List<Spare>>> {
    let items = spares::list(&app, query.address.as_deref()).await?;
    let snapshot = Snapshot::of(app.raft.state());
    Ok(Answer::read(&snapshot, List { items, next: None, revision: snapshot.state().revision.0 }))
}

/// Replace a dead node with a spare machine.
///
/// The spare gets the cluster's release, and is checked. It then prepares its storage and joins, which removes the dead node. The
/// response comes when the checks have passed. Its header `Holm-Wait` leads to the result.
#[documented(post, path = "/v1/spares/adopt", tag = "nodes", params(WriteHeaders),
    request_body = AdoptSpare,
    responses((status = 200, body = Adoption)))]
async fn adopt_spare(State(app): State<Shared>, change: Change<AdoptSpare>) -> Result<Response> {
    let adoption = Box::pin(spares::adopt(&app, &change.intent, &change.body)).await?;
    let wait = AppendHeaders(adoption.wait.clone().map(|path| (WAIT, path)));
    Ok((wait, Answer::read(&Snapshot::of(app.raft.state()), adoption)).into_response())
}

/// Show the progress or the result of an adoption before cluster version 9, where it is not an operation.
#[documented(get, path = "/v1/spares/adoption", tag = "nodes", params(AdoptionQuery),
    responses((status = 200, body = WaitStatus)))]
async fn show_adoption(
    State(app): State<Shared>,
    Query(query): Query<AdoptionQuery>,
) -> Result<Answer<WaitStatus>> {
    let snapshot = Snapshot::take(&app.raft, ReadQuery::default().consistency).await?;
    let status =
        spares::verdict::of_token(snapshot.state(), &query.wait, app.raft.now_in(snapshot.state())).await?;
    Ok(Answer::read(&snapshot, status))
}

/// Show the arguments of `holmd join` that give a new machine the settings of this node.
#[documented(get, path = "/v1/nodes/{node}/setup", tag = "nodes",
    params(("node" = String, Path, description = "Name or id"), ReadQuery),
    responses((status = 200, body = NodeSetup)))]
async fn show_setup(
    State(app): State<Shared>,
    name: Named,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<NodeSetup>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    Ok(Answer::read(&snapshot, nodes::setup::shown(nodes::find(snapshot.state(), &name)?)))
}
