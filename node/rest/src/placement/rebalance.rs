//! `/v1/rebalance`: plans moves for a better balance, and begins them.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{Rebalance, RebalanceQuery, StartRebalance};
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::Result;
use holm_node_ops::placement::rebalance::{self, Started};
use holm_node_server::{Answer, Change, Query, Route, WriteHeaders, route};

pub fn routes() -> Vec<Route> {
    vec![
        route!(plan, Reader, Cluster, AllCells, Relayed),
        route!(start, Administrator, Cluster, AllCells, Relayed => "Rebalance the VMs", Batch),
    ]
}

/// Plan moves for a better balance, without starting them.
#[documented(get, path = "/v1/rebalance", tag = "rebalance", params(RebalanceQuery),
    responses((status = 200, body = Rebalance)))]
async fn plan(State(app): State<Shared>, Query(query): Query<RebalanceQuery>) -> Result<Answer<Rebalance>> {
    let (snapshot, plan) = rebalance::plan(&app, &query).await?;
    Ok(Answer::read(&snapshot, plan))
}

/// Begin the moves of a new plan.
///
/// Each VM migrates with its disks. The request queues all migrations whose destination has the capacity, but only one per
/// server group. The cluster makes the remaining ones in the same operation. With `migrate`, that needs `whole_plan`.
#[documented(post, path = "/v1/rebalance", tag = "rebalance", params(WriteHeaders),
    request_body = StartRebalance,
    responses((status = 202, body = Rebalance), (status = 200, description = "No move can begin now", body = Rebalance)))]
async fn start(
    State(app): State<Shared>,
    Change { body, intent }: Change<StartRebalance>,
) -> Result<Answer<Rebalance>> {
    Ok(match rebalance::start(&app, &intent, &body).await? {
        Started::Moves(accepted, moves) => Answer::accepted(StatusCode::ACCEPTED, &accepted, moves),
        Started::NoMoves(snapshot, plan) => Answer::read(&snapshot, plan),
    })
}
