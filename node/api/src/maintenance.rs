//! The advice before and after work on a host.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

/// Whether a node may be switched off. This changes with the cluster, so read it just before you act.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SwitchOff {
    /// Whether the majority, the guests and the replicated disks are safe without the node.
    pub safe: bool,
    /// The advice in one sentence.
    pub summary: String,
    /// The reasons to leave the node on, each with its next step.
    pub obstacles: Vec<String>,
}

/// A VM that was on a node at its latest drain or maintenance, and is now on another node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DisplacedVm {
    pub id: Uuid,
    pub name: String,
    /// Whether a copy of its disks is catching up. The VM can migrate back only after that.
    pub awaits_copy: bool,
}
