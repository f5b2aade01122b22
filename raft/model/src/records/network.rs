//! Networks for VMs. The record says what a network is and which addresses it has; each node sets up its own part of
//! it. Addresses and MACs are given out in apply, so that no two VMs ever share one (see [`crate::records::port`]).

use std::net::Ipv4Addr;

use ipnet::Ipv4Net;
use serde::{Deserialize, Serialize};

use crate::records::project::DEFAULT;
use crate::values::id::{NetworkId, Revision, Timestamp};

/// The network of VMs that name none. Every cluster has it from the beginning; it belongs to the project of the same
/// name, so all projects may use it.
pub const DEFAULT_NETWORK: &str = "default";
/// The subnet of [`DEFAULT_NETWORK`].
pub const DEFAULT_SUBNET: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(10, 86, 0, 0), 16);

/// One network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Network {
    pub id: NetworkId,
    pub project: String,
    /// Unique within the project.
    pub name: String,
    pub kind: NetworkKind,
    /// 1 to [`limits::NETWORKS_MAX`](crate::values::limits::NETWORKS_MAX), unique in the cluster: the network's VXLAN
    /// id, and part of the names of its devices on the nodes.
    pub number: u16,
    /// The address given out last. The next one comes after it, so that a freed address rests as long as possible.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_given: Option<Ipv4Addr>,
    pub created_at: Timestamp,
    pub revision: Revision,
}

/// How VMs on a network reach other machines.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NetworkKind {
    /// A network of Holm's own across all nodes. Other machines see the node's address.
    Nat { subnet: Ipv4Net },
    /// The site's own LAN.
    Bridge(Bridge),
}

/// The device of the site's LAN, and the addresses there that Holm may give out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bridge {
    /// A bridge, or a network interface that Holm puts into a bridge; it has this name on each node.
    pub device: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vlan: Option<u16>,
    /// None if the site's own DHCP gives the addresses; Holm does not know them then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub addresses: Option<Addresses>,
    /// Whether nodes leave the interface alone where systemd-networkd or NetworkManager manages it. Networks from
    /// before version 6 have VMs that depend on Holm taking the interface over.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unmanaged_only: bool,
}

/// Addresses of a LAN that Holm may give to VMs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Addresses {
    pub subnet: Ipv4Net,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gateway: Option<Ipv4Addr>,
    /// First and last address that Holm gives out; no other machine of the LAN uses one between them.
    pub first: Ipv4Addr,
    pub last: Ipv4Addr,
}

impl Network {
    /// Whether VMs of `project` may be on the network: networks of `default` are open to all.
    pub fn is_usable_by(&self, project: &str) -> bool {
        self.project == project || self.project == DEFAULT
    }

    /// The subnet, if Holm gives out its addresses.
    pub fn subnet(&self) -> Option<Ipv4Net> {
        match &self.kind {
            NetworkKind::Nat { subnet } => Some(*subnet),
            NetworkKind::Bridge(bridge) => bridge.addresses.as_ref().map(|addresses| addresses.subnet),
        }
    }

    /// The gateway of the subnet: for a `nat` network its first address, which every node has.
    pub fn gateway(&self) -> Option<Ipv4Addr> {
        match &self.kind {
            NetworkKind::Nat { subnet } => Some(after(subnet.network(), 1)),
            NetworkKind::Bridge(bridge) => bridge.addresses.as_ref()?.gateway,
        }
    }

    /// First and last address that a VM may have; none where the site's own DHCP gives them.
    pub fn range(&self) -> Option<(Ipv4Addr, Ipv4Addr)> {
        match &self.kind {
            NetworkKind::Nat { subnet } => Some((after(subnet.network(), 2), before(subnet.broadcast()))),
            NetworkKind::Bridge(bridge) => {
                let addresses = bridge.addresses.as_ref()?;
                Some((addresses.first, addresses.last))
            }
        }
    }
}

fn after(address: Ipv4Addr, by: u32) -> Ipv4Addr {
    Ipv4Addr::from(u32::from(address).saturating_add(by))
}

fn before(address: Ipv4Addr) -> Ipv4Addr {
    Ipv4Addr::from(u32::from(address).saturating_sub(1))
}
