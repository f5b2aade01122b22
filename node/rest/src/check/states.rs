//! Compares the states of the nodes. Each node hashes its whole state for this, so a comparison is reused by later checks.

use std::time::{Duration, Instant};

use axum::extract::State;
use futures::future::join_all;
use holm_api::Checkpoint;
use holm_api::check::{Finding, Level};
use holm_model::node::Node;
use holm_node_base::app::Shared;
use holm_node_base::app::checks::{Cached, Comparison};
use holm_node_base::peer;
use tokio::time::{sleep, timeout};

use crate::cluster::members;

const REUSE: Duration = Duration::from_secs(60);
const REUSE_IF_INCONCLUSIVE: Duration = Duration::from_secs(15);
/// Limits each request, and the time within which another round can begin.
const TIMEOUT: Duration = Duration::from_secs(1);
/// How often the hashes are requested until all are at the same log index.
const ROUNDS: usize = 3;
const ROUND_PAUSE: Duration = Duration::from_millis(100);

/// Compares the states of `nodes`, unless `latest` has a comparison of the same nodes.
pub async fn compare(app: &Shared, nodes: &[&Node], latest: &mut Cached<Comparison>) -> Comparison {
    let ids: Vec<_> = nodes.iter().map(|node| node.id).collect();
    if let Some(comparison) = latest.get().filter(|comparison| comparison.nodes == ids) {
        return comparison.clone();
    }
    let (started, mut comparison) = (Instant::now(), Comparison { nodes: ids, checkpoints: Vec::new() });
    for round in 1..=ROUNDS {
        let requests: Vec<_> = nodes.iter().map(|node| checkpoint(app, node)).collect();
        comparison.checkpoints = join_all(requests).await.into_iter().flatten().collect();
        if comparison.is_at_one_index() || round == ROUNDS || started.elapsed() > TIMEOUT {
            break;
        }
        sleep(ROUND_PAUSE).await;
    }
    let is_conclusive = comparison.is_complete() && comparison.is_at_one_index();
    latest.set(comparison.clone(), if is_conclusive { REUSE } else { REUSE_IF_INCONCLUSIVE });
    comparison
}

async fn checkpoint(app: &Shared, node: &Node) -> Option<Checkpoint> {
    if node.id == app.raft.node_id() {
        return members::checkpoint(State(app.clone())).await.ok().map(|answer| answer.body);
    }
    let response = peer::read_json(app.raft.trust(), node.id, &node.api_addr, "/v1/cluster/checkpoint", []);
    timeout(TIMEOUT, response).await.ok()?.ok()
}

/// Equal states are not `ok` if a node that responds did not provide its hash in time.
pub fn mark_if_incomplete(findings: &mut [Finding], comparison: &Comparison) {
    let equal = findings.iter_mut().find(|finding| finding.check == "states" && finding.level == Level::Ok);
    if let Some(finding) = equal.filter(|_| !comparison.is_complete()) {
        (finding.level, finding.unknown) = (Level::Note, true);
        finding.message = format!(
            "only {} of {} nodes reported their state in time. Run `holm check` to compare all states",
            comparison.checkpoints.len(),
            comparison.nodes.len()
        );
    }
}

#[cfg(test)]
mod tests {
    use holm_model::NodeId;

    use super::*;

    #[test]
    fn incomplete_comparison_is_not_ok() {
        let checkpoint =
            Checkpoint { node: "n1".into(), node_id: 1, log_index: 20, revision: 9, state_hash: "ab".into() };
        let mut comparison = Comparison { nodes: vec![NodeId(1)], checkpoints: vec![checkpoint] };
        let mut findings = [Finding::new("states", Level::Ok, "equal")];
        mark_if_incomplete(&mut findings, &comparison);
        assert_eq!(findings[0].level, Level::Ok);
        comparison.nodes.push(NodeId(2));
        mark_if_incomplete(&mut findings, &comparison);
        assert_eq!(findings[0].level, Level::Note);
        assert!(findings[0].message.starts_with("only 1 of 2 nodes reported"), "{findings:?}");
    }
}
