//! Makes the decisions to come on a hypothetical state, until none is left to make.

use std::collections::{BTreeMap, BTreeSet};

use holm_model::{NodeId, State, VmId};

use crate::decide::hypothetical_state::place;
use crate::decide::{copies, queue};
use crate::rules::policy::Policy;

/// Gives hosts to the waiting VMs that find one, as decisions to come would, and returns which. VMs that are held back
/// keep waiting, out of the queue. New replicated VMs also get the nodes of their second copies.
pub fn settle(state: &mut State, policy: &Policy) -> BTreeMap<VmId, NodeId> {
    *state = queue::without_held_back(state);
    let mut placed = BTreeMap::new();
    loop {
        let before = state.clone();
        let placements = queue::run(&before, policy, &BTreeSet::new()).placements;
        if placements.is_empty() {
            return placed;
        }
        for placement in &placements {
            place(state, placement.vm, placement.node);
            placed.insert(placement.vm, placement.node);
        }
        copies::place_missing(state, placements.iter().map(|placement| &placement.vm));
    }
}
