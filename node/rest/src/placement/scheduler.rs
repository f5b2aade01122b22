//! `/v1/scheduler`: the policy by which every leader places VMs.

use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{ReadQuery, SchedulerPolicy, SetSchedulerPolicy};
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::placement::policy::shown_policy;
use holm_node_ops::{self as ops, Intent, Result, Snapshot, admission};
use holm_node_server::{Answer, Change, MatchHeader, NoBody, Query, Route, WriteHeaders, route};

pub fn routes() -> Vec<Route> {
    vec![
        route!(show, Reader, Cluster, AllCells, Relayed),
        route!(set, Administrator, Cluster, AllCells, Relayed => "Set the scheduler policy", AtOnce),
        route!(reset, Administrator, Cluster, AllCells, Relayed => "Reset the scheduler policy", AtOnce),
    ]
}

/// Show the scheduler's policy, and all known filters and weighers.
#[documented(get, path = "/v1/scheduler", tag = "scheduler", params(ReadQuery),
    responses((status = 200, body = SchedulerPolicy)))]
async fn show(State(app): State<Shared>, Query(query): Query<ReadQuery>) -> Result<Answer<SchedulerPolicy>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let mut policy = shown_policy(snapshot.state());
    policy.warnings = admission::warnings(snapshot.published()).await?;
    let revision = policy.revision;
    Ok(Answer::read(&snapshot, policy).etag(revision))
}

/// Replace the scheduler's policy.
///
/// The policy applies from the next decision. VMs that are already placed do not move.
#[documented(put, path = "/v1/scheduler", tag = "scheduler", params(WriteHeaders, MatchHeader),
    request_body = SetSchedulerPolicy,
    responses((status = 200, body = SchedulerPolicy)))]
async fn set(
    State(app): State<Shared>,
    change: Change<SetSchedulerPolicy>,
) -> Result<Answer<SchedulerPolicy>> {
    put(&app, &change.intent, Some(&change.body)).await
}

/// Restore the default policy.
#[documented(delete, path = "/v1/scheduler", tag = "scheduler", params(WriteHeaders, MatchHeader),
    responses((status = 200, body = SchedulerPolicy)))]
async fn reset(
    State(app): State<Shared>,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<SchedulerPolicy>> {
    put(&app, &intent, None).await
}

async fn put(
    app: &Shared,
    intent: &Intent,
    policy: Option<&SetSchedulerPolicy>,
) -> Result<Answer<SchedulerPolicy>> {
    let accepted = ops::placement::policy::set(app, intent, policy).await?;
    let mut policy = shown_policy(&accepted.published.state);
    policy.warnings = admission::warnings(Arc::clone(&accepted.published)).await?;
    let revision = policy.revision;
    Ok(Answer::accepted(StatusCode::OK, &accepted, policy).etag(revision))
}
