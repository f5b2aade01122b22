//! The part of the desired state that keeps guests outside the nodes and other projects.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::{Mac, Protocol};

/// The isolation of one `nat` network.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Isolation {
    /// The ports that guests may reach on every node.
    pub host_services: BTreeSet<(Protocol, u16)>,
    pub keeps_low_ports: bool,
    /// The peers of each project that has a guest on this node, and is separated from another project.
    pub peers: BTreeMap<String, Peers>,
}

/// The interfaces, on all nodes, that the guests of one project may reach.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peers {
    pub macs: BTreeSet<Mac>,
    pub addresses: BTreeSet<IpAddr>,
}

/// The nodes as the guests of isolated networks see them. Empty while the cluster has no such network.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Nodes {
    /// All addresses of the other nodes.
    pub addresses: BTreeSet<IpAddr>,
    /// Those of the nodes that forward published ports. On the others, such a port leads to the host.
    pub publishing: BTreeSet<IpAddr>,
    /// The published ports of all VMs that have a node.
    pub published: BTreeSet<(Protocol, u16)>,
}
