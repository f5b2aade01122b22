//! `/v1/cluster`: the members, and the state that this node has applied.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{
    Checkpoint, Cluster, ClusterRecovery, Code, Member, ReadQuery, UnreportedNode, Upgrade, UpgradeBlocker,
};
use holm_macros::documented;
use holm_model::State as Model;
use holm_model::generation::advice_for_unreported;
use holm_model::node::Node;
use holm_model::version::CLUSTER_VERSION;
use holm_model::vm::{Vm, VmStatus};
use holm_node_base::app::{App, Shared};
use holm_node_ops::{
    self as ops, Caller, Failure, Result, Snapshot, node_name, node_ref, run_blocking, timestamp,
};
use holm_node_server::{Answer, Change, NoBody, Query, Route, WriteHeaders, route};
use holm_wording::Worded;

use super::policy;
use crate::nodes::convert::role;

pub fn routes() -> Vec<Route> {
    vec![
        route!(show, Reader, Project, OwnCells, Relayed),
        route!(upgrade, Administrator, Project, AllCells, Relayed => "Raise the cluster version", AtOnce),
        route!(checkpoint, Reader, Public, AllCells, Relayed),
    ]
}

/// Show the cluster from the view of the responding node.
#[documented(get, path = "/v1/cluster", tag = "cluster", params(ReadQuery),
    responses((status = 200, body = Cluster)))]
async fn show(
    State(app): State<Shared>,
    caller: Caller,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<Cluster>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let mut cluster = cluster(&app, snapshot.state()).await?;
    if !caller.cells.is_empty() {
        // Clients need the members to find a node. These fields describe the top's own VMs and hosts.
        cluster = Cluster {
            freeze: None,
            reboot: None,
            shutdown: None,
            hosts: None,
            release_upgrade: None,
            recovery: None,
            ..cluster
        };
    }
    Ok(Answer::read(&snapshot, cluster))
}

/// Raise the cluster to the highest version that the leader supports.
///
/// Afterwards you can use the features of the new release, and older releases can no longer start. A request that
/// uses a new feature also raises the version.
#[documented(post, path = "/v1/cluster/upgrade", tag = "cluster", params(WriteHeaders),
    responses((status = 200, body = Cluster)))]
async fn upgrade(
    State(app): State<Shared>,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<Cluster>> {
    let accepted = ops::cluster::upgrade(&app, &intent).await?;
    let cluster = cluster(&app, &accepted.published.state).await?;
    Ok(Answer::accepted(StatusCode::OK, &accepted, cluster))
}

/// The version beyond the cluster's that this node supports, if there is one.
async fn next_version(app: &App, state: &Model) -> Option<Upgrade> {
    if state.version() >= CLUSTER_VERSION {
        return None;
    }
    let laggards = app.raft.laggards(CLUSTER_VERSION).await;
    let laggard = |laggard: &holm_raft::UpgradeBlocker| UpgradeBlocker {
        node: laggard.name.clone(),
        message: laggard.to_string(),
    };
    Some(Upgrade { version: CLUSTER_VERSION, waits_for: laggards.iter().map(laggard).collect() })
}

pub async fn cluster(app: &App, state: &Model) -> Result<Cluster> {
    let upgrade = next_version(app, state).await;
    let status = &app.raft.status().borrow().clone();
    let cluster = state.cluster.as_ref().ok_or_else(|| {
        Failure::new(Code::Unavailable, "this node has not received the cluster's state yet")
            .hint("try again")
    })?;
    let members = state.nodes.values().map(|node| Member {
        id: node.id.0,
        name: node.name.clone(),
        role: role(status, node.id),
        up: node.up,
        peer_addr: node.peer_addr.clone(),
        api_addr: node.api_addr.clone(),
        silent_ms: status.silent_ms.get(&node.id).copied(),
        matched_index: status.matched.get(&node.id).copied(),
    });
    Ok(Cluster {
        id: cluster.id.0,
        name: cluster.name.clone(),
        created_at: timestamp(cluster.created_at),
        version: cluster.version,
        upgrade,
        leader: status.leader.map(|leader| node_ref(state, leader)),
        term: status.term,
        members: members.collect(),
        node: node_ref(state, app.raft.node_id()),
        applied_index: status.applied_index,
        last_log_index: status.last_log_index,
        snapshot_index: status.snapshot_index,
        freeze: state.freeze.as_ref().map(|freeze| policy::shown_freeze(freeze, app.raft.now())),
        reboot: ops::reboot::render::summary(state),
        shutdown: ops::shutdown::summary(state),
        hosts: Some(state.host_summary()),
        release_upgrade: ops::upgrade::render::summary(state),
        recovery: (!state.generations.is_empty()).then(|| recovery(state)),
        revision: state.revision.0,
    })
}

fn recovery(state: &Model) -> ClusterRecovery {
    let unreported = state.nodes.values().filter(|node| state.awaits_report_of(node.id));
    let shown = |node: &Node| UnreportedNode {
        node: node.name.clone(),
        advice: advice_for_unreported(node).worded(),
    };
    let is_blocked = |vm: &&Vm| {
        let node = vm.claim.as_ref().map(|claim| claim.node);
        let needs_node = match node {
            Some(node) => state.nodes.get(&node).is_some_and(|node| !node.up),
            None => vm.status != VmStatus::Build,
        };
        needs_node && state.second_run_risk(vm, node).is_some()
    };
    ClusterRecovery {
        unreported_nodes: unreported.map(shown).collect(),
        blocked_vms: state.vms.values().filter(is_blocked).map(|vm| vm.id.0).collect(),
    }
}

/// Show the hash of the state that this node has applied.
///
/// Nodes at the same log index have the same hash. This request works without a leader.
#[documented(get, path = "/v1/cluster/checkpoint", tag = "cluster",
    responses((status = 200, body = Checkpoint)))]
pub async fn checkpoint(State(app): State<Shared>) -> Result<Answer<Checkpoint>> {
    // Callers need no credential, and the hash of a large state costs milliseconds: it is computed once for each log index.
    let mut last = app.checkpoint.lock().await;
    let snapshot = Snapshot::take(&app.raft, holm_api::Consistency::Stale).await?;
    let published = snapshot.published();
    if let Some(known) = last.as_ref().filter(|known| known.log_index == published.log_index) {
        return Ok(Answer::read(&snapshot, known.clone()));
    }
    let node_id = app.raft.node_id();
    // Encoding runs off the threads that serve requests.
    let body = run_blocking(move || Checkpoint {
        node: node_name(&published.state, node_id),
        node_id: node_id.0,
        log_index: published.log_index,
        revision: published.state.revision.0,
        state_hash: holm_model::snapshot::hash(&published.state),
    })
    .await?;
    *last = Some(body.clone());
    Ok(Answer::read(&snapshot, body))
}
