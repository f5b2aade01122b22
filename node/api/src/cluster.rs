//! The cluster: its members, and the checkpoint by which two replicas are compared.

use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::node::NodeRef;
use crate::policy::Freeze;
use crate::time::Timestamp;

/// The cluster as the answering node sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Cluster {
    pub id: Uuid,
    pub name: String,
    pub created_at: Timestamp,
    /// The format version that all members support.
    pub version: u32,
    /// The next version, if the answering node knows one. Features of later releases are refused until the upgrade, and
    /// until then the release before can still be put back.
    #[serde(default)]
    pub upgrade: Option<Upgrade>,
    /// Null while the cluster has no leader.
    pub leader: Option<NodeRef>,
    pub term: u64,
    pub members: Vec<Member>,
    /// The answering node.
    pub node: NodeRef,
    /// Log index of the last entry that the answering node has applied.
    pub applied_index: u64,
    pub last_log_index: u64,
    pub snapshot_index: u64,
    /// Announced network work, if there is any.
    #[serde(default)]
    pub freeze: Option<Freeze>,
    /// Present if the cluster was ever recovered from quorum loss or restored from a backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery: Option<ClusterRecovery>,
    pub revision: u64,
}

/// The nodes and VMs that still need attention after a recovery.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClusterRecovery {
    /// Nodes that have not reported their VMs since changes were lost.
    pub unreported_nodes: Vec<UnreportedNode>,
    /// VMs that have no node, or whose node is down, and that cannot start because they may run elsewhere.
    pub blocked_vms: Vec<Uuid>,
}

/// A node whose report the cluster needs before it starts VMs on other nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UnreportedNode {
    pub node: String,
    /// The next step, in words.
    pub advice: String,
}

/// A version to which the cluster can be raised.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Upgrade {
    pub version: u32,
    /// Members that hold the upgrade up; empty when `POST /v1/cluster/upgrade` would succeed.
    pub waits_for: Vec<UpgradeBlocker>,
}

/// A member that holds up the upgrade to the next version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Laggard)]
pub struct UpgradeBlocker {
    pub node: String,
    /// Why the member holds it up, and what to do about that.
    pub message: String,
}

/// A member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Member {
    pub id: u64,
    pub name: String,
    pub role: Role,
    pub up: bool,
    pub peer_addr: String,
    pub api_addr: String,
    /// Milliseconds since the leader last heard from this member; null if another node answers.
    pub silent_ms: Option<u64>,
    /// Log index up to which this member's log matches the leader's; null if another node answers.
    pub matched_index: Option<u64>,
}

/// Role of a node in Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    Leader,
    Voter,
    /// Has the state but no vote.
    Learner,
    /// Added to the cluster, but not yet in Raft's membership.
    Joining,
}

impl Role {
    /// The role as it is written.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Leader => "leader",
            Self::Voter => "voter",
            Self::Learner => "learner",
            Self::Joining => "joining",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// State that the answering node has applied: at equal indexes, all nodes have equal hashes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Checkpoint {
    pub node: String,
    pub node_id: u64,
    pub log_index: u64,
    pub revision: u64,
    /// SHA-256 of the encoded state, in hex.
    pub state_hash: String,
}
