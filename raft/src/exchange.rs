//! How nodes tell each other the loads of their hosts.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::BoxFuture;
use holm_model::NodeId;
use holm_model::version::Feature;

use crate::handle::Handle;
use crate::leadership::loads::Load;
use crate::log_clock::boot_ms;
use crate::peers::Lane;

impl Handle {
    /// Reports the load of this host to the leader, and learns the loads of the others. If no reply comes in time, the
    /// known loads grow older; the next report comes soon.
    pub fn exchange_loads(&self, thousandths: u32, timeout: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let core = self.core();
            core.loads.report(core.node(), thousandths, boot_ms());
            let leader = core.leader().filter(|leader| *leader != core.node());
            let Some(leader) = leader.filter(|_| core.state().state.supports(Feature::PeerCalls)) else {
                return;
            };
            let answer =
                core.peers.call(leader, Lane::Calls, timeout, |client, context, caller| async move {
                    client.loads(context, caller, thousandths).await
                });
            match answer.await {
                Ok(heard) => core.loads.learn(heard, boot_ms()),
                Err(error) => {
                    tracing::debug!(%error, "cannot fetch the host loads from the leader")
                }
            }
        })
    }

    /// The latest load of each host that this node knows.
    pub fn loads(&self) -> BTreeMap<NodeId, Load> {
        let core = self.core();
        core.loads.of_members(&core.state().state, boot_ms())
    }
}
