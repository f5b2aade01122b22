//! Health of a daemon, for load balancers and operators.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Response of `GET /health`. The status is 200 if the daemon is ready, and 503 otherwise.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Health {
    /// Whether the daemon is responding.
    pub live: bool,
    /// Whether the daemon can currently serve linearizable reads and writes.
    pub ready: bool,
    /// Why the daemon is not ready.
    pub reason: Option<String>,
    pub node: String,
    pub node_id: u64,
    /// Name of the current leader, as seen by this node.
    pub leader: Option<String>,
    pub version: String,
    pub uptime_s: u64,
    pub revision: u64,
    /// Whether this node was permanently removed from the cluster.
    #[serde(default)]
    pub removed: bool,
    /// The node's previous address, if its address has changed and the other nodes still use the old one.
    #[serde(default)]
    pub moved_from: Option<String>,
    /// On a top, the extra time that a client should allow for a request that may cross a slow link. Absent if all links are fast.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slow_link_s: Option<u64>,
}
