//! Requests the health of all nodes at once, also of those that the cluster considers down.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::time::Duration;

use futures::future::join_all;
use holm_api::Health;
use holm_check::NodeResponse;
use holm_model::node::Node;
use holm_model::{NodeId, State};
use holm_node_base::app::App;
use holm_node_base::peer;

/// A node without a quorum needs one second to report that.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The response of a node, or why there is none.
type Probe = Result<NodeResponse, String>;

pub async fn probe_others(app: &App, state: &State) -> BTreeMap<NodeId, Probe> {
    let others: Vec<&Node> = state.nodes.values().filter(|node| node.id != app.raft.node_id()).collect();
    let probes: Vec<_> = others.into_iter().map(|node| probe(app, node)).collect();
    join_all(probes).await.into_iter().collect()
}

async fn probe(app: &App, node: &Node) -> (NodeId, Probe) {
    let response = peer::read_health(app.raft.trust(), node.id, &node.api_addr);
    let probe = match tokio::time::timeout(TIMEOUT, response).await {
        Ok(Ok(response)) => Ok(response),
        Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => {
            Err("connection refused".to_owned())
        }
        Ok(Err(error)) => Err(error.to_string()),
        Err(_) => Err(format!("no response within {} s", TIMEOUT.as_secs())),
    };
    (node.id, probe)
}

/// The responses of all nodes by name, in the order of `state.nodes`.
pub fn with_own(state: &State, mut others: BTreeMap<NodeId, Probe>, own: &Health) -> Vec<(String, Probe)> {
    let own = || Ok(NodeResponse { health: own.clone(), clock_ahead_ms: Some(0) });
    state
        .nodes
        .values()
        .map(|node| (node.name.clone(), others.remove(&node.id).unwrap_or_else(own)))
        .collect()
}
