//! Marks a node up when it has reported and is heard, and down when the leader no longer hears it. `up` says
//! whether anything new may be placed there; it frees no claim (FENCING.md, rule 1).

use std::collections::BTreeSet;

use holm_model::command::{Command, SetNodeUp};
use holm_model::{NodeId, State};

use crate::controllers::controller::{Controller, Facts};

/// A node not heard for longer than this is down; five missed heartbeats.
pub const DOWN_AFTER_MS: u64 = 5_000;
/// A node must have been heard this recently to be up again; the gap to [`DOWN_AFTER_MS`] keeps a node
/// at the edge from flapping.
pub const UP_BELOW_MS: u64 = 2_000;

/// Marks nodes up and down.
#[derive(Clone, Copy, Debug)]
pub struct NodeHealth;

impl Controller for NodeHealth {
    fn name(&self) -> &'static str {
        "node-health"
    }

    fn decide(&self, state: &State, facts: &Facts) -> Vec<Command> {
        let Some(leadership) = state.leadership else { return Vec::new() };
        let mut commands = Vec::new();
        for node in state.nodes.values() {
            let Some(silent_ms) = facts.silent_ms.get(&node.id) else { continue };
            // Silence is counted from the beginning of the leadership, so a short silence does not prove that a node is alive.
            let is_heard = *silent_ms < UP_BELOW_MS && !facts.unheard.contains(&node.id);
            let up = if node.up { *silent_ms <= DOWN_AFTER_MS } else { is_heard };
            if up != node.up && (!up || node.report.is_some()) {
                commands.push(Command::SetNodeUp(SetNodeUp {
                    leadership: leadership.revision,
                    node: node.id,
                    up,
                }));
            }
        }
        commands
    }
}

/// Nodes that may be dead, though it is too early to call them down: a VM placed there would wait for them.
pub fn doubtful(facts: &Facts) -> BTreeSet<NodeId> {
    let silent = facts.silent_ms.iter().filter(|(_, ms)| **ms > UP_BELOW_MS).map(|(node, _)| *node);
    facts.unheard.iter().copied().chain(silent).collect()
}
