//! State that the tasks of a running member share, and questions that they all ask.

use std::path::PathBuf;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use holm_model::{Incarnation, NodeId, Revision};
use holm_trust::Trust;
use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use tokio::sync::{Notify, RwLock, watch};
use tokio::time::Instant;

use crate::applied::Waiters;
use crate::identity::Identity;
use crate::leadership::leases::shared::Leases;
use crate::leadership::loads::Loads;
use crate::leadership::progress::ProgressBoard;
use crate::leadership::read_barrier::ReadBarrier;
use crate::log_clock::LogClock;
use crate::membership::credentials::Credentials;
use crate::peers::Peers;
use crate::peers::audited::AuditSender;
use crate::peers::incoming::IncomingSnapshot;
use crate::peers::outbox::Outbox;
use crate::published::{Published, RaftStatus, Removed};
use crate::rivalry::Rivalry;
use crate::snapshot;
use crate::state_machine::Raft;
use crate::store::LogStore;
use crate::types::{Metrics, Vote, node_id};

/// One running member.
pub(crate) struct Core {
    pub(crate) data_dir: PathBuf,
    /// Address at which other members reach this node.
    pub(crate) advertise: String,
    pub(crate) identity: Identity,
    pub(crate) incarnation: Incarnation,
    pub(crate) raft: Raft,
    pub(crate) store: LogStore,
    pub(crate) peers: Arc<Peers>,
    pub(crate) outbox: Outbox,
    /// The vote of a leader whose binary takes only one proposal a call.
    pub(crate) older_leader: Mutex<Option<Vote>>,
    pub(crate) trust: Arc<Trust>,
    pub(crate) credentials: Arc<Credentials>,
    pub(crate) published: watch::Receiver<Arc<Published>>,
    pub(crate) waiting: Arc<Waiters>,
    pub(crate) status: watch::Sender<RaftStatus>,
    /// The latest meeting with another recovery, which can belong to an earlier generation.
    pub(crate) rivalry: watch::Sender<Option<Rivalry>>,
    pub(crate) log_clock: Arc<LogClock>,
    /// The leadership under which this process last compared the members' wall clocks, and when.
    pub(crate) clocks_compared: Mutex<Option<(Revision, Instant)>>,
    /// Held shared by a task that stamps an entry, until the entry is applied; held exclusively while the clock is set.
    /// Otherwise entries with timestamps of the old clock would follow the `SetClock`, and set the clock back.
    pub(crate) stamping: RwLock<()>,
    pub(crate) snapshot_file: snapshot::File,
    pub(crate) snapshot_problem: Arc<Mutex<Option<String>>>,
    pub(crate) read_barrier: ReadBarrier,
    pub(crate) leases: Leases,
    pub(crate) loads: Loads,
    pub(crate) progress: ProgressBoard,
    /// When a leader was last heard, in milliseconds since this host's boot; 0 before that.
    pub(crate) leader_heard_ms: AtomicU64,
    /// Signals that a leader begins a quorum round, or that a follower has heard its leader.
    pub(crate) pulse: Notify,
    pub(crate) incoming: Mutex<Option<IncomingSnapshot>>,
    pub(crate) audited: AuditSender,
    pub(crate) stopping: Arc<AtomicBool>,
    /// Set while the disk hangs: Raft still takes this process for the leader, but it acts as none
    /// ([`crate::leadership::stall`]).
    pub(crate) yielding: AtomicBool,
}

impl Core {
    pub(crate) fn node(&self) -> NodeId {
        self.identity.node
    }

