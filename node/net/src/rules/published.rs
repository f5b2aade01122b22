//! Sends packets for a published port to its guest, or to the node of its guest.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::{IpNet, Ipv4Net};

use super::addresses::{Version, in_subnet, octets};
use super::matching::{ACCEPT, REGISTER, Rule, compare, is_published, load, rule};
use crate::desired::{DesiredState, LINK_LOCAL, Protocol};
use crate::listeners::Listeners;
use crate::nft::expression::{Expression, Header, Meta, Register};
use crate::nft::table::{Set, Type, joined};

pub const LOOPBACK: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(127, 0, 0, 0), 8);

/// IPv6 cannot route a packet with a loopback address, so this map exists only for IPv4.
const ON_LOOPBACK: &str = "published_on_loopback";
/// Maps each protocol to the IPv6 address of this node, if it has one.
const OWN_ADDRESS: &str = "own_address6";

/// The names of the maps and sets of one IP version.
struct Names {
    here: &'static str,
    to_node: &'static str,
    at_node: &'static str,
    gateways: &'static str,
}

fn names(version: Version) -> Names {
    let [here, to_node, at_node, gateways] = version.pick(
        ["published", "published_elsewhere", "elsewhere", "gateways"],
        ["published6", "published_elsewhere6", "elsewhere6", "gateways6"],
    );
    Names { here, to_node, at_node, gateways }
}

/// The set with the addresses of this host's gateways.
pub fn gateways(version: Version) -> &'static str {
    names(version).gateways
}

/// The key that [`protocol_and_port`] loads.
pub fn port_key(protocol: Protocol, port: u16) -> Vec<u8> {
    joined([&[protocol.number()], &port.to_be_bytes()])
}

pub fn protocol_and_port() -> [Expression; 2] {
    let port = Expression::Payload { header: Header::Transport, offset: 2, length: 2, to: Register(1) };
    [Expression::Meta { key: Meta::Protocol, to: REGISTER }, port]
}

/// A set for [`is_port_of`], with those of `ports` that have this version.
pub fn port_set(
    name: &'static str,
    version: Version,
    ports: impl Iterator<Item = (IpAddr, Protocol, u16)>,
) -> Set {
    let ports = ports.filter(|(ip, ..)| Version::of(*ip) == version);
    let keys = ports.map(|(ip, protocol, port)| joined([&octets(ip), &port_key(protocol, port)]));
    let key = vec![version.kind(), Type::Protocol, Type::Port];
    Set { name: name.into(), key, data: Vec::new(), elements: keys.map(|key| (key, Vec::new())).collect() }
}

/// Whether a set has the destination's address, protocol and port.
pub fn is_port_of(set: &'static str, version: Version) -> [Expression; 4] {
    let next = version.length() / 4;
    [
        load(Header::Network, version.destination(), version.length()),
        Expression::Meta { key: Meta::Protocol, to: Register(next) },
        Expression::Payload { header: Header::Transport, offset: 2, length: 2, to: Register(next + 1) },
        Expression::Lookup { set, from: REGISTER, is_map: false },
    ]
}

/// Whether the destination is an address of this host.
pub fn is_local() -> [Expression; 2] {
    [Expression::DestinationKind { to: REGISTER }, compare(&2_u32.to_ne_bytes())]
}

