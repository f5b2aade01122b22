//! A write by the leader that depends on its own read, without a quorum round in between. The leader reads its own
//! state, which contains everything acknowledged before, provided that it still leads. The write itself checks that:
//! Raft appends it only under the leadership of the read, and commits it only if no later leadership has committed
//! anything.

use std::sync::Arc;
use std::time::Duration;

use holm_model::Proposal;
use openraft::alias::CommittedLeaderIdOf;
use openraft::errors::{ClientWriteError, Fatal, RaftError};
use openraft::impls::ProgressResponder;
use openraft::raft::ClientWriteResponse;
use openraft::raft::linearizable_read::LinearizerOption;
use tokio::time::{Instant, timeout_at};

use crate::core::Core;
use crate::peers::rpc::ProposalResult;
use crate::published::Published;
use crate::types::{Data, TypeConfig};

/// Longest wait of the read until this node has applied the entries that it has committed.
const APPLY: Duration = Duration::from_secs(1);

/// The state as the leader read it. It must not be returned to a client: it counts only for a proposal that commits
/// under the same leadership ([`Handle::propose_under`](crate::Handle::propose_under)).
pub struct LeaderRead {
    pub published: Arc<Published>,
    pub(crate) leadership: CommittedLeaderIdOf<TypeConfig>,
}

impl Core {
    /// `None` if this process does not lead, or has not heard a quorum lately.
    pub(crate) async fn read_as_leader(&self) -> Option<LeaderRead> {
        if !self.is_leading() {
            return None;
        }
        // The leadership is read first, so that a later leadership refuses proposals made under this one.
        let leadership = self.raft.as_leader().ok()?.to_committed_leader_id();
        let option = LinearizerOption::new(None, false).with_wait_timeout(Duration::ZERO);
        let index = self.raft.get_read_linearizer(option).await.ok()?.read_log_id().index();
        let published = self.wait_applied(index, Instant::now() + APPLY).await?;
        Some(LeaderRead { published, leadership })
    }

    /// Proposes here, once, and only under the leadership of `read`.
    pub(crate) async fn propose_under(
        self: &Arc<Self>,
        read: &LeaderRead,
        proposal: Proposal,
        deadline: Instant,
    ) -> ProposalResult {
        let needs = proposal.command.needs_version();
        if let Err(outcome) = self.make_ready(needs, &proposal.actor, deadline).await {
            return outcome;
        }
        self.set_clock_for(&proposal.command).await;
        match timeout_at(deadline, self.stamping.read()).await {
            Ok(_stamping) => self.stamp_and_write(proposal, Some(read.leadership), deadline).await,
            Err(_) => {
                ProposalResult::Unavailable("the cluster's clock or version is being updated".to_owned())
            }
        }
    }

    /// Appends, commits and applies one entry; under `leadership` only, if one is given.
    pub(crate) async fn write(
        &self,
        data: Data,
        leadership: Option<CommittedLeaderIdOf<TypeConfig>>,
    ) -> Result<ClientWriteResponse<TypeConfig>, RaftError<TypeConfig, ClientWriteError<TypeConfig>>> {
        let Some(leadership) = leadership else { return self.raft.client_write(data).await };
        let (responder, written) = ProgressResponder::complete_only();
        self.raft.write(data).responder(responder).with_leader(leadership).await.map_err(RaftError::Fatal)?;
        match written.await {
            Ok(written) => written.map_err(RaftError::APIError),
            Err(_) => Err(RaftError::Fatal(Fatal::Stopped)),
        }
    }
}
