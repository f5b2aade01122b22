//! Forwards proposals to the leader. Proposals that wait at the same time share one call, and none waits for company. The answer
//! says how far the log is committed, so this node applies them without waiting for the leader's next append.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use holm_model::version::Feature;
use holm_model::{NodeId, Reason};
use openraft::raft::AppendEntriesRequest;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

use crate::core::Core;
use crate::peers::outbox::{OutgoingProposal, Queue};
use crate::peers::rpc::{CallRefusal, Commit, ProposalResult, ProposalResults};
use crate::peers::{CallError, Lane};

/// The leader gives up this much before the node that forwarded the proposal, so that its reply still arrives.
const HEAD_START: Duration = Duration::from_millis(50);
/// A shared call ends this much before its proposers give up.
const CALL_HEAD_START: Duration = Duration::from_millis(10);
/// Most proposals in one call, and the largest that shares one: call and answer stay far below the longest frame.
const SHARING: usize = 64;
const SHARING_BYTES: usize = 4 << 10;
/// Least time that a proposal must have left to share a call, which may cost it a second of that time.
const SHARING_TIME: Duration = Duration::from_secs(2);

impl Core {
    /// Makes one attempt. An older leader would skip fields that it does not know, so the call names the version that it `needs`.
    pub(crate) async fn forward(
        &self,
        leader: NodeId,
        needs: u32,
        proposal: Bytes,
        deadline: Instant,
    ) -> ProposalResult {
        if self.may_share_call(needs, &proposal, deadline) {
            let (outcome, answered) = oneshot::channel();
            if self
                .outbox
                .send(OutgoingProposal { leader, needs, proposal: proposal.clone(), deadline, outcome })
                .is_err()
            {
                return ProposalResult::Unavailable("the node is stopping".to_owned());
            }
            match timeout_at(deadline, answered).await {
                Ok(Ok(Some(outcome))) => return outcome,
                Ok(Ok(None)) => {}
                Ok(Err(_)) | Err(_) => return failed(&CallError::Timeout(leader)),
            }
        }
        Box::pin(self.forward_alone(leader, needs, proposal, deadline)).await
    }

    fn may_share_call(&self, needs: u32, proposal: &[u8], deadline: Instant) -> bool {
        // A proposal that raises the cluster's version would keep the others waiting.
        self.state().state.version() >= needs.max(Feature::SharedCalls.version())
            && proposal.len() <= SHARING_BYTES
            && left(deadline) >= SHARING_TIME
            && self.older_leader.lock().is_none_or(|vote| Some(vote) != self.store.vote())
    }

    async fn forward_alone(
        &self,
        leader: NodeId,
        needs: u32,
        proposal: Bytes,
        deadline: Instant,
    ) -> ProposalResult {
        let answer =
            self.peers.call(leader, Lane::Calls, left(deadline), |client, context, caller| async move {
                client.propose(context, caller.needing(needs), proposal, leader_timeout_ms(deadline)).await
            });
        match self.while_leader(leader, answer).await {
            Some(Ok(proposed)) => proposed,
            Some(Err(CallError::Refused(_, CallRefusal::Protocol(_)))) => {
                let published = self.state();
                let name = published.state.nodes.get(&leader).map_or("the leader", |node| &node.name);
                let message = format!("{name} runs an older release. Upgrade it, then try again");
                ProposalResult::Refused(Reason::WrongState { message: message.into() })
            }
            Some(Err(error)) => failed(&error),
            None => replaced(leader),
        }
    }
}

/// Sends the proposals of the outbox.
pub(crate) async fn run(core: Arc<Core>, mut queue: Queue) {
    let mut waiting = Vec::new();
    while queue.recv_many(&mut waiting, SHARING).await > 0 {
        let now = Instant::now();
        let mut calls = BTreeMap::<_, Vec<OutgoingProposal>>::new();
        for outgoing in waiting.drain(..).filter(|outgoing| !outgoing.outcome.is_closed()) {
            // A call is answered as a whole, so its proposals have about the same time left.
            let left_s = outgoing.deadline.saturating_duration_since(now).as_secs();
            calls.entry((outgoing.leader, left_s)).or_default().push(outgoing);
        }
        for ((leader, _), all) in calls {
            tokio::spawn(Box::pin(forward_together(Arc::clone(&core), leader, all)));
        }
    }
}

/// Makes one call, which ends before the first deadline: each proposer then still learns whether its attempt certainly failed.
async fn forward_together(core: Arc<Core>, leader: NodeId, all: Vec<OutgoingProposal>) {
    let Some(deadline) = all.iter().map(|outgoing| outgoing.deadline).min() else { return };
    let needs = all.iter().map(|outgoing| outgoing.needs).max().unwrap_or_default();
    let (proposals, proposers): (Vec<_>, Vec<_>) =
        all.into_iter().map(|outgoing| (outgoing.proposal, outgoing.outcome)).unzip();
    let vote = core.store.vote();
    let limit = left(deadline).saturating_sub(CALL_HEAD_START);
    let answer = core.peers.call(leader, Lane::Calls, limit, |client, context, caller| async move {
        client.propose_many(context, caller.needing(needs), proposals, leader_timeout_ms(deadline)).await
    });
    let (outcomes, commit) = match core.while_leader(leader, answer).await {
        Some(Ok(ProposalResults { outcomes, commit })) => (outcomes.into_iter().map(Some).collect(), commit),
        Some(Err(CallError::UnknownCall(_))) => {
            *core.older_leader.lock() = vote;
            (vec![None; proposers.len()], None)
        }
        Some(Err(CallError::Refused(..))) => (vec![None; proposers.len()], None),
        Some(Err(error)) => (vec![Some(failed(&error)); proposers.len()], None),
        None => (vec![Some(replaced(leader)); proposers.len()], None),
    };
    for (proposer, outcome) in proposers.into_iter().zip(outcomes) {
        // The proposer may have given up.
        let _ = proposer.send(outcome);
    }
    if let Some(commit) = commit {
        learn(&core, commit).await;
    }
}

/// Hands Raft the append without entries that the leader could have sent in place of `commit`.
async fn learn(core: &Core, Commit { vote, log_id }: Commit) {
    // Another leader, and entries that are missing here, are left to the leader's own appends.
    let follows = core.store.vote() == Some(vote) && core.store.last() >= Some(log_id);
    if follows && core.state().log_index < log_id.index {
        let committed = Some(log_id);
        let notice = AppendEntriesRequest {
            vote,
            prev_log_id: committed,
            entries: Vec::new(),
            leader_commit: committed,
        };
        // If Raft refuses it, the leader's next append says the same.
        let _ = core.raft.append_entries(notice).await;
    }
}

fn left(deadline: Instant) -> Duration {
    deadline.saturating_duration_since(Instant::now())
}

fn leader_timeout_ms(deadline: Instant) -> u64 {
    u64::try_from(left(deadline).saturating_sub(HEAD_START).as_millis()).unwrap_or(u64::MAX)
}

fn failed(error: &CallError) -> ProposalResult {
    if error.is_certain() {
        ProposalResult::Unavailable(error.to_string())
    } else {
        ProposalResult::Unknown(error.to_string())
    }
}

fn replaced(leader: NodeId) -> ProposalResult {
    ProposalResult::Unknown(format!("node {leader} lost its leadership before it responded"))
}
