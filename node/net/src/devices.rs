//! Network interfaces that Holm makes on a host, with their settings. Wanted and existing interfaces have the same
//! types, so that a comparison gives the steps between them.

mod nat;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

use ipnet::IpNet;

use crate::desired::{DesiredState, Kind as NetworkKind, Mac, Network};
use crate::lan::Lans;
use crate::mesh;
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
    pub addresses: BTreeSet<IpAddr>,
    /// Addresses of guests that are on this host or have migrated from it, and of the nodes that it relays to. Each has
    /// a route of its own: another daemon here may have guests in the same subnet.
    pub routes: BTreeSet<Ipv4Addr>,
    /// The IPv6 addresses of the same guests, and their extra addresses. Other bridges may have routes to these too.
    pub shared_routes: BTreeSet<IpNet>,
    /// Guests on other nodes, for whom the host answers ARP requests and neighbour solicitations.
    pub neighbours: BTreeMap<IpAddr, Mac>,
    /// Guests of other daemons on this host: the host answers for them, and routes packets to them.
    pub proxied: BTreeSet<IpAddr>,
    /// Whether the host routes the packets of its guests, and reaches them from its own loopback addresses.
    pub is_router: bool,
    pub is_ipv6_router: bool,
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
    /// The nodes that receive broadcasts, and frames for unknown MACs.
    pub floods_to: BTreeSet<IpAddr>,
    /// None if the tunnel is only partly configured.
    pub mode: Option<TunnelMode>,
}

/// How a tunnel finds the node for a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TunnelMode {
    /// The tunnel neither learns nor floods, so it carries only frames to known guests.
    Quiet,
    /// The tunnel also works like a switch, because only the guests decide where an extra address is.
    Flooding,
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
    /// The largest packet that a guest of a `nat` network may send, so that it fits into the tunnel.
    pub fn guest_mtu(self, network: &Network) -> u32 {
        let overhead = match (network.mesh_address, self.local) {
            (Some(_), _) => mesh::OVERHEAD_BYTES + OVERHEAD_IPV4,
            (None, IpAddr::V4(_)) => OVERHEAD_IPV4,
            (None, IpAddr::V6(_)) => OVERHEAD_IPV6,
        };
        self.mtu.min(ETHERNET).saturating_sub(overhead)
    }

    /// The address from which the tunnel of a network sends.
    pub fn tunnel_address(self, network: &Network) -> IpAddr {
        network.mesh_address.map_or(self.local, IpAddr::V4)
    }
}

/// The interfaces that `wanted` needs. `owner` is the user of the daemon.
pub fn devices(scope: Scope, wanted: &DesiredState, underlay: Underlay, owner: u32, lans: &Lans) -> Devices {
    let mut devices = Devices::new();
    for network in &wanted.networks {
        let (name, mtu) = match &network.kind {
            NetworkKind::Nat { .. } => (scope.bridge(network.number), underlay.guest_mtu(network)),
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
        let local = underlay.tunnel_address(network);
        if let Some(tunnel) = nat::tunnel(network, local, wanted.node) {
            devices.insert(scope.tunnel(network.number), part(Kind::Tunnel(tunnel)));
        }
        let bridge = Device { bridge: None, ..part(Kind::Bridge(nat::bridge(network, local))) };
        devices.insert(name, bridge);
    }
    devices
}

/// The tap that each port has while its network is not available. The guest then has its interface, and can be connected
/// later without a restart.
pub fn unconnected_taps(scope: Scope, wanted: &DesiredState, owner: u32, found: &Devices) -> Devices {
    let mut taps = Devices::new();
    for network in &wanted.networks {
        // A bridge that Holm has made for this LAN may still work. Any other one may lead to another LAN.
        let own = network.lan().filter(|lan| lan.vlan.is_none()).map(|lan| scope.lan(&lan.device));
        for port in &network.ports {
            let name = tap_name(scope, port.vm, port.index);
            let open = found.get(&name).filter(|tap| tap.is_in_use);
            let tap = Device {
                kind: Kind::Tap { owner, is_hairpin: false, is_multi_queue: port.is_multi_queue },
                mtu: found.get(&name).map_or(ETHERNET, |tap| tap.mtu),
                is_up: true,
                bridge: open.filter(|tap| tap.bridge == own).and(own.clone()),
                is_in_use: false,
            };
            taps.insert(name, tap);
        }
    }
    taps
}
