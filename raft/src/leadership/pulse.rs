//! Turns openraft's tick off while it cannot start an election, and sends the leader's heartbeats in its place.
//!
//! The tick wakes Raft five times per heartbeat, only to compare these two deadlines. It also ignores quorum rounds, although each
//! of them is a heartbeat too.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::time::{sleep, timeout};

use crate::core::Core;

/// Lets a quorum round that is due together with a heartbeat replace it. The tick would delay the heartbeat for longer.
const SLACK: Duration = Duration::from_millis(10);

/// Runs for as long as the member does.
pub(crate) async fn run(core: Arc<Core>, heartbeat: Duration, election_min: Duration) {
    let mut role = core.raft.server_metrics();
    loop {
        let (leads, is_sole_voter, has_peers) = {
            let role = role.borrow_watched();
            let members = role.membership_config.membership();
            let has_peers = members.nodes().any(|(id, _)| *id != role.id);
            (role.state.is_leader(), members.voter_ids().eq([role.id]), has_peers)
        };
        core.raft.runtime_config().tick(!leads);
        let work = async {
            match leads {
                true if has_peers => lead(&core, heartbeat, is_sole_voter).await,
                // A sole voter elects itself at the next tick, even if it hears a leader.
                false if !is_sole_voter => follow(&core, election_min).await,
                _ => pending().await,
            }
        };
        tokio::select! {
            changed = role.changed() => if changed.is_err() { return core.await_the_end().await },
            () = work => {}
        }
    }
}

async fn lead(core: &Core, heartbeat: Duration, is_sole_voter: bool) {
    loop {
        // An error means that Raft has ended, which the Raft monitor reports.
        let _ = core.raft.trigger().heartbeat().await;
        if is_sole_voter {
            // Its quorum rounds send no message to the learners.
            sleep(heartbeat).await;
        } else {
            until_silent_for(core, heartbeat + SLACK).await;
        }
    }
}

/// Raft starts no election within `election_min` of an append.
async fn follow(core: &Core, election_min: Duration) {
    loop {
        core.pulse.notified().await;
        core.raft.runtime_config().tick(false);
        until_silent_for(core, election_min).await;
        core.raft.runtime_config().tick(true);
    }
}

async fn until_silent_for(core: &Core, time: Duration) {
    while timeout(time, core.pulse.notified()).await.is_ok() {}
}
