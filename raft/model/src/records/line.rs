//! The records of a top that let the nodes of its cells open their own lines, and be repaired over them.

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::values::id::{ClusterId, NodeId};
use crate::values::limits::{self, NODES_MAX};
use crate::values::secret::Digest;

/// The number of its latest recoveries that a top remembers for each cell.
pub const GRANTS_MAX: usize = 16;

/// The members of a cell, from its committed state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Roster {
    pub generation: u32,
    pub nodes: Vec<RegisteredNode>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisteredNode {
    pub id: NodeId,
    pub name: String,
    /// None until the node has reported its key to its cell.
    pub key: Option<Digest>,
    pub up: bool,
}

impl Roster {
    /// A report within the limits of the top. The names become parts of advised commands.
    pub fn bounded(&self) -> Self {
        let valid = self.nodes.iter().filter(|node| limits::name("name", &node.name).is_ok());
        Self { generation: self.generation, nodes: valid.take(NODES_MAX).cloned().collect() }
    }

    /// Finds a node by its name or its id.
    pub fn find(&self, name: &str) -> Option<&RegisteredNode> {
        let by_name = self.nodes.iter().find(|node| node.name == name);
        by_name.or_else(|| self.nodes.iter().find(|node| node.id.to_string() == name))
    }
}

/// The permission for one machine to end one generation of its cell.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryGrant {
    pub generation: u32,
    /// The Raft group of that generation. A restore can repeat a number, but not a group.
    pub group: ClusterId,
    pub node: String,
    /// The machine has stored this on its disk. A clone has the node's name and key, but not its ticket.
    pub ticket: Uuid,
    /// The ticket of an earlier grant that the same machine has not used.
    pub replaces: Option<Uuid>,
}

impl RecoveryGrant {
    /// Whether the two would let two machines continue the same generation (FENCING.md, rule 42b).
    pub fn conflicts_with(&self, later: &Self) -> bool {
        self.group == later.group && (self.node != later.node || later.replaces != Some(self.ticket))
    }
}
