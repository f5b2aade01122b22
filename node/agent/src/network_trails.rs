//! The nodes on which live-migrated guests ran before. Open connections of such a guest still lead through them. Pure.

use std::collections::BTreeMap;

use holm_model::operation::{Operation, OperationResult};
use holm_model::vm::VmStatus;
use holm_model::{NodeId, State, VmId};

/// For each migrated VM that runs: its node, and then its earlier nodes that are up, the latest first.
pub fn trails(state: &State) -> BTreeMap<VmId, Vec<NodeId>> {
    let mut departures: Vec<_> = state
        .operations
        .values()
        .filter_map(|operation| Some((operation.began, operation.vm()?, source(operation)?)))
        .collect();
    departures.sort_unstable();
    let mut trails = BTreeMap::new();
    for (_, id, from) in departures.into_iter().rev() {
        let runs = state.vms.get(&id).filter(|vm| matches!(vm.status, VmStatus::Active | VmStatus::Paused));
        let Some(claim) = runs.and_then(|vm| vm.claim.as_ref()) else { continue };
        let trail = trails.entry(id).or_insert_with(|| vec![claim.node]);
        // Connections through a node that is down are better reset than left without a response.
        if state.nodes.get(&from).is_some_and(|node| node.up) && !trail.contains(&from) {
            trail.push(from);
        }
    }
    trails
}

/// The node that the operation has taken a running guest from.
fn source(operation: &Operation) -> Option<NodeId> {
    let has_moved = match &operation.end {
        None => operation.is_committing,
        Some(end) => end.result == OperationResult::Succeeded,
    };
    operation.migration().filter(|migration| migration.is_live && has_moved).map(|migration| migration.from)
}
