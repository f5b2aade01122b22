//! `/v1/top`: the cluster that this one has joined as a cell.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{Deleted, JoinTop, LeaveTopQuery, ReadQuery, Top};
use holm_macros::documented;
use holm_model::State as Model;
use holm_model::version::Feature;
use holm_node_base::app::Shared;
use holm_node_ops::cells::top::no_cell;
use holm_node_ops::{self as ops, Failure, Result, Snapshot};
use holm_node_server::{Answer, Change, GoalHeader, NoBody, Query, Route, WriteHeaders, route};

pub fn routes() -> Vec<Route> {
    vec![
        route!(show, Reader, Cluster, AllCells, Relayed => Unrecorded, OfTop),
        route!(join, Administrator, Cluster, AllCells, EndsLink => "Join a top", AtOnce),
        route!(leave, Administrator, Cluster, AllCells, EndsLink => "Leave the top", Recorded),
    ]
}

/// Show the top of this cluster.
///
/// Returns 404 if this cluster is not a cell.
#[documented(get, path = "/v1/top", tag = "top", params(ReadQuery, GoalHeader),
    responses((status = 200, body = Top)))]
async fn show(State(app): State<Shared>, Query(query): Query<ReadQuery>) -> Result<Answer<Top>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let top = shown(snapshot.state()).ok_or_else(no_cell)?;
    Ok(Answer::read(&snapshot, top))
}

pub(super) fn shown(state: &Model) -> Option<Top> {
    let top = state.top.as_ref()?;
    Some(Top {
        id: top.id.0,
        name: top.name.clone(),
        cell: top.cell.clone(),
        addresses: top.addresses.clone(),
        needs_new_secret: (state.supports(Feature::TopLink)).then(|| state.top_link.renewal.is_pending()),
        revision: state.revision.0,
    })
}

/// Join another cluster, the top, as a cell.
///
/// This cluster keeps its VMs and other records. The top lists these VMs too, and places new VMs here. The request
/// is refused if both clusters have a VM with the same name, unless you set `accept_equal_names`.
#[documented(put, path = "/v1/top", tag = "top", params(WriteHeaders),
    request_body = JoinTop,
    responses((status = 200, body = Top)))]
async fn join(State(app): State<Shared>, change: Change<JoinTop>) -> Result<Answer<Top>> {
    let accepted = ops::cells::top::join(&app, &change.intent, &change.body).await?;
    let top = shown(&accepted.published.state).ok_or_else(|| Failure::unexpected(&accepted))?;
    Ok(Answer::accepted(StatusCode::OK, &accepted, top))
}

/// Leave the top.
///
/// The VMs remain in this cluster, and the top no longer lists them. The copies of the top's access tokens are
/// deleted, and `ended` names them.
#[documented(delete, path = "/v1/top", tag = "top", params(LeaveTopQuery, WriteHeaders),
    responses((status = 202, body = Deleted)))]
async fn leave(
    State(app): State<Shared>,
    Query(query): Query<LeaveTopQuery>,
    change: Change<NoBody>,
) -> Result<Answer<Deleted>> {
    let (accepted, top, dropped, unsent) =
        ops::cells::top::leave(&app, &change.intent, query.without_top).await?;
    let mut answer = Answer::deleted(&accepted, top.id.to_string(), Some(top.name));
    answer.body.ended = dropped.iter().map(|name| format!("the token {name}")).collect();
    answer.body.warnings.extend(unsent);
    Ok(answer)
}
