//! Whether a top may let one machine continue in the place of others (FENCING.md, rules 41 and 42).
//!
//! The administrator states that the others are off. The evidence of the top can only contradict that statement.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::values::id::{Incarnation, NodeId};

/// A machine with power and a route opens its link or its line within this time.
pub const QUIET_MS: u64 = 30_000;

/// A line that is open, or has ended recently.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contact {
    pub node: NodeId,
    pub line: Incarnation,
    /// The time since its end. 0 while it is open.
    pub closed_ms: u64,
    /// The followers of a leader open no lines, even if it has no link.
    pub may_lead: bool,
}

#[derive(Clone, Debug)]
pub struct Takeover {
    pub node: NodeId,
    pub line: Incarnation,
    /// For a recovery, the nodes that the administrator has declared off.
    pub off: Option<BTreeSet<NodeId>>,
}

#[derive(Clone, Debug)]
pub struct Evidence {
    /// If the cell has its link, the nodes that it reports as up.
    pub linked: Option<BTreeSet<NodeId>>,
    pub contacts: Vec<Contact>,
    /// For how long the machine has had its line without a break, while the state of the cell's link has not changed.
    pub observed_ms: u64,
    /// [`QUIET_MS`], and more on a slow link.
    pub quiet_ms: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// A majority of the cell's voters may be working.
    Linked,
    /// The cell reports this node as up.
    NodeUp,
    /// Another machine has a line as this node.
    Line(NodeId),
    /// This node may lead the original, and has no link to report that.
    Leader(NodeId),
    TooEarly {
        left_ms: u64,
    },
}

pub fn obstacle(takeover: &Takeover, evidence: &Evidence) -> Option<Obstacle> {
    let is_rival = |it: &&Contact| match it.node == takeover.node {
        true => it.line != takeover.line,
        false => takeover
            .off
            .as_ref()
            .map_or(it.may_lead && evidence.linked.is_none(), |off| off.contains(&it.node)),
    };
    let rival = evidence.contacts.iter().filter(is_rival).min_by_key(|it| it.closed_ms);
    match (&evidence.linked, rival) {
        (_, Some(rival)) if rival.closed_ms == 0 => {
            Some(match rival.node == takeover.node || takeover.off.is_some() {
                true => Obstacle::Line(rival.node),
                false => Obstacle::Leader(rival.node),
            })
        }
        (Some(_), _) if takeover.off.is_some() => Some(Obstacle::Linked),
        (Some(up), _) if up.contains(&takeover.node) => Some(Obstacle::NodeUp),
        _ => {
            let silent_ms = rival.map_or(u64::MAX, |it| it.closed_ms).min(evidence.observed_ms);
            (silent_ms < evidence.quiet_ms)
                .then(|| Obstacle::TooEarly { left_ms: evidence.quiet_ms - silent_ms })
        }
    }
}
