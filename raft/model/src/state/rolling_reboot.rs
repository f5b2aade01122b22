//! The order of the nodes in a rolling reboot.

use crate::records::node::Node;
use crate::records::rolling_reboot::RollingReboot;
use crate::state::replicated::State;

impl State {
    /// The rolling reboot that is in progress.
    pub fn running_reboot(&self) -> Option<&RollingReboot> {
        self.reboot.as_deref().filter(|run| run.is_running())
    }

    /// The nodes whose turn has not begun, in the order of their turns. The present leader is last.
    pub fn reboot_order(&self, run: &RollingReboot) -> Vec<&Node> {
        let mut nodes: Vec<&Node> = run.pending.iter().filter_map(|id| self.nodes.get(id)).collect();
        nodes.sort_by_key(|node| self.leadership.is_some_and(|leadership| leadership.node == node.id));
        nodes
    }
}
