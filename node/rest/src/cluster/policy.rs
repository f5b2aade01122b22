//! `/v1/policy` and `/v1/freeze`: the policy for leases, fencing and migrations, and announced network work.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{BeginFreeze, BoundedValue, ClusterPolicy, Code, Freeze, PatchClusterPolicy, ReadQuery};
use holm_macros::documented;
use holm_model::cluster_policy::{
    self, AUTOSTART_WAIT_MS_MAX, FAILOVER_NODES_MIN, LEASE_TTL_MS_MAX, LEASE_TTL_MS_MIN, MARGIN_MS_MAX,
    MARGIN_MS_MIN, MIGRATIONS_PER_NODE_MAX,
};
use holm_model::version::Feature;
use holm_model::{State as Model, Timestamp};
use holm_node_base::app::Shared;
use holm_node_ops::{self as ops, Failure, Intent, Result, Snapshot, timestamp};
use holm_node_server::{Answer, Change, MatchHeader, NoBody, Query, Route, WriteHeaders, route};
use holm_sched::controllers::fencing;

pub fn routes() -> Vec<Route> {
    vec![
        route!(show, Reader, Cluster, AllCells, Relayed),
        route!(patch, Administrator, Cluster, AllCells, Relayed => "Change the cluster policy", AtOnce),
        route!(show_freeze, Reader, Cluster, AllCells, Relayed),
        route!(begin_freeze, Administrator, Cluster, AllCells, Relayed => "Freeze the cluster", AtOnce),
        route!(end_freeze, Administrator, Cluster, AllCells, Relayed => "End the freeze", AtOnce),
    ]
}

/// Show the cluster's policy for leases, fencing, migrations, replicated disks and the start of VMs after a reboot.
#[documented(get, path = "/v1/policy", tag = "policy", params(ReadQuery),
    responses((status = 200, body = ClusterPolicy)))]
async fn show(State(app): State<Shared>, Query(query): Query<ReadQuery>) -> Result<Answer<ClusterPolicy>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let policy = shown(snapshot.state());
    let revision = policy.revision;
    Ok(Answer::read(&snapshot, policy).etag(revision))
}

/// Change the cluster's policy.
///
/// A shorter lease time affects fencing after the earlier leases have expired.
#[documented(patch, path = "/v1/policy", tag = "policy", params(WriteHeaders, MatchHeader),
    request_body = PatchClusterPolicy,
    responses((status = 200, body = ClusterPolicy)))]
async fn patch(
    State(app): State<Shared>,
    change: Change<PatchClusterPolicy>,
) -> Result<Answer<ClusterPolicy>> {
    let Change { body, intent } = change;
    let accepted = ops::cluster::set_policy(&app, &intent, &body).await?;
    let policy = shown(&accepted.published.state);
    let revision = policy.revision;
    Ok(Answer::accepted(StatusCode::OK, &accepted, policy).etag(revision))
}

/// Show the current freeze.
///
/// Returns 404 if the cluster is not frozen.
#[documented(get, path = "/v1/freeze", tag = "policy", params(ReadQuery),
    responses((status = 200, body = Freeze)))]
async fn show_freeze(State(app): State<Shared>, Query(query): Query<ReadQuery>) -> Result<Answer<Freeze>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let freeze = snapshot.state().freeze.as_ref().ok_or_else(not_frozen)?;
    Ok(Answer::read(&snapshot, shown_freeze(freeze, app.raft.now())))
}

/// Freeze the cluster for planned network work.
///
/// Every node that receives the freeze keeps its leases until the freeze ends. No node is fenced until the freeze,
/// one lease time and the margin have passed.
#[documented(put, path = "/v1/freeze", tag = "policy", params(WriteHeaders),
    request_body = BeginFreeze,
    responses((status = 200, body = Freeze)))]
async fn begin_freeze(State(app): State<Shared>, change: Change<BeginFreeze>) -> Result<Answer<Freeze>> {
    set(&app, &change.intent, Some(&change.body)).await
}

/// End a freeze.
///
/// New leases have their normal length again. Fencing waits until the long leases of the freeze have expired.
#[documented(delete, path = "/v1/freeze", tag = "policy", params(WriteHeaders),
    responses((status = 200, body = Freeze)))]
async fn end_freeze(
    State(app): State<Shared>,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<Freeze>> {
    set(&app, &intent, None).await
}

async fn set(app: &Shared, intent: &Intent, body: Option<&BeginFreeze>) -> Result<Answer<Freeze>> {
    let accepted = ops::cluster::set_freeze(app, intent, body).await?;
    let freeze = accepted.published.state.freeze.as_ref().ok_or_else(not_frozen)?;
    let freeze = shown_freeze(freeze, app.raft.now());
    Ok(Answer::accepted(StatusCode::OK, &accepted, freeze))
}

fn not_frozen() -> Failure {
    Failure::new(Code::NotFound, "the cluster is not frozen")
        .hint("to freeze it, run `holm cluster freeze --for 30m`")
}

pub fn shown(state: &Model) -> ClusterPolicy {
    let cluster_policy::ClusterPolicy {
        lease_ttl_ms,
        margin_ms,
        autostart_wait_ms,
        longest_ttl_ms,
        revision,
        migrations_per_node,
        migration_rate_bytes_per_s,
        replication: _,
        trash_ms,
        fixed_addresses,
    } = state.policy;
    let bounded = |value, least, most| BoundedValue { value, least, most };
    ClusterPolicy {
        lease_ttl_ms: bounded(lease_ttl_ms, LEASE_TTL_MS_MIN, LEASE_TTL_MS_MAX),
        margin_ms: bounded(margin_ms, MARGIN_MS_MIN, MARGIN_MS_MAX),
        autostart_wait_ms: bounded(autostart_wait_ms, 0, AUTOSTART_WAIT_MS_MAX),
        fence_after_ms: longest_ttl_ms.saturating_add(margin_ms),
        fences_at_once: fencing::at_once(state) as u64,
        failover_possible: state.nodes.len() >= FAILOVER_NODES_MIN,
        migrations_per_node: Some(bounded(migrations_per_node.into(), 1, MIGRATIONS_PER_NODE_MAX.into())),
        migration_bandwidth_bytes_per_s: migration_rate_bytes_per_s,
        replication: Some(ops::replication::policy::shown(state)),
        trash_ms: state.has_trash().then(|| bounded(trash_ms, 0, holm_model::trash::TRASH_MS_MAX)),
        fixed_addresses: state.supports(Feature::NewAddresses).then_some(fixed_addresses),
        revision: revision.0,
    }
}

/// The freeze as REST shows it; `now` is the time by the clock of the log.
pub fn shown_freeze(freeze: &cluster_policy::Freeze, now: Timestamp) -> Freeze {
    let until = Timestamp(freeze.since.0.saturating_add(freeze.for_ms));
    Freeze {
        extension_ms: freeze.extension_ms,
        since: timestamp(freeze.since),
        until: timestamp(until),
        left_ms: Some(until.since_ms(now)),
        reason: freeze.reason.clone(),
        over: freeze.over,
        revision: freeze.revision.0,
    }
}
