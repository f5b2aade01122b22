//! The facts about a node that decide whether it can hold a copy.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::records::node::Node;
use crate::values::message::Message;

/// A part of a node's report since cluster version 6.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ReplicationFacts {
    /// Why the node cannot use DRBD, with the command that would fix that.
    pub no_drbd: Option<Message>,
    /// Why the node cannot join the WireGuard mesh, with the command that would fix that.
    pub no_mesh: Option<Message>,
    /// None in an open cluster, and without WireGuard.
    pub mesh_key: Option<MeshKey>,
    /// The node's address in the subnet of the trusted link.
    pub trusted_address: Option<IpAddr>,
}

/// A public WireGuard key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MeshKey(pub [u8; 32]);

impl Node {
    /// None before cluster version 6, and until the node's next report after the upgrade.
    pub fn replication_facts(&self) -> Option<&ReplicationFacts> {
        self.report.as_ref()?.replication.as_deref()
    }
}
