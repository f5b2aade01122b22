//! Hands leadership over if this node is about to leave, or is a witness. A witness often has a metered link, and a leader sends
//! everything to every other node.

use std::time::{Duration, Instant};

use holm_model::node::Node;
use holm_model::{State, fitness};
use holm_node_base::health::NIC_DOWN;
use holm_raft::Handle;

/// A witness first leads for this long, so that it has noticed the nodes that are down.
const SETTLING: Duration = Duration::from_secs(15);
/// The least time between two attempts of a witness. Its successor may give up the leadership again.
const PAUSE: Duration = Duration::from_secs(60);

#[derive(Default)]
pub struct Succession {
    attempted_at: Option<Instant>,
}

impl Succession {
    pub async fn hand_over(&mut self, raft: &Handle, led_for: Duration) {
        let state = &raft.state().state;
        let Some(own) = state.nodes.get(&raft.node_id()) else { return };
        let is_due = || led_for >= SETTLING && self.attempted_at.is_none_or(|at| at.elapsed() >= PAUSE);
        if !(is_leaving(own) || own.witness && is_due() && is_calm(state)) {
            return;
        }
        let mut others = Vec::from_iter(state.nodes.values().filter(|it| it.up && !is_leaving(it)));
        others.retain(|it| is_leaving(own) || is_preferred(it));
        others.sort_by_key(|it| !is_preferred(it));
        for node in others {
            self.attempted_at = Some(Instant::now());
            match raft.transfer_leadership(Some(node.id)).await {
                Ok(to) => {
                    let reason =
                        if is_leaving(own) { "being drained or is in maintenance" } else { "a witness" };
                    return tracing::info!(node = %to, "another node has taken over as leader, because this node is {reason}");
                }
                Err(error) => {
                    tracing::debug!(node = %node.id, %error, "the other node did not take over as leader")
                }
            }
        }
    }
}

fn is_leaving(node: &Node) -> bool {
    node.drain.is_some() || node.maintenance.is_some()
}

fn is_preferred(node: &Node) -> bool {
    !node.witness
        && fitness::storage_fault(node).is_none()
        && node.conditions().all(|(name, _)| name != NIC_DOWN)
}

/// A new leader begins the waits of a fence and of a freeze again, and planned work may be about to stop the successor.
fn is_calm(state: &State) -> bool {
    let awaits_fence = |node: &Node| {
        !node.up && node.fence.is_none() && state.vms_on(node.id).any(|vm| vm.yields_to_fence())
    };
    !state.nodes.values().any(awaits_fence)
        && state.freeze.is_none()
        && state.running_upgrade().is_none()
        && state.running_reboot().is_none()
        && state.holding_shutdown().is_none()
}
