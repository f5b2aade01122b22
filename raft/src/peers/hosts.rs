//! What a member knows of the host that is a node.

use holm_model::{BootId, Incarnation, Revision};
use serde::{Deserialize, Serialize};

/// A member's reply to a host that asks whether it is the only one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HostsReply {
    /// The process that replies.
    pub(crate) answering: Incarnation,
    /// The recorded host of the caller's node, if the leader replies.
    pub(crate) recorded: Option<RecordedHost>,
}

/// The host that a node is, by the cluster's record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RecordedHost {
    /// Boot of the host; none before its first report.
    pub(crate) boot_id: Option<BootId>,
    pub(crate) peer_addr: String,
    /// Milliseconds since the host last asked for its lease; none if this leader never heard it.
    pub(crate) heard_ms: Option<u64>,
    /// Milliseconds for which the leader has listened to the host.
    pub(crate) listened_ms: u64,
    /// Revision of the state that contains the record.
    pub(crate) revision: Revision,
}
