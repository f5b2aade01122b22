//! The free capacity of each node, computed from its claims when a snapshot is restored.

use crate::records::free_capacity::FreeCapacity;
use crate::state::replicated::State;
use crate::values::id::NodeId;

impl State {
    /// Counts the free capacity of every node from the claims there.
    pub(crate) fn count_free_capacity(&mut self) {
        let ids: Vec<NodeId> = self.nodes.keys().copied().collect();
        for id in ids {
            let free = self.free_capacity_of(id);
            if let Some(mut node) = self.nodes.get_mut(&id) {
                node.free = free;
            }
        }
    }

    /// The free capacity of one node, counted from the claims there.
    pub(crate) fn free_capacity_of(&self, id: NodeId) -> FreeCapacity {
        let mut free = FreeCapacity::default();
        let Some(node) = self.nodes.get(&id) else { return free };
        for claim in self.claims_and_reservations_on(id) {
            free.vms += 1;
            free.devices.take(&claim.parts, node.offer());
        }
        free.devices.recount(node.offer());
        free
    }
}
