//! Networks for VMs. The record says what a network is and which addresses it has; each node sets up its own part of
//! it. Addresses and MACs are given out in apply, so that no two VMs ever share one (see [`crate::records::port`]).

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::{Ipv4Net, Ipv6Net};
use serde::{Deserialize, Serialize};

use crate::records::allowance::Allowance;
use crate::records::port::{Mac, ipv6_address};
use crate::records::project::DEFAULT;
use crate::values::defaults::is_default;
use crate::values::id::{NetworkId, Revision, Timestamp, VmId};

/// The network of VMs that name none. Every cluster has it from the beginning; it belongs to the project of the same
/// name, so all projects may use it.
pub const DEFAULT_NETWORK: &str = "default";
/// The subnet of [`DEFAULT_NETWORK`].
pub const DEFAULT_SUBNET: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(10, 86, 0, 0), 16);

/// Duration of a DHCP lease. Guests renew it after half of that, so their networks work for days without a daemon.
pub const LEASE_S: u32 = 7 * 24 * 3600;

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
    #[serde(default, skip_serializing_if = "is_default")]
    pub settings: NetworkSettings,
    pub created_at: Timestamp,
    pub revision: Revision,
    /// The guests that were running when their address, subnet or gateway changed, with that run and the time.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub outdated_leases: BTreeMap<VmId, (u64, Timestamp)>,
}

/// A host's own configuration on a LAN on which Holm assigns addresses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostLan {
    /// Each address with the length of its prefix.
    pub addresses: Vec<Ipv4Net>,
    /// The router of the host's default route, if that is on this LAN.
    pub gateway: Option<Ipv4Addr>,
    /// The network's gateway, if the host differs from the network and that gateway responds nevertheless.
    pub responding: Option<Ipv4Addr>,
}

impl HostLan {
    /// Whether the host has another subnet or another gateway than the guests.
    pub fn differs_from(&self, guests: &Addresses) -> bool {
        let is_inside = |ip: &Ipv4Addr| guests.subnet.contains(ip);
        let is_router = self.addresses.iter().any(|it| Some(it.addr()) == guests.gateway);
        let gateways = self.gateway.filter(is_inside).zip(guests.gateway);
        !self.addresses.iter().any(|it| is_inside(&it.addr()))
            || !is_router && gateways.is_some_and(|(own, theirs)| own != theirs)
    }
}

/// The properties of a network that can change while it has VMs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NetworkSettings {
    /// The /64 from which the guests of a `nat` network derive their IPv6 addresses.
    pub subnet6: Option<Ipv6Net>,
    /// The DNS servers for names that are not those of VMs. Empty for the resolvers of each host.
    pub resolvers: Vec<IpAddr>,
    /// The search domain, in lower case. See [`Network::domain`] for the default.
    pub domain: Option<String>,
    /// Whether the traffic of a `nat` network passes between nodes through WireGuard.
    pub is_encrypted: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub labels: NetworkLabels,
    /// Whether a user has set `is_encrypted`. Otherwise it follows the cluster's access mode.
    #[serde(skip_serializing_if = "is_default")]
    pub is_encryption_chosen: bool,
    /// Whether the guests of a `nat` network are kept from the nodes, from other projects and from low source ports.
    #[serde(skip_serializing_if = "is_default")]
    pub is_isolated: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub allowed: BTreeSet<Allowance>,
}

/// Texts about a network and its subnets. Nodes and guests never see them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NetworkLabels {
    pub description: String,
    /// None if the subnet has the name of the network.
    pub subnet: Option<SubnetLabel>,
    pub subnet6: Option<SubnetLabel>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SubnetLabel {
    pub name: String,
    pub description: String,
}

/// A network that has no subnet yet. It reserves the id and the name, and no VM can use it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EmptyNetwork {
    pub id: NetworkId,
    pub project: String,
    pub name: String,
    pub description: String,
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

impl NetworkSettings {
    /// Whether a field of [`Feature::SafeNetworks`](crate::values::version::Feature::SafeNetworks) is set.
    pub(crate) fn has_safety_fields(&self) -> bool {
        self.is_encryption_chosen || self.is_isolated || !self.allowed.is_empty()
    }
}

impl Network {
    pub fn is_nat(&self) -> bool {
        matches!(self.kind, NetworkKind::Nat { .. })
    }

    /// Whether VMs of `project` may be on the network: networks of `default` are open to all.
    pub fn is_usable_by(&self, project: &str) -> bool {
        self.project == project || self.project == DEFAULT
    }

    /// The addresses that Holm assigns on a LAN.
    pub fn lan_addresses(&self) -> Option<&Addresses> {
        match &self.kind {
            NetworkKind::Nat { .. } => None,
            NetworkKind::Bridge(bridge) => bridge.addresses.as_ref(),
        }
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

    /// The IPv6 gateway of a `nat` network, which every node has.
    pub fn gateway6(&self) -> Option<Ipv6Addr> {
        self.settings.subnet6.map(|subnet| Ipv6Addr::from_bits(subnet.network().to_bits() | 1))
    }

    /// The IPv6 address of the interface with this MAC.
    pub fn ipv6_of(&self, mac: Mac) -> Option<Ipv6Addr> {
        self.settings.subnet6.map(|subnet| ipv6_address(subnet, mac.0))
    }

    /// The domain of the guests' names. That of a `nat` network is `NAME.internal` unless another one is set.
    pub fn domain(&self) -> Option<String> {
        let label = self.name.to_ascii_lowercase().replace(['_', '.'], "-");
        let default = self.is_nat().then(|| format!("{}.internal", label.trim_end_matches('-')));
        self.settings.domain.clone().or(default)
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
