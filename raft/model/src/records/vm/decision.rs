//! Placement data in the record of a VM: the last decision, why hosts refused the VM, and the host reserved for it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::values::id::{NodeId, Revision, Timestamp, VmId};
use crate::values::message::Message;

/// The last decision about a VM: it was placed, or no host fitted. The same state, at `seen`, and the same policy give
/// the same decision again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decision {
    pub at: Timestamp,
    /// Revision of the entry that carried out the decision.
    pub revision: Revision,
    /// Revision of the state from which the leader decided.
    pub seen: Revision,
    /// Revision of the policy by which the leader decided.
    pub policy: Revision,
    /// Nodes that the leader did not consider, because they might have been dead.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub withheld: BTreeSet<NodeId>,
    /// VMs that were evicted to make room for the VM.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub evicted: BTreeSet<VmId>,
    /// Number of hosts that passed the filters.
    pub candidates: u32,
    /// The best hosts and their scores, the chosen one first; at most [`RUNNERS_UP_MAX`] + 1. Empty where none fitted.
    pub scores: Vec<Score>,
}

/// A host's score, in millionths.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Score {
    pub node: NodeId,
    pub score_millionths: i64,
}

/// Number of hosts with the next best scores that a decision keeps.
pub const RUNNERS_UP_MAX: usize = 3;

/// A host reserved for a VM that has long waited. VMs behind it in the queue may take only the room that it would leave
/// over if all VMs left that were there when the reservation began.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reservation {
    pub node: NodeId,
    /// Beginning of the reservation: claims of later epochs count against the room left over.
    pub since: Revision,
    /// VMs that were evicted from the node for this VM.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub evicted: BTreeSet<VmId>,
}

/// One host, and why it could not take the VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostReason {
    pub node: NodeId,
    /// The filter that refused the VM, or the step that failed.
    pub by: String,
    pub message: Message,
}
