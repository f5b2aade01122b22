//! The faults that keep a node from recording anything, including those faults.

use holm_model::Message;
use holm_model::lines::{self, Fault, FaultKind};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OwnFaults {
    pub faults: Vec<Fault>,
    pub vms: Vec<String>,
    /// Whether the disk of the log hangs, or the cluster commits nothing although it has a quorum.
    pub is_stalled: bool,
    /// Whether other nodes can record the faults of this one without it.
    pub is_covered: bool,
}

impl OwnFaults {
    pub fn lacks_quorum(&self) -> bool {
        self.faults.iter().any(|it| it.kind == FaultKind::NoQuorum)
    }

    /// The causes of a stall, and the affected VMs.
    pub fn stall(&self) -> Option<Message> {
        self.is_stalled.then(|| lines::describe(&self.faults, &self.vms))
    }
}
