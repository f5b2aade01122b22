//! The wanted state of this node's networks: plain data, which the agent makes from the replicated state.

mod addresses;
mod isolation;

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use holm_model::VmId;
use holm_model::firewall::Policy;
use holm_model::port::{ExtraAddress, PortOptions};
use ipnet::{Ipv4Net, Ipv6Net};
use serde::{Deserialize, Serialize};

pub(crate) use self::addresses::LINK_LOCAL;
pub use self::addresses::link_local;
pub use self::isolation::{Isolation, Nodes, Peers};

/// A MAC address.
pub type Mac = [u8; 6];

/// Networks with a port on this node, and the ports that lead to other nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DesiredState {
    pub networks: Vec<Network>,
    /// The cluster's other networks. The host reports whether it could connect a guest to them.
    #[serde(default)]
    pub unused: Vec<Network>,
    /// Published ports of VMs that other nodes hold.
    pub published_elsewhere: Vec<PublishedElsewhere>,
    /// Ports on which the daemons of all nodes listen. Every caller who reaches them commands the cluster, so guests
    /// are kept out.
    #[serde(default)]
    pub services: Vec<Service>,
    /// Addresses of the other nodes. Tunnels accept frames from these only.
    #[serde(default)]
    pub members: BTreeSet<IpAddr>,
    /// The address by which other nodes know this one over IPv6. It forwards connections to published ports from there.
    #[serde(default)]
    pub ipv6_address: Option<Ipv6Addr>,
    /// Those of them that cannot enforce security groups. Their connections to published ports need a rule.
    #[serde(default)]
    pub unfiltered_members: BTreeSet<IpAddr>,
    /// The id of this node.
    #[serde(default)]
    pub node: u64,
    /// The traffic from other nodes that the copies of disks on this node need.
    #[serde(default)]
    pub replication: BTreeSet<Inbound>,
    /// The rules and the members of the security groups that this node enforces.
    #[serde(default)]
    pub policy: Policy,
    #[serde(default)]
    pub nodes: Nodes,
}

/// Packets that another node sends to a port of this host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Inbound {
    pub from: IpAddr,
    pub to: IpAddr,
    pub protocol: Protocol,
    pub port: u16,
}

/// A port on which a daemon listens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Service {
    pub node: IpAddr,
    pub protocol: Protocol,
    pub port: u16,
    /// Whether the daemon is on this node, whose services can be reached at any address of the host.
    pub is_here: bool,
}

/// A network with a port on this node, or with a guest that has migrated from it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Network {
    /// Number of the network, unique in the cluster.
    pub number: u16,
    /// Name of the network, for messages.
    pub name: String,
    pub kind: Kind,
    pub ports: Vec<Port>,
    /// Ports of the network on other nodes.
    pub remote: Vec<RemotePort>,
    /// Guests that have migrated from this node. Connections that began here still lead through it.
    #[serde(default)]
    pub departed: Vec<Ipv4Addr>,
    #[serde(default)]
    pub relays: Vec<Relay>,
    /// The IPv6 prefix of a `nat` network.
    #[serde(default)]
    pub subnet6: Option<Ipv6Net>,
    /// The network's own DNS servers. Empty for those of the host.
    #[serde(default)]
    pub resolvers: Vec<IpAddr>,
    /// The search domain.
    #[serde(default)]
    pub domain: Option<String>,
    /// Whether the user set the domain, so that other servers can have names in it too.
    #[serde(default)]
    pub is_domain_shared: bool,
    /// The VMs on the network, on all nodes, whose addresses Holm knows.
    #[serde(default)]
    pub names: Vec<Name>,
    /// The extra addresses of the network's ports on all nodes.
    #[serde(default)]
    pub extra_addresses: BTreeSet<ExtraAddress>,
    /// This node's address in the WireGuard mesh, if the network is encrypted. The addresses in `remote` and `relays`
    /// are then those of the mesh as well.
    #[serde(default)]
    pub mesh_address: Option<Ipv4Addr>,
    /// None unless this is an isolated `nat` network.
    #[serde(default)]
    pub isolation: Option<Isolation>,
}

/// The name of a VM, and its addresses on one network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Name {
    pub host_name: String,
    pub project: String,
    pub ip: Ipv4Addr,
    pub ip6: Option<Ipv6Addr>,
}

/// Sends a migrated guest's TCP connections that this node does not know to a node on which the guest ran before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relay {
    pub guest: Ipv4Addr,
    /// Whether the packets come from the guest itself. Otherwise another node relays them to this one.
    pub is_first: bool,
    /// The id and the address of the earlier node.
    pub node: u64,
    pub address: IpAddr,
}

/// How guests reach other machines.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// Guests send from the node's address; the first address of the subnet is the gateway.
    Nat { subnet: Ipv4Net },
    /// Guests are on the site's LAN.
    Lan(Lan),
}

