//! The leader's side of leases (FENCING.md, rules 5 to 10): answers heartbeats with grants, each backed by a quorum
//! round that began after the heartbeat arrived, and prevents fences of nodes that may still hold a lease. The
//! decisions are in [`ledger`]; here are its clock, its lock and its quorum rounds.

pub mod heartbeat;
pub(crate) mod hosts;
pub mod ledger;
pub(crate) mod shared;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use holm_model::command::FenceNode;
use holm_model::{Command, NodeId, Revision, State};
use tokio::time::Instant;

use crate::cadence;
use crate::core::{Core, deadline_after};
use crate::handle::Handle;
use crate::log_clock::boot_ms;
use crate::peers::Lane;
use crate::peers::rpc::{CallRefusal, CallResult};
use crate::published::{Committed, ProposeError};
pub use heartbeat::{Grant, Heartbeat, HeartbeatReply};
use ledger::Refusal;

/// How often the ledger is updated.
const TICK: Duration = Duration::from_millis(500);
/// The updates fall between the lease requests in the [`cadence`], so that their quorum rounds replace Raft's heartbeats.
pub const TICK_SHIFT: Duration = Duration::from_millis(250);
/// Longest time that the leader waits for its quorum round and its own replica.
const ROUND: Duration = Duration::from_millis(1_500);

/// Why a heartbeat got no reply: there is no leader, or it, or a quorum, could not be reached.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no lease: {0}")]
pub struct HeartbeatError(pub String);

/// Facts about leases for the leader's controllers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LeaseFacts {
    /// Nodes whose leases have all ended.
    pub fenceable: BTreeSet<NodeId>,
    /// Whether leases granted under an earlier, longer ttl have ended.
    pub longer_leases_ended: bool,
    /// The freeze whose long leases have ended.
    pub thawed: Option<Revision>,
}

/// Updates the ledger while this process leads.
pub(crate) async fn run(core: Arc<Core>) {
    let mut status = core.status.subscribe();
    while status.wait_for(|status| status.leading).await.is_ok() {
        tokio::time::sleep(cadence::shifted_pause(TICK, TICK_SHIFT)).await;
        if !core.is_leading() {
            continue;
        }
        let heard = tokio::time::timeout(ROUND, core.read_barrier.read_index()).await;
        let heard = matches!(heard, Ok(Ok(_)));
        let published = core.state();
        core.leases.hosts.lock().follow(&published.state, boot_ms());
        let mut ledger = core.leases.ledger.lock();
        let now = boot_ms();
        ledger.follow(&published.state, now);
        ledger.tick(now, heard);
    }
}

impl Core {
    /// Answers a heartbeat of `node`, as the leader.
    pub(crate) async fn grant(&self, node: NodeId, beat: Heartbeat) -> CallResult<HeartbeatReply> {
        if !self.is_leading() {
            return Err(CallRefusal::Failed("this node is not the leader".to_owned()));
        }
        if let Err(refusal) = self.note_heartbeat(node, beat) {
            return Ok(HeartbeatReply::Refused(refusal.to_string()));
        }
        // The round begins after the heartbeat arrived, so any later leader is elected after the heartbeat (rule 6).
        let read_index = match self.lease_round().await {
            Ok(read_index) => read_index,
            Err(why) => return Err(CallRefusal::Failed(why)),
        };
        if self.wait_applied(read_index, deadline_after(ROUND)).await.is_none() {
            return Err(CallRefusal::Failed("the leader has not applied the latest log entries".to_owned()));
        }
        crate::planted::before_grant(self.identity.cluster);
        let mut ledger = self.leases.ledger.lock();
        // Read under the lock: a fence is published before its outcome is known, so a node whose fence has ended shows
        // as fenced. A state read before the lock could miss a fence that began and ended meanwhile.
        let published = self.state();
        let state = &published.state;
        let now = boot_ms();
        if !self.leads_in(state) {
            return Err(CallRefusal::Failed("this node is no longer the leader".to_owned()));
        }
        ledger.follow(state, now);
        if let Err(refusal) = ledger.may_grant(state, node).and_then(|()| same_host(state, node, beat)) {
            return Ok(HeartbeatReply::Refused(refusal.to_string()));
        }
        let granted = ledger.grant(state, node, now);
        Ok(HeartbeatReply::Granted(Grant { ttl_ms: granted.ttl_ms, read_index }))
    }

    fn note_heartbeat(&self, node: NodeId, beat: Heartbeat) -> Result<(), Refusal> {
        let published = self.state();
        {
            let (now, mut hosts) = (boot_ms(), self.leases.hosts.lock());
            hosts.follow(&published.state, now);
            hosts.heard(node, beat.boot_id, now);
        }
        let mut ledger = self.leases.ledger.lock();
        let now = boot_ms();
        ledger.follow(&published.state, now);
        ledger.may_grant(&published.state, node)?;
        ledger.note_heartbeat(&published.state, node, beat.holds, now)
    }

