//! The end of a freeze's long leases.

use crate::records::cluster_policy::Freeze;
use crate::records::node::Node;
use crate::state::replicated::State;

impl State {
    /// The most by which a freeze has extended any lease. None if a freeze has no such limit, and so forbids every fence.
    pub fn lease_extension_ms(&self) -> Option<u64> {
        self.freeze.as_ref().map_or(Some(0), |freeze| freeze.extension_ms)
    }
}

impl Freeze {
    /// Whether no node can hold a lease any more that is longer for this freeze. A fenced node holds no lease.
    pub fn all_short(&self, state: &State) -> bool {
        let holds = |node: &Node| node.fence.is_none() && !self.short.contains(&node.id);
        self.over && !state.nodes.values().any(holds)
    }
}