    pub(crate) fn metrics(&self) -> Metrics {
        self.raft.metrics().borrow_watched().clone()
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Relaxed)
    }

    /// Whether this node is stopping or was removed, so that trying again is pointless.
    pub(crate) fn is_leaving(&self) -> bool {
        self.is_stopping() || self.peers.told_removed()
    }

    /// The remaining members, if this node was removed from the cluster.
    pub(crate) fn removed(&self) -> Option<Removed> {
        let published = self.state();
        let others = published.state.nodes.values().filter(|node| node.id != self.node());
        let members = others.map(|node| format!("{} ({})", node.name, node.api_addr)).collect();
        self.peers.told_removed().then_some(Removed(members))
    }

    /// Waits for ever, in a task whose source has ended because Raft ended: [`crate::status::watch`] finds out why and
    /// ends the process.
    pub(crate) async fn await_the_end(&self) {
        std::future::pending().await
    }

    /// The state as applied now.
    pub(crate) fn state(&self) -> Arc<Published> {
        Arc::clone(&self.published.borrow())
    }

    /// The leader that this node knows of, which may be itself.
    pub(crate) fn leader(&self) -> Option<NodeId> {
        let leader = self.raft.metrics().borrow_watched().current_leader.map(node_id);
        leader.filter(|leader| *leader != self.node() || !self.is_yielding())
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.raft.metrics().borrow_watched().state.is_leader() && !self.is_yielding()
    }

    pub(crate) fn is_yielding(&self) -> bool {
        self.yielding.load(Ordering::Relaxed)
    }

    /// Whether this process leads, and has applied its own `BeginLeadership` of this term (FENCING.md, rule 4).
    pub(crate) fn is_leading(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.state.is_leader() && self.has_begun(metrics.current_term) && !self.is_yielding()
    }

    pub(crate) fn has_begun(&self, term: u64) -> bool {
        self.published.borrow().state.leadership.as_ref().is_some_and(|leadership| {
            leadership.node == self.node()
                && leadership.incarnation == self.incarnation
                && leadership.term == term
        })
    }

    /// Runs `work`, a request to `leader`, but gives up soon after another node leads: the old leader may be cut off,
    /// and its connection would notice that only later.
    pub(crate) async fn while_leader<T>(&self, leader: NodeId, work: impl Future<Output = T>) -> Option<T> {
        const GRACE: Duration = Duration::from_millis(200);
        let mut status = self.status.subscribe();
        let another = |now: Option<NodeId>| now.is_some_and(|now| now != leader);
        let mut work = pin!(work);
        loop {
            tokio::select! {
                done = &mut work => return Some(done),
                _ = status.wait_for(|status| another(status.leader)) => {}
            }
            match tokio::time::timeout(GRACE, &mut work).await {
                Ok(done) => return Some(done),
                Err(_) if another(self.leader()) => return None,
                // The published status was a moment behind.
                Err(_) => {}
            }
        }
    }

    /// Waits until this process leads with its `BeginLeadership` applied. False when it is not the leader, or
    /// the time is up.
    pub(crate) async fn wait_leading(&self, deadline: Instant) -> bool {
        let mut published = self.published.clone();
        loop {
            published.mark_unchanged();
            if self.is_leading() {
                return true;
            }
            if !self.is_leader() || Instant::now() >= deadline {
                return false;
            }
            // The timeout also covers leadership that is lost meanwhile.
            let pause = Duration::from_millis(20);
            if let Ok(Err(_)) = tokio::time::timeout(pause, published.changed()).await {
                return false;
            }
        }
    }

    /// Waits until the entry at `index` is applied here.
    pub(crate) async fn wait_applied(&self, index: u64, deadline: Instant) -> Option<Arc<Published>> {
        let published = self.state();
        if published.log_index >= index {
            return Some(published);
        }
        let mut place = self.waiting.enter(index);
        let mut published = self.state();
        if published.log_index < index {
            let called = tokio::time::timeout_at(deadline, place.called()).await;
            published = self.state();
            if called != Ok(true) {
                return None;
            }
        }
        Some(published)
    }
}

/// The deadline of a wait of `timeout`. Callers may pass any number; no wait is longer than a day.
pub(crate) fn deadline_after(timeout: Duration) -> Instant {
    const LONGEST: Duration = Duration::from_secs(86_400);
    Instant::now() + timeout.min(LONGEST)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn every_duration_is_accepted_as_a_timeout() {
        assert!(deadline_after(Duration::MAX) > Instant::now() + Duration::from_secs(3_600));
        assert!(deadline_after(Duration::from_millis(u64::MAX)) > Instant::now());
        assert!(deadline_after(Duration::ZERO) <= Instant::now());
    }
}
