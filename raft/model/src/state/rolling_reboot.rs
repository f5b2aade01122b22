//! Lookups of the rolling reboot and its nodes.

use crate::records::node::Node;
use crate::records::rolling_reboot::RollingReboot;
use crate::state::replicated::State;
use crate::values::id::Timestamp;

impl State {
    /// The rolling reboot that is in progress.
    pub fn running_reboot(&self) -> Option<&RollingReboot> {
        self.reboot.as_deref().filter(|run| run.is_running())
    }

    /// The node whose host may go down at any moment, even if the run has ended. The expectation ends at the step's time limit.
    pub fn node_about_to_reboot(&self, now: Timestamp) -> Option<&Node> {
        let run = self.reboot.as_deref()?;
        let limit_ms = u64::from(run.options.timeout_s) * 1_000;
        let turn = run.turn.as_ref().filter(|turn| now.since_ms(turn.since) < limit_ms)?;
        self.nodes.get(&turn.node).filter(|node| turn.awaits_boot(node))
    }

    /// The nodes whose turn has not begun, in the order of their turns. The present leader is last.
    pub fn reboot_order(&self, run: &RollingReboot) -> Vec<&Node> {
        let mut nodes: Vec<&Node> = run.pending.iter().filter_map(|id| self.nodes.get(id)).collect();
        nodes.sort_by_key(|node| self.leadership.is_some_and(|leadership| leadership.node == node.id));
        nodes
    }
}
