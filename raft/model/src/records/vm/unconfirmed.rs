//! The way back from a change that its user has yet to confirm or revert.

use serde::{Deserialize, Serialize};

use crate::values::id::{FlavorId, NodeId};
use crate::values::resources::Size;

/// The state of a VM before its latest resize or migration. It reserves no capacity, and the next such change replaces it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Unconfirmed {
    Resize { flavor: FlavorId, size: Size },
    Migration { from: NodeId },
}
