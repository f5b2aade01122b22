//! Network interfaces that Holm makes on a host, with their settings. Wanted and existing interfaces have the same
//! types, so that a comparison gives the steps between them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

use crate::desired::{DesiredState, Kind as NetworkKind, Mac, Network, RemotePort};
use crate::lan::Lans;
use crate::names::{Scope, tap_name};

/// Interfaces by name.
pub type Devices = BTreeMap<String, Device>;

/// A network interface.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Device {
    pub kind: Kind,
    pub mtu: u32,
    pub is_up: bool,
    /// Name of the bridge that the interface belongs to.
    pub bridge: Option<String>,
    /// Whether a process has the interface open; only for taps.
    pub is_in_use: bool,
}

/// Kind of an interface, with the settings that only this kind has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    Bridge(Bridge),
    Tunnel(Tunnel),
    /// The interface of a guest; only user `owner` may open it.
    Tap {
        owner: u32,
        /// Whether the bridge may send a frame back through the tap that it came from. A guest needs this to reach its
        /// own published port on a host that translates addresses of bridged packets (`br_netfilter`).
        is_hairpin: bool,
        /// Whether the tap has several queues, which is fixed when it is created. `None` accepts either kind.
        is_multi_queue: Option<bool>,
    },
    /// One VLAN of another interface.
    Vlan {
        id: u16,
        over: String,
    },
}

/// A bridge that is the gateway of its guests.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bridge {
    pub mac: Mac,
    pub addresses: BTreeSet<Ipv4Addr>,
    /// Addresses of guests that are on this host or have migrated from it, and of the nodes that it relays to. Each has
    /// a route of its own: another daemon here may have guests in the same subnet.
    pub routes: BTreeSet<Ipv4Addr>,
    /// Guests on other nodes, for whom the host answers ARP requests.
    pub neighbours: BTreeMap<Ipv4Addr, Mac>,
    /// Guests of other daemons on this host: the host answers for them, and routes packets to them.
    pub proxied: BTreeSet<Ipv4Addr>,
    /// Whether the host routes the packets of its guests, and reaches them from its own loopback addresses.
    pub is_router: bool,
}

/// A tunnel that carries frames to other nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tunnel {
    pub number: u32,
    pub local: IpAddr,
    /// Other nodes relay the connections of migrated guests to this MAC.
    pub mac: Mac,
    /// The node of each guest on another node, by the guest's MAC.
    pub guests: BTreeMap<Mac, IpAddr>,
    /// Whether the tunnel neither learns nor floods, so that it carries only frames to known guests.
    pub is_quiet: bool,
}

/// This node's connection to the other nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Underlay {
    /// The address of this node that other nodes know.
    pub local: IpAddr,
    /// MTU of the interface that has the address.
    pub mtu: u32,
}

/// Bytes that a tunnel adds to each packet.
const OVERHEAD_IPV4: u32 = 50;
const OVERHEAD_IPV6: u32 = 70;
/// Greatest MTU of guests: nodes may have larger frames on one side only, and guests of one network need one size.
const ETHERNET: u32 = 1500;

impl Underlay {
    /// The largest packet that a guest may send, so that it fits into a tunnel.
    pub fn guest_mtu(self) -> u32 {
        let overhead = if self.local.is_ipv4() { OVERHEAD_IPV4 } else { OVERHEAD_IPV6 };
        self.mtu.min(ETHERNET).saturating_sub(overhead)
    }
}

/// The interfaces that `wanted` needs. `owner` is the user that VMs run as.
pub fn devices(scope: Scope, wanted: &DesiredState, underlay: Underlay, owner: u32, lans: &Lans) -> Devices {
    let mut devices = Devices::new();
    for network in &wanted.networks {
        let (name, mtu) = match &network.kind {
            NetworkKind::Nat { .. } => (scope.bridge(network.number), underlay.guest_mtu()),
            NetworkKind::Lan(lan) => match lans.get(lan) {
                Some(place) => (place.bridge.clone(), place.mtu),
                None => continue,
            },
        };
        let part = |kind| Device { kind, mtu, is_up: true, bridge: Some(name.clone()), is_in_use: false };
        for port in &network.ports {
            let tap = Kind::Tap {
                owner,
                is_hairpin: !port.publish.is_empty(),
                is_multi_queue: port.is_multi_queue,
            };
            devices.insert(tap_name(scope, port.vm, port.index), part(tap));
        }
        if let NetworkKind::Lan(lan) = &network.kind {
            devices.extend(lans.get(lan).into_iter().flat_map(|place| place.devices.clone()));
            continue;
        }
        if let Some(tunnel) = tunnel(network, underlay, wanted.node) {
            devices.insert(scope.tunnel(network.number), part(Kind::Tunnel(tunnel)));
        }
        let bridge = Device { bridge: None, ..part(Kind::Bridge(bridge(network, underlay))) };
        devices.insert(name, bridge);
    }
    devices
}

/// The guests on other nodes, and the nodes to which connections are relayed.
fn remote(network: &Network) -> impl Iterator<Item = RemotePort> {
    let nodes = network.relays.iter().map(|relay| RemotePort {
        mac: network.node_mac(relay.node),
        ip: Some(network.next_hop(relay.node)),
        node: relay.address,
    });
    network.remote.iter().copied().chain(nodes)
}

fn bridge(network: &Network, underlay: Underlay) -> Bridge {
    let (near, far): (Vec<_>, Vec<_>) = remote(network).partition(|port| port.node == underlay.local);
    let proxied: BTreeSet<Ipv4Addr> = near.iter().filter_map(|port| port.ip).collect();
    let here = network.ports.iter().filter(|port| !port.is_incoming).filter_map(|port| port.ip);
    // The daemon that has a guest on this host also has the route to it.
    let departed = network.departed.iter().copied().filter(|ip| !proxied.contains(ip));
    let next_hops = network.relays.iter().map(|relay| network.next_hop(relay.node));
    Bridge {
        mac: network.gateway_mac(),
        addresses: network.gateway().into_iter().collect(),
        routes: here.chain(departed).chain(next_hops).collect(),
        neighbours: far.iter().filter_map(|port| Some((port.ip?, port.mac))).collect(),
        proxied,
        is_router: true,
    }
}

/// The tunnel of a network; none while no guest of the network is on another node.
fn tunnel(network: &Network, underlay: Underlay, node: u64) -> Option<Tunnel> {
    let reachable = remote(network).filter(|port| port.node.is_ipv4() == underlay.local.is_ipv4());
    // Several nodes on one host reach each other's guests by the host's routes.
    let guests: BTreeMap<Mac, IpAddr> =
        reachable.filter(|port| port.node != underlay.local).map(|port| (port.mac, port.node)).collect();
    let (number, mac) = (u32::from(network.number), network.node_mac(node));
    (!guests.is_empty()).then_some(Tunnel { number, local: underlay.local, mac, guests, is_quiet: true })
}
