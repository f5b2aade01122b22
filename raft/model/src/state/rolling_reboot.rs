//! Lookups of the rolling reboot and its nodes.

use crate::records::host_update::UpdateStage;
use crate::records::node::Node;
use crate::records::rolling_reboot::{RebootStep, RollingReboot};
use crate::state::replicated::State;
use crate::values::id::Timestamp;

/// An installation cannot be interrupted, so its guests stay away for this long after its time limit.
const INSTALLATION_MS: u64 = 3_600_000;

impl State {
    /// The rolling reboot that is in progress.
    pub fn running_reboot(&self) -> Option<&RollingReboot> {
        self.reboot.as_deref().filter(|run| run.is_running())
    }

    /// The node whose host may go down at any moment, even if the run has ended. The expectation ends at the step's time limit.
    pub fn node_about_to_reboot(&self, now: Timestamp) -> Option<&Node> {
        let run = self.reboot.as_deref()?;
        let turn = run.turn.as_ref()?;
        let node = self.nodes.get(&turn.node)?;
        let installs = node.up && run.stage(node.id) == Some(UpdateStage::Prepared);
        let limit_ms = u64::from(run.options.timeout_s) * 1_000 + if installs { INSTALLATION_MS } else { 0 };
        (now.since_ms(turn.since) < limit_ms).then_some(node).filter(|node| match run.stage(node.id) {
            None => turn.awaits_boot(node),
            Some(UpdateStage::Prepared | UpdateStage::Installed | UpdateStage::Rejected) => {
                turn.step == RebootStep::Rebooting
            }
            Some(UpdateStage::Booted { is_on_trial: true } | UpdateStage::Approved) => !run.is_running(),
            Some(UpdateStage::Booted { .. } | UpdateStage::Passed | UpdateStage::Failed) => false,
        })
    }

    /// Whether the node's maintenance has begun because of a bad kernel, on which a failover VM is still meant to run.
    pub fn has_guests_on_rejected_kernel(&self, node: &Node) -> bool {
        node.is_in_reboot_maintenance()
            && self.reboot.as_deref().is_some_and(|run| run.stage(node.id) == Some(UpdateStage::Rejected))
            && self.vms_on(node.id).any(|vm| vm.is_on() && vm.yields_to_fence())
    }

    /// The nodes whose turn has not begun, in the order of their turns. The present leader is last.
    pub fn reboot_order(&self, run: &RollingReboot) -> Vec<&Node> {
        let mut nodes: Vec<&Node> = run.pending.iter().filter_map(|id| self.nodes.get(id)).collect();
        nodes.sort_by_key(|node| self.leadership.is_some_and(|leadership| leadership.node == node.id));
        nodes
    }
}
