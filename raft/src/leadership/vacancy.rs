//! Starts an election early when the leader's process has ended.
//!
//! Raft waits for the leader's lease and then for a random time, because a silent leader may only be slow. A refused connection
//! shows that no process listens on its port, so the second wait is skipped. A slow disk or link never causes a refusal. The election
//! begins with a pre-vote, which the other voters reject while they still hear the leader.

use std::io::ErrorKind;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use holm_model::NodeId;
use tokio::time::{sleep, timeout};

use crate::core::Core;
use crate::host::wire::Stream;
use crate::log_clock::boot_ms;

/// The voters take turns of this length, so that they do not split their votes.
const TURN: Duration = Duration::from_millis(40);
/// A pre-vote fails if the other voters have heard the leader a little later. After these attempts, Raft's own timer takes over.
const ATTEMPTS: u32 = 3;

/// Watches the leader while the member runs. `lease` is the time for which Raft trusts a silent leader.
pub(crate) async fn run(core: Arc<Core>, lease: Duration) {
    let mut handled_ms = 0;
    loop {
        let heard_ms = core.leader_heard_ms.load(Ordering::Relaxed);
        let silent = Duration::from_millis(boot_ms().saturating_sub(heard_ms));
        if heard_ms == handled_ms {
            sleep(lease).await;
        } else if silent < lease {
            sleep(lease - silent).await;
        } else {
            handled_ms = heard_ms;
            campaign(&core, heard_ms, lease).await;
        }
    }
}

async fn campaign(core: &Core, heard_ms: u64, patience: Duration) {
    let Some(leader) = core.leader().filter(|leader| *leader != core.node()) else { return };
    let others: Vec<NodeId> =
        core.status.borrow().voters.iter().copied().filter(|node| *node != leader).collect();
    let Some(turn) = (0..).zip(&others).find_map(|(turn, node)| (*node == core.node()).then_some(turn))
    else {
        return;
    };
    sleep(TURN * turn).await;
    for _ in 0..ATTEMPTS {
        let is_unchanged =
            || core.leader() == Some(leader) && core.leader_heard_ms.load(Ordering::Relaxed) == heard_ms;
        if !is_unchanged() || !has_ended(core, leader, patience).await {
            return;
        }
        // The status lags while a slow disk stores a vote. Another attempt would then interrupt the election that has begun.
        if !core.raft.with_raft_state(|raft| raft.vote_ref().is_committed()).await.unwrap_or(false)
            || !is_unchanged()
        {
            return;
        }
        // An error means that Raft has ended, which the Raft monitor reports.
        let _ = core.raft.trigger().elect(true).await;
        sleep(TURN * u32::try_from(others.len()).unwrap_or(1)).await;
    }
}

async fn has_ended(core: &Core, leader: NodeId, patience: Duration) -> bool {
    let Some(addr) = core.peers.addr(leader) else { return false };
    let connected = timeout(patience, Stream::connect(addr.as_str())).await;
    matches!(connected, Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused)
}