pub fn sets(wanted: &DesiredState, listeners: &Listeners, version: Version) -> Vec<Set> {
    let names = names(version);
    let here: Vec<_> = wanted
        .nat_guests()
        .flat_map(|(ip, port)| {
            port.publish.iter().map(move |one| ((one.protocol, one.node_port), ip, one.guest_port))
        })
        .collect();
    let far = wanted.published_elsewhere.iter();
    let far: Vec<_> = far.map(|far| ((far.protocol, far.node_port), far.node, far.node_port)).collect();
    let map = |name: &str, ports: &[((Protocol, u16), IpAddr, u16)], taken: &BTreeSet<(Protocol, u16)>| {
        let free = ports.iter().filter(|(port, ip, _)| Version::of(*ip) == version && !taken.contains(port));
        let elements = free.map(|((protocol, port), ip, to)| {
            (port_key(*protocol, *port), joined([&octets(*ip), &to.to_be_bytes()]))
        });
        let (key, data) = (vec![Type::Protocol, Type::Port], vec![version.kind(), Type::Port]);
        Set { name: name.into(), key, data, elements: elements.collect() }
    };
    let at_node = far.iter().filter(|(port, ..)| !listeners.outside.contains(port));
    let gateways = wanted.gateway_addresses().into_iter().filter(|ip| Version::of(*ip) == version);
    let gateways = gateways.map(|ip| (octets(ip), Vec::new())).collect();
    let mut sets = vec![
        map(names.here, &here, &listeners.outside),
        map(names.to_node, &far, &listeners.outside),
        port_set(
            names.at_node,
            version,
            at_node.map(|((protocol, port), node, _)| (*node, *protocol, *port)),
        ),
        Set { name: names.gateways.into(), key: vec![version.kind()], data: Vec::new(), elements: gateways },
    ];
    sets.push(match version {
        Version::V4 => map(ON_LOOPBACK, &here, &listeners.loopback),
        Version::V6 => own_address(wanted.ipv6_address),
    });
    sets
}

fn own_address(address: Option<Ipv6Addr>) -> Set {
    let element = |protocol: Protocol| Some((vec![protocol.number()], address?.octets().to_vec()));
    let elements = [Protocol::Tcp, Protocol::Udp].into_iter().filter_map(element).collect();
    Set { name: OWN_ADDRESS.into(), key: vec![Type::Protocol], data: vec![Type::Ipv6], elements }
}

/// Translates the destination of packets for a published port at any address of this host.
pub fn redirect(version: Version) -> Vec<Rule> {
    let (names, is_version, destination) = (names(version), version.matches(), version.destination());
    let to_gateway = [
        load(Header::Network, destination, version.length()),
        Expression::Lookup { set: names.gateways, from: REGISTER, is_map: false },
    ];
    let send = |set| {
        let (port, is_ipv6) = (Register(version.length() / 4), version == Version::V6);
        let to = Expression::SendTo { address: REGISTER, port, is_ipv6 };
        rule([&protocol_and_port(), &[Expression::Lookup { set, from: REGISTER, is_map: true }, to]])
    };
    let not_routed: Vec<IpNet> =
        version.pick(vec![LOOPBACK.into()], vec![IpAddr::V6(Ipv6Addr::LOCALHOST).into(), LINK_LOCAL.into()]);
    let is_routed: Rule =
        not_routed.into_iter().flat_map(|subnet| in_subnet(destination, subnet, false)).collect();
    let mut rules = vec![
        // Guests reach the services of their gateway there: DHCP and DNS.
        rule([&is_version, &to_gateway, &ACCEPT]),
        rule([&is_version, &is_local(), &is_routed, &send(names.here)]),
        rule([&is_version, &is_local(), &is_routed, &send(names.to_node)]),
    ];
    if version == Version::V4 {
        rules.push(rule([&is_version, &in_subnet(destination, LOOPBACK, true), &send(ON_LOOPBACK)]));
    }
    rules
}

/// Makes the replies from another node return through this one.
pub fn translate_to_node(version: Version) -> Vec<Rule> {
    let to_node = rule([&version.matches(), &is_published(), &is_port_of(names(version).at_node, version)]);
    let preferred = (version == Version::V6).then(|| rule([&to_node, &from_own_address(None)]));
    preferred.into_iter().chain([rule([&to_node, &[Expression::Masquerade { ports: None }]])]).collect()
}

/// The kernel could choose a temporary IPv6 address, by which the other node would not recognise this one.
pub fn from_own_address(ports: Option<(Register, Register)>) -> [Expression; 3] {
    [
        Expression::Meta { key: Meta::Protocol, to: REGISTER },
        Expression::Lookup { set: OWN_ADDRESS, from: REGISTER, is_map: true },
        Expression::SendFromIpv6 { address: REGISTER, ports },
    ]
}
