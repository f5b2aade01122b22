//! What a member publishes: its applied state, its role in Raft, and the outcome of proposals and reads.

use std::collections::BTreeMap;
use std::fmt;

use holm_model::{NodeId, Reply, State};

/// The applied state, as published after each batch of entries.
#[derive(Clone, Debug)]
pub struct Published {
    /// Log index of the last applied entry.
    pub log_index: u64,
    /// A clone of the state; cheap, since clones share their parts.
    pub state: State,
}

/// The reply to an entry that a quorum has made durable and this node has applied.
#[derive(Clone, Debug)]
pub struct Committed {
    pub log_index: u64,
    pub reply: Reply,
}

/// Why a proposal has no reply.
#[derive(Debug, thiserror::Error)]
pub enum ProposeError {
    /// The proposal was not made, and will not be: nothing changed.
    #[error("no leader: {0}")]
    Unavailable(String),
    /// This node was removed from the cluster for good; names the remaining members. Nothing changed.
    #[error("{0}")]
    Removed(Removed),
    /// The proposal may or may not take effect. Sending it again with the same key is safe.
    #[error("outcome unknown: {0}")]
    Unknown(String),
    /// Only for [`Handle::propose_here`](crate::Handle::propose_here): this process does not lead.
    #[error("this node is not the leader")]
    NotLeader,
}

/// Why a linearizable read gives no state.
#[derive(Debug, thiserror::Error)]
#[error("{}{why}", if *.removed { "" } else { "cannot read the current state: " })]
pub struct ReadError {
    pub(crate) why: String,
    /// Whether a quorum has answered, but this replica lags behind it.
    pub lags: bool,
    /// Whether this node was removed from the cluster for good.
    pub removed: bool,
}

/// The members of a cluster that removed this node, as far as it knows, with the addresses of their REST services.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Removed(pub Vec<String>);

impl fmt::Display for Removed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("this node was removed from the cluster")?;
        if !self.0.is_empty() {
            write!(f, ". The remaining members are {}", self.0.join(", "))?;
        }
        f.write_str(". To make this host a member again, run `holmd reset` and `holmd join` on it")
    }
}

/// This member's role in Raft, and its progress.
#[derive(Clone, Debug, Default)]
pub struct RaftStatus {
    pub term: u64,
    /// The leader that this node knows of.
    pub leader: Option<NodeId>,
    /// Whether this process leads and has applied its `BeginLeadership`: its controllers may decide.
    pub leading: bool,
    /// Whether the cluster removed this node, which is final for its id.
    pub removed: bool,
    pub voters: Vec<NodeId>,
    pub learners: Vec<NodeId>,
    pub last_log_index: u64,
    pub applied_index: u64,
    pub snapshot_index: u64,
    pub purged_index: u64,
    /// On the leader: milliseconds since each other member last answered; absent if it has not answered in this term.
    pub silent_ms: BTreeMap<NodeId, u64>,
    /// On the leader: last log index at which each other member's log matches.
    pub matched: BTreeMap<NodeId, u64>,
    /// Why no snapshot can be written at present; the log grows until one can.
    pub snapshot_problem: Option<String>,
    /// How long the disk of the log has hung, in milliseconds; 0 while it works.
    pub disk_stalled_ms: u64,
}