    async fn lease_round(&self) -> Result<u64, String> {
        match tokio::time::timeout(ROUND, self.read_barrier.read_index()).await {
            Ok(result) => result.map_err(|error| error.to_string()),
            Err(_) => Err("a quorum did not respond in time".to_owned()),
        }
    }

    /// Whether this process leads, in the leadership that `state` contains.
    fn leads_in(&self, state: &State) -> bool {
        let current = self.state().state.leadership;
        self.is_leading() && state.leadership == current
    }
}

/// Checks that the heartbeat comes from the host in the node's record: two hosts with one identity would share a lease.
fn same_host(state: &State, node: NodeId, beat: Heartbeat) -> Result<(), Refusal> {
    let report = state.nodes.get(&node).and_then(|node| node.report.as_ref());
    match report {
        Some(report) if report.boot_id == beat.boot_id => Ok(()),
        _ => Err(Refusal::OtherHost),
    }
}

impl Handle {
    /// Asks the leader, whichever node it is, for this node's lease. The lease counts from before this call.
    ///
    /// # Errors
    /// [`HeartbeatError`]; the current lease runs on to its end.
    pub async fn heartbeat(
        &self,
        beat: Heartbeat,
        timeout: Duration,
    ) -> Result<HeartbeatReply, HeartbeatError> {
        self.report_progress();
        let deadline = deadline_after(timeout);
        let core = self.core();
        let leader = core.find_leader(deadline).await.map_err(HeartbeatError)?;
        if leader == core.node() {
            let answer = tokio::time::timeout_at(deadline, core.grant(leader, beat)).await;
            return match answer {
                Ok(answer) => answer.map_err(|refused| HeartbeatError(refused.to_string())),
                Err(_) => Err(HeartbeatError("a quorum did not respond in time".to_owned())),
            };
        }
        let left = deadline.saturating_duration_since(Instant::now());
        let answer = core.peers.call(leader, Lane::Calls, left, |client, context, caller| async move {
            client.heartbeat(context, caller, beat).await
        });
        match core.while_leader(leader, answer).await {
            Some(answer) => answer.map_err(|error| HeartbeatError(error.to_string())),
            None => Err(HeartbeatError("the leader is changing".to_owned())),
        }
    }

    /// Facts about leases for the controllers of this leader; empty while it does not lead.
    pub fn lease_facts(&self) -> LeaseFacts {
        let core = self.core();
        let published = core.state();
        let state = &published.state;
        if !core.is_leading() {
            return LeaseFacts::default();
        }
        let mut ledger = core.leases.ledger.lock();
        let now = boot_ms();
        ledger.follow(state, now);
        LeaseFacts {
            fenceable: ledger.fenceable(state, now),
            longer_leases_ended: ledger.longer_leases_ended(state, now),
            thawed: ledger.thawed(state, now),
        }
    }

    /// Proposes a fence: the node gets no grant until the outcome is known (rule 7).
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub async fn propose_fence(&self, command: FenceNode, actor: &str) -> Result<Committed, ProposeError> {
        let core = self.core();
        let (node, leadership) = (command.node, command.leadership);
        let published = core.state();
        let begun = {
            let mut ledger = core.leases.ledger.lock();
            let now = boot_ms();
            ledger.follow(&published.state, now);
            core.is_leading() && ledger.begin_fence(&published.state, node, now)
        };
        if !begun {
            return Err(ProposeError::Unavailable("the node is responding again".to_owned()));
        }
        let result = self.propose_here(Command::FenceNode(command), actor).await;
        if matches!(result, Err(ProposeError::Unknown(_))) {
            tokio::spawn(settle(Arc::clone(core), leadership, node));
        } else {
            core.leases.ledger.lock().end_fence(leadership, node);
        }
        result
    }
}

/// Waits until the outcome of a fence is known after all: once an entry that the log orders after it is applied, the
/// fence has been applied, or never will be. A new leadership begins a new ledger.
async fn settle(core: Arc<Core>, leadership: Revision, node: NodeId) {
    loop {
        let led = core.state().state.leadership.is_some_and(|now| now.revision == leadership);
        if !led || core.is_leaving() {
            return;
        }
        if let Ok(Ok(_)) = tokio::time::timeout(ROUND, core.raft.write_blank()).await {
            return core.leases.ledger.lock().end_fence(leadership, node);
        }
        tokio::time::sleep(TICK).await;
    }
}
