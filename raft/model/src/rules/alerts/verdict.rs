//! The input and the result of the rule for one kind of problem.

use std::collections::BTreeMap;

use crate::records::node::Node;
use crate::rules::lines::Line;
use crate::values::id::{ClusterId, NodeId, Timestamp};
use crate::values::message::Message;

/// How long a drain or maintenance explains a node's absence. A node that does not return must still be reported.
pub const PLANNED_WORK_MS: u64 = 3_600_000;

/// The inputs that are not in the state.
#[derive(Clone, Debug, Default)]
pub struct Readings {
    pub now: Timestamp,
    /// The used share of the file system that stores each node's VMs. A node that was not measured is missing.
    pub disk_percent: BTreeMap<NodeId, u8>,
    /// The observing node, if it cannot reach a majority.
    pub without_quorum: Option<NodeId>,
    /// The observing node and the cause, if it cannot record changes.
    pub stalled: Option<(NodeId, Message)>,
    /// On a top, the lines of each cell to the observing node.
    pub lines: BTreeMap<ClusterId, Vec<Line>>,
    /// On a top, the address from which a replaced machine of each cell has recently called.
    pub returned: BTreeMap<ClusterId, String>,
}

/// Whether a problem exists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    Problem(Message),
    /// Planned work explains it. An alert neither begins nor ends.
    Expected(Message),
    /// Another problem hides it, or it is about to change. An alert neither begins nor ends.
    Undecided,
    Clear,
}

impl From<Option<Message>> for Verdict {
    fn from(problem: Option<Message>) -> Self {
        problem.map_or(Self::Clear, Self::Problem)
    }
}

pub fn has_planned_work(node: &Node, now: Timestamp) -> bool {
    let began =
        node.maintenance.iter().map(|work| work.since).chain(node.drain.map(|drain| drain.since)).max();
    began.is_some_and(|began| now.since_ms(began.max(node.up_changed_at)) < PLANNED_WORK_MS)
}
