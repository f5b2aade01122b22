//! From a proposal to its reply. The leader stamps, commits and applies; any other node forwards to it and waits until
//! it has applied the entry, too. An attempt with an uncertain outcome is repeated only if it has an idempotency key,
//! for which apply acts once; otherwise it is reported as *unknown*, never as failed.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use holm_model::{Entry, NodeId, Proposal};
use openraft::alias::CommittedLeaderIdOf;
use openraft::errors::{ClientWriteError, ForwardReason, RaftError};
use tokio::time::{Instant, timeout_at};

use crate::core::{Core, deadline_after};
use crate::peers::rpc::{PROPOSAL_BYTES, ProposalResult};
use crate::peers::{CallError, Lane};
use crate::planted;
use crate::published::{Committed, ProposeError};
use crate::types::{Data, TypeConfig};

/// Pause before an attempt is repeated.
const PAUSE: Duration = Duration::from_millis(20);
/// No attempt is repeated later than this before the deadline: it could be cut off before it is refused, and an attempt
/// that certainly did nothing would be reported as unknown.
const LAST_TRY: Duration = Duration::from_millis(300);

impl Core {
    /// Proposes from any node.
    pub(crate) async fn propose(
        self: &Arc<Self>,
        proposal: Proposal,
        timeout: Duration,
    ) -> Result<Committed, ProposeError> {
        let deadline = deadline_after(timeout);
        let bytes = Bytes::from(proposal.encode());
        if bytes.len() > PROPOSAL_BYTES {
            let length = bytes.len();
            return Err(ProposeError::Unavailable(format!("a proposal of {length} bytes is too large")));
        }
        let mut unknown = None;
        loop {
            let (certain, why) = match self.try_once(&proposal, &bytes, deadline).await {
                ProposalResult::Committed { log_index, reply } => {
                    // The reply is valid even if this replica lags.
                    self.wait_applied(log_index, deadline).await;
                    return Ok(Committed { log_index, reply });
                }
                ProposalResult::NotLeader(_) => (true, "the leader is changing".to_owned()),
                ProposalResult::Unavailable(why) => (true, why),
                ProposalResult::Unknown(why) => (false, why),
                // The node that refuses this attempt does not know the outcome of an earlier one.
                ProposalResult::Refused(_) if unknown.is_some() => {
                    (true, "the cluster refused a repeated attempt".to_owned())
                }
                ProposalResult::Refused(reason) => return Ok(self.refused(reason)),
            };
            if !certain {
                if proposal.key.is_none() {
                    return Err(ProposeError::Unknown(why));
                }
                unknown = Some(why.clone());
            }
            if Instant::now() + PAUSE + LAST_TRY >= deadline || self.is_leaving() {
                return Err(match unknown {
                    Some(why) => ProposeError::Unknown(why),
                    None => self.removed().map_or(ProposeError::Unavailable(why), ProposeError::Removed),
                });
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    async fn try_once(
        self: &Arc<Self>,
        proposal: &Proposal,
        bytes: &Bytes,
        deadline: Instant,
    ) -> ProposalResult {
        if self.is_leader() {
            return self.propose_as_leader(proposal, deadline).await;
        }
        match self.find_leader(deadline).await {
            Ok(leader) if leader == self.node() => ProposalResult::NotLeader(None),
            Ok(leader) => {
                let needs = proposal.command.needs_version();
                self.forward(leader, needs, bytes.clone(), deadline).await
            }
            Err(why) => ProposalResult::Unavailable(why),
        }
    }

    /// Proposes on this node, as the leader, and waits until the entry is applied here; never forwards.
    pub(crate) async fn propose_as_leader(
        self: &Arc<Self>,
        proposal: &Proposal,
        deadline: Instant,
    ) -> ProposalResult {
        loop {
            if !self.wait_leading(deadline).await {
                return ProposalResult::NotLeader(self.leader().filter(|leader| *leader != self.node()));
            }
            if let Err(outcome) =
                self.make_ready(proposal.command.needs_version(), &proposal.actor, deadline).await
            {
                return outcome;
            }
            match self.commit(proposal.clone(), deadline).await {
                // The leader's lease is renewed by the next heartbeat.
                ProposalResult::Unavailable(_) if Instant::now() + PAUSE + LAST_TRY < deadline => {
                    tokio::time::sleep(PAUSE).await;
                }
                outcome => return outcome,
            }
        }
    }

    /// Makes one attempt, whether `BeginLeadership` is applied or not.
    pub(crate) async fn commit(&self, proposal: Proposal, deadline: Instant) -> ProposalResult {
        self.set_clock_for(&proposal.command).await;
        match timeout_at(deadline, self.stamping.read()).await {
            Ok(_stamping) => self.stamp_and_commit(proposal, deadline).await,
            Err(_) => {
                ProposalResult::Unavailable("the cluster's clock or version is being updated".to_owned())
            }
        }
    }

    /// Makes one attempt for a caller that already holds [`Core::stamping`].
    pub(crate) async fn stamp_and_commit(&self, proposal: Proposal, deadline: Instant) -> ProposalResult {
        self.stamp_and_write(proposal, None, deadline).await
    }

    /// Stamps and writes a proposal; with a `leadership`, only under that one.
    pub(crate) async fn stamp_and_write(
        &self,
        proposal: Proposal,
        leadership: Option<CommittedLeaderIdOf<TypeConfig>>,
        deadline: Instant,
    ) -> ProposalResult {
        let name = proposal.command.name();
        self.peers.urgency.note(&proposal.command, deadline);
        let mut entry = Entry::accepted(&self.state().state, self.log_clock.now(), proposal);
        planted::before_encoding(&mut entry);
        let data = Data::encode(&entry);
        // `propose` has checked the size of proposals without a leadership, and says how large they are.
        if leadership.is_some() && data.len() > PROPOSAL_BYTES {
            return ProposalResult::Unavailable(format!("{name} is too large"));
        }
        let written = match timeout_at(deadline, self.write(data, leadership)).await {
            Ok(written) => written,
            Err(_) => return ProposalResult::Unknown(format!("{name} was not committed in time")),
        };
        match written {
            Ok(response) => match response.data {
                Some(reply) => ProposalResult::Committed { log_index: response.log_id.index, reply },
                None => ProposalResult::Unknown(format!("{name} was applied but returned no result")),
            },
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(forward))) => match forward.reason {
                ForwardReason::LeaseExpired => ProposalResult::Unavailable(
                    "the last leader has lost contact with a majority of the nodes".to_owned(),
                ),
                _ => ProposalResult::NotLeader(forward.leader_id.map(NodeId)),
            },
            Err(error) => ProposalResult::Unknown(error.to_string()),
        }
    }

    /// The leader that this node hears, or else the leader that another member hears: a node whose address changed
    /// hears no leader until it has reported its new address.
    pub(crate) async fn find_leader(&self, deadline: Instant) -> Result<NodeId, String> {
        if let Some(leader) = self.leader() {
            return Ok(leader);
        }
        // Boxed, since it is rare and large, and the future of every proposal and read would contain it.
        Box::pin(self.ask_for_leader(deadline)).await
    }

    async fn ask_for_leader(&self, deadline: Instant) -> Result<NodeId, String> {
        let mut why = "this node cannot find a leader".to_owned();
        for node in self.peers.known() {
            let left = deadline.saturating_duration_since(Instant::now()).min(Duration::from_secs(1));
            let answer = self.peers.call(node, Lane::Calls, left, |client, context, caller| async move {
                client.standing(context, caller).await
            });
            match answer.await {
                Ok(standing) => {
                    if let (Some(leader), Some(addr)) = (standing.leader, standing.leader_addr) {
                        self.peers.learn_from_member(leader, &addr);
                        return Ok(leader);
                    }
                }
                Err(CallError::Refused(_, refused)) => why = refused.to_string(),
                Err(_) => {}
            }
        }
        Err(why)
    }
}
