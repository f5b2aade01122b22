//! The addresses, routes, neighbours and forwarding entries of an interface, as netlink messages. `number` is the index
//! of the interface.

use std::net::IpAddr;

use ipnet::IpNet;
use netlink_packet_route::AddressFamily;
use netlink_packet_route::address::{AddressAttribute, AddressFlags, AddressMessage};
use netlink_packet_route::neighbour::{
    NeighbourAddress, NeighbourAttribute, NeighbourFlags, NeighbourMessage, NeighbourState,
};
use netlink_packet_route::route::{
    RouteAddress, RouteAttribute, RouteMessage, RouteProtocol, RouteScope, RouteType,
};

use crate::desired::Mac;

/// The MAC of a tunnel's forwarding entries for frames that have no entry of their own.
pub const EVERY_MAC: Mac = [0; 6];

fn family(ip: IpAddr) -> AddressFamily {
    if ip.is_ipv4() { AddressFamily::Inet } else { AddressFamily::Inet6 }
}

fn destination(ip: IpAddr) -> NeighbourAttribute {
    NeighbourAttribute::Destination(match ip {
        IpAddr::V4(ip) => NeighbourAddress::Inet(ip),
        IpAddr::V6(ip) => NeighbourAddress::Inet6(ip),
    })
}

pub fn address(number: u32, ip: IpAddr) -> AddressMessage {
    let mut address = AddressMessage::default();
    address.header.family = family(ip);
    address.header.prefix_len = match ip {
        IpAddr::V4(_) => 32,
        IpAddr::V6(ip) if ip.is_unicast_link_local() => 64,
        IpAddr::V6(_) => 128,
    };
    address.header.index = number;
    address.attributes = vec![AddressAttribute::Local(ip), AddressAttribute::Address(ip)];
    // A gateway has the same address on every node.
    address.attributes.extend(ip.is_ipv6().then_some(AddressAttribute::Flags(AddressFlags::NoDad)));
    address
}

pub fn route(number: u32, to: IpNet) -> RouteMessage {
    const MAIN: u8 = 254;
    let mut route = RouteMessage::default();
    route.header.address_family = family(to.addr());
    route.header.destination_prefix_length = to.prefix_len();
    route.header.table = MAIN;
    route.header.protocol = RouteProtocol::Static;
    route.header.scope = RouteScope::Link;
    route.header.kind = RouteType::Unicast;
    let to = match to.network() {
        IpAddr::V4(ip) => RouteAddress::Inet(ip),
        IpAddr::V6(ip) => RouteAddress::Inet6(ip),
    };
    route.attributes = vec![RouteAttribute::Destination(to), RouteAttribute::Oif(number)];
    route
}

/// The metric of a bridge's shared routes. It differs between bridges, so that their routes do not replace each other.
pub fn shared_metric(number: u32) -> u32 {
    number.saturating_add(1024)
}

pub fn shared_route(number: u32, to: IpNet) -> RouteMessage {
    let mut route = route(number, to);
    route.attributes.push(RouteAttribute::Priority(shared_metric(number)));
    route
}

pub fn neighbour(number: u32, ip: IpAddr, mac: Option<Mac>) -> NeighbourMessage {
    let mut neighbour = NeighbourMessage::default();
    neighbour.header.family = family(ip);
    neighbour.header.ifindex = number;
    neighbour.header.state = NeighbourState::Permanent;
    neighbour.attributes = vec![destination(ip)];
    neighbour.attributes.extend(mac.map(|mac| NeighbourAttribute::LinkLayerAddress(mac.to_vec())));
    neighbour
}

pub fn proxy(number: u32, ip: IpAddr) -> NeighbourMessage {
    let mut proxy = neighbour(number, ip, None);
    proxy.header.flags = NeighbourFlags::Proxy;
    proxy
}

/// The forwarding entry of a guest: the bridge needs it to find the port, and the tunnel to find the node.
pub fn guest(number: u32, mac: Mac, node: IpAddr) -> NeighbourMessage {
    let mut entry = NeighbourMessage::default();
    entry.header.family = AddressFamily::Bridge;
    entry.header.ifindex = number;
    // The entry is neither verified nor forgotten. iproute2 calls that static.
    entry.header.state = NeighbourState::NoArp | NeighbourState::Reachable;
    entry.header.flags = NeighbourFlags::Own | NeighbourFlags::Controller;
    entry.attributes = vec![NeighbourAttribute::LinkLayerAddress(mac.to_vec()), destination(node)];
    entry
}

/// The entry by which a tunnel copies broadcasts, and frames for unknown MACs, to a node.
pub fn flood(number: u32, node: IpAddr) -> NeighbourMessage {
    let mut entry = guest(number, EVERY_MAC, node);
    entry.header.flags = NeighbourFlags::Own;
    entry
}