/// The site's LAN.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Lan {
    /// Name of a bridge, or of an interface that is put into one.
    pub device: String,
    pub vlan: Option<u16>,
    /// Subnet from which Holm gives out addresses; none if the site's own DHCP gives them.
    pub subnet: Option<Ipv4Net>,
    pub gateway: Option<Ipv4Addr>,
    /// Whether an interface that a network manager configures is left alone.
    #[serde(default)]
    pub unmanaged_only: bool,
}

/// One interface of a VM that this node holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Port {
    pub vm: VmId,
    /// The index from which the name of the tap follows.
    pub index: u8,
    pub mac: Mac,
    /// Address of the port; none if the site's own DHCP gives it.
    pub ip: Option<Ipv4Addr>,
    /// Host name that DHCP gives to the guest.
    pub host_name: String,
    pub publish: Vec<Publish>,
    /// Whether the tap must have several queues. With `None`, an existing tap is kept and a new one has one queue.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_multi_queue: Option<bool>,
    /// Whether the VM is migrating to this node. Its tap exists, but its traffic still goes to the other node.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_incoming: bool,
    #[serde(default)]
    pub options: PortOptions,
    #[serde(default)]
    pub project: String,
    /// Whether the guest can have connections that began on another node.
    #[serde(default)]
    pub has_migrated: bool,
}

/// A port of the node that leads to a port of the guest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Publish {
    pub protocol: Protocol,
    pub node_port: u16,
    pub guest_port: u16,
}

/// Protocol of a published port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Protocol {
    Tcp,
    Udp,
}

/// A port on another node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemotePort {
    pub mac: Mac,
    pub ip: Option<Ipv4Addr>,
    /// Address of the node that holds the port.
    pub node: IpAddr,
}

/// A published port whose VM another node holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublishedElsewhere {
    pub protocol: Protocol,
    pub node_port: u16,
    pub node: IpAddr,
}

impl DesiredState {
    /// Addresses at which guests find their gateway on this node.
    pub fn gateways(&self) -> BTreeSet<Ipv4Addr> {
        let nat = self.networks.iter().filter(|network| matches!(network.kind, Kind::Nat { .. }));
        nat.filter_map(Network::gateway).collect()
    }

    /// Whether any port of this node leads to a VM, here or on another node.
    pub fn publishes(&self) -> bool {
        let mut ports = self.networks.iter().flat_map(|network| &network.ports);
        !self.published_elsewhere.is_empty() || ports.any(|port| !port.publish.is_empty())
    }
}

impl Network {
    /// A network without guests.
    pub fn new(number: u16, name: String, kind: Kind) -> Self {
        let (ports, remote, departed, relays) = Default::default();
        let (subnet6, resolvers, domain, names, extra_addresses, mesh_address) = Default::default();
        Self {
            number,
            name,
            kind,
            ports,
            remote,
            departed,
            relays,
            subnet6,
            resolvers,
            domain,
            is_domain_shared: false,
            names,
            extra_addresses,
            mesh_address,
            isolation: None,
        }
    }

    /// The LAN, unless this is a `nat` network.
    pub fn lan(&self) -> Option<&Lan> {
        match &self.kind {
            Kind::Nat { .. } => None,
            Kind::Lan(lan) => Some(lan),
        }
    }

    /// The address to which guests send all packets that leave their subnet.
    pub fn gateway(&self) -> Option<Ipv4Addr> {
        match &self.kind {
            Kind::Nat { subnet } => subnet.hosts().next(),
            Kind::Lan(lan) => lan.gateway,
        }
    }

    /// The subnet, if Holm gives out the addresses.
    pub fn subnet(&self) -> Option<Ipv4Net> {
        match &self.kind {
            Kind::Nat { subnet } => Some(*subnet),
            Kind::Lan(lan) => lan.subnet,
        }
    }

    /// The MAC of the gateway of a `nat` network: the same on every node, so that a guest notices no change when its VM
    /// moves.
    pub fn gateway_mac(&self) -> Mac {
        let [high, low] = self.number.to_be_bytes();
        // Locally administered, and different from all MACs of VMs.
        [0x02, 0x48, 0x4d, 0x00, high, low]
    }

    /// The MAC of a node's tunnel. Unlike the gateway's MAC, it leads to this one node.
    pub fn node_mac(&self, node: u64) -> Mac {
        let ([high, low], [.., a, b, c]) = (self.number.to_be_bytes(), node.to_be_bytes());
        [0x0e, high, low, a, b, c]
    }

    /// The address that stands for a node in the bridge's routes and neighbours. It is in the reserved range
    /// 240.0.0.0/4, and no packet carries it.
    pub fn next_hop(&self, node: u64) -> Ipv4Addr {
        let ([high, low], [.., a, b]) = (self.number.to_be_bytes(), node.to_be_bytes());
        Ipv4Addr::new(0xf0 | high, low, a, b)
    }
}

impl Protocol {
    pub fn name(self) -> &'static str {
        match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
        }
    }

    /// The protocol's number in an IP header.
    pub fn number(self) -> u8 {
        match self {
            Self::Tcp => 6,
            Self::Udp => 17,
        }
    }
}
