//! The cluster: its members, and the checkpoint by which two replicas are compared.

use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::node::NodeRef;
use crate::policy::Freeze;
use crate::reboot::RebootSummary;
use crate::time::Timestamp;

/// The cluster, as seen by the node that handles the request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Cluster {
    pub id: Uuid,
    pub name: String,
    pub created_at: Timestamp,
    /// The format version that all members support.
    pub version: u32,
    /// The next version, if the responding node supports one. Until the upgrade, features of later releases are refused
    /// and you can still reinstall the previous release.
    #[serde(default)]
    pub upgrade: Option<Upgrade>,
    /// Null while the cluster has no leader.
    pub leader: Option<NodeRef>,
    pub term: u64,
    pub members: Vec<Member>,
    /// The responding node.
    pub node: NodeRef,
    /// Log index of the last entry that the responding node has applied.
    pub applied_index: u64,
    pub last_log_index: u64,
    pub snapshot_index: u64,
    /// The active failover freeze, if there is one.
    #[serde(default)]
    pub freeze: Option<Freeze>,
    /// The latest rolling reboot, unless it has succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reboot: Option<RebootSummary>,
    /// The progress of a shutdown of the cluster, until its VMs have started again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shutdown: Option<String>,
    /// The releases of the nodes, and the hosts that need a reboot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hosts: Option<crate::release::HostSummary>,
    /// The progress of an upgrade from an archive, while it runs or its failure has an alert.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release_upgrade: Option<String>,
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
    /// VMs that have no node or whose node is down, and that cannot start because they may be running elsewhere.
    pub blocked_vms: Vec<Uuid>,
}

/// A node whose report the cluster needs before it starts VMs on other nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UnreportedNode {
    pub node: String,
    /// A description of the next step.
    pub advice: String,
}

/// A version to which the cluster can be raised.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Upgrade {
    pub version: u32,
    /// Members that block the upgrade. Empty if `POST /v1/cluster/upgrade` would succeed.
    pub waits_for: Vec<UpgradeBlocker>,
}

/// A member that blocks the upgrade to the next version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Laggard)]
pub struct UpgradeBlocker {
    pub node: String,
    /// Why the member blocks the upgrade, and how to fix it.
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
    /// Milliseconds since the leader's last contact with this member. Null unless the leader handles the request.
    pub silent_ms: Option<u64>,
    /// Log index up to which this member's log matches the leader's. Null unless the leader handles the request.
    pub matched_index: Option<u64>,
}

/// Role of a node in Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    Leader,
    Voter,
    /// Receives the log but does not vote.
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

/// The state that the responding node has applied. Nodes with the same index have the same hash.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Checkpoint {
    pub node: String,
    pub node_id: u64,
    pub log_index: u64,
    pub revision: u64,
    /// SHA-256 of the encoded state, in hex.
    pub state_hash: String,
}
