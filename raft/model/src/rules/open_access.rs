//! Whom a node serves while its cluster is open. Nodes report it among their capabilities.

use crate::records::access::AccessMode;
use crate::rules::web_service::fact;
use crate::state::replicated::State;

pub const CAPABILITY: &str = "open_access";
/// A node of `holm dev up`.
pub const OWNER_ONLY: &str = "owner-only";
/// A node with the setting `insecure`.
pub const INSECURE: &str = "insecure";
/// A node on loopback without that setting.
pub const NOT_CHOSEN: &str = "not-chosen";

/// Whether every account of a node's host controls the cluster, although no node has the setting `insecure`.
pub fn is_open_by_default(state: &State) -> bool {
    let is_reported = |value| state.nodes.values().any(|node| fact(node, CAPABILITY) == Some(value));
    state.access.mode != AccessMode::Closed && is_reported(NOT_CHOSEN) && !is_reported(INSECURE)
}
