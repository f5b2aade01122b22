//! Members that are not at their recorded addresses, including this one.

use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use holm_model::NodeId;

use crate::generation::survey::ask;
use crate::handle::Handle;

const WAIT: Duration = Duration::from_secs(2);

fn is_recent(silent_ms: Option<u64>) -> bool {
    silent_ms.is_some_and(|ms| ms < 3_000)
}

impl Handle {
    /// Whether this node has recently heard a leader or, as the leader, a majority.
    pub fn hears_leader(&self) -> bool {
        let core = self.core();
        // Raft records no acknowledgement for a leader without peers.
        is_recent(core.silent_ms())
            || core.is_leader() && core.metrics().membership_config.membership().nodes().count() == 1
    }

    /// Contacts the other members at their known addresses and at the `found` ones. A member that proves its identity at a new
    /// address is called there once it is gone from its recorded one. Returns whether any of them hears a leader.
    pub fn meet(&self, mut found: Vec<(NodeId, String)>) -> BoxFuture<'_, bool> {
        let core = self.core();
        found.extend(core.peers.known().into_iter().filter_map(|node| Some((node, core.addr_of(node)?))));
        found.retain(|(node, _)| *node != core.node());
        found.sort();
        found.dedup();
        let meet = move |(node, addr): (NodeId, String)| async move {
            let Some(survey) = ask(&core.trust, &core.identity, node, &addr, WAIT).await else {
                return false;
            };
            core.peers.learn_from_member(node, &addr);
            is_recent(survey.heard_ms)
        };
        join_all(found.into_iter().map(meet)).map(|heard| heard.contains(&true)).boxed()
    }

    /// States whether this host has its peer address. Without it, the node could still call the others and so lead them, but
    /// they could not renew their leases. It therefore leads only as the sole voter.
    pub fn set_reachable(&self, is_reachable: bool) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let core = self.core();
            let may_lead =
                is_reachable || core.metrics().membership_config.membership().voter_ids().count() == 1;
            core.raft.runtime_config().elect(may_lead);
            if !may_lead && core.is_leader() {
                let outcome = tokio::time::timeout(WAIT, core.transfer_leadership(None)).await;
                tracing::debug!(?outcome, "attempted to transfer leadership without an address");
            }
        })
    }
}
