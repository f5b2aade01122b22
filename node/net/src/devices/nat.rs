//! The bridge and the tunnel of a `nat` network. `local` is the address from which the tunnel sends.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ipnet::IpNet;

use super::{Bridge, Tunnel, TunnelMode};
use crate::desired::{Network, Port, RemotePort};
use crate::mesh;

/// The guests on other nodes, and the nodes to which connections are relayed.
fn remote(network: &Network) -> impl Iterator<Item = RemotePort> {
    let nodes = network.relays.iter().map(|relay| RemotePort {
        mac: network.node_mac(relay.node),
        ip: Some(network.next_hop(relay.node)),
        node: relay.address,
    });
    network.remote.iter().copied().chain(nodes)
}

pub fn bridge(network: &Network, local: IpAddr) -> Bridge {
    let (near, far): (Vec<_>, Vec<_>) = remote(network).partition(|port| port.node == local);
    let proxied: BTreeSet<IpAddr> =
        near.iter().flat_map(|port| network.addresses_of(port.mac, port.ip)).collect();
    let neighbours = far.iter().flat_map(|port| {
        let addresses = network.addresses_of(port.mac, port.ip).chain(network.link_local_of(port.mac));
        addresses.map(|ip| (ip, port.mac))
    });
    let here = || network.ports.iter().filter(|port| !port.is_incoming);
    // The daemon that has a guest on this host also has the route to it.
    let departed = || network.departed.iter().copied().filter(|ip| !proxied.contains(&IpAddr::V4(*ip)));
    let next_hops = network.relays.iter().map(|relay| network.next_hop(relay.node));
    let ipv6 = here().filter_map(|port| network.ipv6_of(port.mac));
    let ipv6 = ipv6.chain(departed().filter_map(|ip| network.ipv6_of_guest(ip)));
    let extra = here().flat_map(|port| routed_extra_addresses(network, port));
    Bridge {
        mac: network.gateway_mac(),
        addresses: network.gateway_addresses().collect(),
        routes: here().filter_map(|port| port.ip).chain(departed()).chain(next_hops).collect(),
        shared_routes: ipv6.map(|ip| IpAddr::V6(ip).into()).chain(extra).collect(),
        neighbours: neighbours.collect(),
        proxied,
        is_router: true,
        is_ipv6_router: network.subnet6.is_some(),
    }
}

/// The port's extra addresses within the network's subnets. A route to any others would divert the host's own traffic.
fn routed_extra_addresses(network: &Network, port: &Port) -> impl Iterator<Item = IpNet> {
    port.options.extra_addresses.iter().flat_map(|extra| {
        network.subnets().filter_map(|subnet| match subnet.contains(&extra.subnet) {
            true => Some(extra.subnet),
            false => extra.subnet.contains(&subnet).then_some(subnet),
        })
    })
}

/// The tunnel of a network; none while no guest of the network is on another node.
pub fn tunnel(network: &Network, local: IpAddr, node: u64) -> Option<Tunnel> {
    let is_reachable = |node: IpAddr| match network.mesh_address {
        // Any other address would be reached in plain text.
        Some(_) => IpNet::V4(mesh::SUBNET).contains(&node),
        None => node.is_ipv4() == local.is_ipv4(),
    };
    // Several nodes on one host reach each other's guests by the host's routes.
    let far = remote(network).filter(|port| port.node != local && is_reachable(port.node));
    let guests: BTreeMap<_, _> = far.map(|port| (port.mac, port.node)).collect();
    let (mode, floods_to) = match network.extra_addresses.is_empty() {
        true => (TunnelMode::Quiet, BTreeSet::new()),
        false => (TunnelMode::Flooding, guests.values().copied().collect()),
    };
    let (number, mac) = (u32::from(network.number), network.node_mac(node));
    (!guests.is_empty()).then_some(Tunnel { number, local, mac, guests, floods_to, mode: Some(mode) })
}
