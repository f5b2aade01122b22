//! The record of a meeting between two recoveries. `generation::rivals` writes it, and acts on it.

use holm_model::{ClusterId, NodeId};
use serde::{Deserialize, Serialize};

use crate::identity::Generation;

/// A node as another one knows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub node: NodeId,
    pub name: String,
    pub addr: String,
}

/// A meeting with another recovery.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rivalry {
    /// The generation of this node at the meeting.
    pub own: Generation,
    /// A node of the other recovery.
    pub rival: Member,
    pub choice: Option<Choice>,
}

/// A person's decision, as far as this node has learned it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Choice {
    /// The chosen side continues as this generation.
    Kept(Generation),
    /// The node `node` of the Raft group `group` is to open the next generation.
    Yielded { group: ClusterId, node: NodeId },
}
