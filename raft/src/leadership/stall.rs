//! Detects a disk that hangs under the leader. Heartbeats need no disk, and the other members commit entries, so they
//! would not notice that the leader can make nothing durable. So the leader watches its own store: while the store is
//! stuck it serves no read, no grant and no decision, and it hands leadership to a voter whose disk works. It goes on
//! leading if the others are no majority without it: then nothing would be won.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::core::Core;
use crate::leadership::transfer::{SILENT_MS, successor};
use crate::published::RaftStatus;

/// One operation of the store that takes this long counts as stuck. Flash memory may take a second or two to tidy up.
pub(crate) const STALLED: Duration = Duration::from_secs(3);
const LOOK: Duration = Duration::from_millis(100);
/// Pause before the leader offers leadership to another voter again.
const AGAIN: Duration = Duration::from_secs(2);

/// Watches the store while the member runs.
pub(crate) async fn run(core: Arc<Core>) {
    let mut offered: Option<Instant> = None;
    loop {
        // No operation can count as stuck before this time.
        let left = STALLED.saturating_sub(core.store.busy_for());
        sleep(if core.is_yielding() { LOOK } else { left.max(LOOK) }).await;
        if core.store.busy_for() < STALLED {
            if core.yielding.swap(false, Ordering::Relaxed) {
                tracing::info!("the disk that holds the log is responding again");
            }
            offered = None;
            continue;
        }
        let status = core.status.borrow().clone();
        let leads = core.metrics().state.is_leader();
        if !leads || !others_suffice(&status, core.node().0) {
            continue;
        }
        if !core.yielding.swap(true, Ordering::Relaxed) {
            tracing::error!(
                stalled_ms = u64::try_from(core.store.busy_for().as_millis()).unwrap_or(u64::MAX),
                "the disk that holds the log is not responding, so this node is giving up leadership. \
                 Repair the disk, or power off the host"
            );
        }
        if offered.is_none_or(|at| at.elapsed() >= AGAIN) {
            offered = Some(Instant::now());
            offer(&core, &status).await;
        }
    }
}

async fn offer(core: &Core, status: &RaftStatus) {
    let Some(to) = successor(status, core.node()) else { return };
    // Bounded, since Raft itself may be waiting for the disk. Once asked, Raft sends no heartbeats, so that another
    // node is elected even if this voter does not take over.
    let asked = tokio::time::timeout(AGAIN, core.raft.trigger().transfer_leader(to.0)).await;
    tracing::info!(%to, ?asked, "offered leadership to another node");
}

/// Whether the other voters that answer are a majority.
fn others_suffice(status: &RaftStatus, this: u64) -> bool {
    let heard = |node: &holm_model::NodeId| {
        node.0 != this && status.silent_ms.get(node).is_some_and(|silent_ms| *silent_ms <= SILENT_MS)
    };
    status.voters.iter().filter(|node| heard(node)).count() > status.voters.len() / 2
}

#[cfg(test)]
mod tests {
    use holm_model::NodeId;

    use super::*;

    #[test]
    fn a_leader_with_a_hanging_disk_yields_only_if_the_others_are_a_majority() {
        // Voters, voters that answer, and whether these suffice without node 1.
        for (voters, heard, expected) in [
            (1..=1, vec![], false),
            (1..=2, vec![2], false),
            (1..=3, vec![2], false),
            (1..=3, vec![2, 3], true),
            (1..=5, vec![2, 3], false),
            (1..=5, vec![2, 3, 5], true),
        ] {
            let status = RaftStatus {
                voters: voters.clone().map(NodeId).collect(),
                silent_ms: heard.iter().map(|node| (NodeId(*node), 100)).collect(),
                ..RaftStatus::default()
            };
            assert_eq!(others_suffice(&status, 1), expected, "{voters:?}, {heard:?} heard");
        }
    }
}
