//! A node's request for its lease, and the leader's reply.

use holm_model::BootId;
use serde::{Deserialize, Serialize};

/// A node's request for its lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heartbeat {
    pub boot_id: BootId,
    /// Whether it held a lease when it asked.
    pub holds: bool,
}

/// A lease: it lasts `ttl_ms` from the moment the node *sent* its heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    pub ttl_ms: u64,
    /// Log index that a replica must have applied to start anything under this lease.
    pub read_index: u64,
}

/// The leader's reply to a heartbeat.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HeartbeatReply {
    Granted(Grant),
    /// The node gets no lease, for this reason.
    Refused(String),
}
