//! The queue of proposals on their way to the leader, which [`crate::forward`] empties.

use bytes::Bytes;
use holm_model::NodeId;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use crate::peers::rpc::ProposalResult;

/// Each proposal in it has a task that waits, and those are limited.
pub(crate) type Outbox = mpsc::UnboundedSender<OutgoingProposal>;
pub(crate) type Queue = mpsc::UnboundedReceiver<OutgoingProposal>;

/// One attempt to forward a proposal.
pub(crate) struct OutgoingProposal {
    pub(crate) leader: NodeId,
    /// The cluster version that the leader must know.
    pub(crate) needs: u32,
    pub(crate) proposal: Bytes,
    pub(crate) deadline: Instant,
    /// None if the leader refused the shared call, so that nothing was proposed.
    pub(crate) outcome: oneshot::Sender<Option<ProposalResult>>,
}
