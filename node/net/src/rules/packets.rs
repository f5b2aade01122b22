//! Translates addresses, publishes ports and separates networks.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use ipnet::Ipv4Net;

use super::matching::{
    ACCEPT, DROP, REGISTER, Rule, comes_through, compare, connection, differ, is_udp_to, leaves_through,
    load, rule,
};
use super::{HostFacts, tunnels};
use crate::desired::{DesiredState, Kind, Network, Port, Protocol, Publish};
use crate::listeners::Listeners;
use crate::names::{BRIDGES, Scope};
use crate::nft::expression::{Connection, Expression, Header, Meta, Register};
use crate::nft::table::{Chain, Family, Hook, HookPoint, Set, Table, Type, interface, joined};

/// Maps and sets of the table of packets.
const PUBLISHED: &str = "published";
const PUBLISHED_ON_LOOPBACK: &str = "published_on_loopback";
const PUBLISHED_ELSEWHERE: &str = "published_elsewhere";
const ELSEWHERE: &str = "elsewhere";
const GATEWAYS: &str = "gateways";
const SERVICES: &str = "services";
const OWN_SERVICES: &str = "own_services";

pub(super) fn is_ipv4() -> [Expression; 2] {
    [Expression::Meta { key: Meta::Family, to: REGISTER }, compare(&[2])]
}

pub(super) fn in_subnet(offset: u8, subnet: Ipv4Net, is_inside: bool) -> [Expression; 3] {
    let network = subnet.network().octets();
    let mask = Expression::Mask { register: REGISTER, mask: subnet.netmask().octets().to_vec() };
    [load(Header::Network, offset, 4), mask, if is_inside { compare(&network) } else { differ(&network) }]
}

const LOOPBACK: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(127, 0, 0, 0), 8);
pub(super) const SOURCE: u8 = 12;
pub(super) const DESTINATION: u8 = 16;

fn is_known() -> [Expression; 3] {
    const ESTABLISHED_OR_RELATED: u32 = 2 | 4;
    connection(Connection::State, ESTABLISHED_OR_RELATED)
}

fn is_published() -> [Expression; 3] {
    const DESTINATION_TRANSLATED: u32 = 1 << 5;
    connection(Connection::Status, DESTINATION_TRANSLATED)
}

/// Loads protocol and destination port, by which published ports are looked up.
fn protocol_and_port() -> [Expression; 2] {
    let port = Expression::Payload { header: Header::Transport, offset: 2, length: 2, to: Register(1) };
    [Expression::Meta { key: Meta::Protocol, to: REGISTER }, port]
}

/// The table for packets that this host routes, sends or receives.
pub fn packets(scope: Scope, wanted: &DesiredState, circumstances: &HostFacts) -> Table {
    let nat: Vec<(&Network, Ipv4Net)> = wanted
        .networks
        .iter()
        .filter_map(|network| match network.kind {
            Kind::Nat { subnet } => Some((network, subnet)),
            Kind::Lan(_) => None,
        })
        .collect();
    let chain = |name, kind, point, priority, rules| Chain {
        name,
        hook: Some(Hook { kind, point, priority }),
        rules,
    };
    let mut table = Table {
        family: Family::Inet,
        name: scope.table(),
        sets: packet_sets(wanted, &nat, circumstances),
        chains: vec![
            chain("guard", "filter", HookPoint::Prerouting, -300, guard(scope)),
            chain("publish", "nat", HookPoint::Prerouting, -100, publish()),
            chain("publish_to_host", "nat", HookPoint::Output, -100, publish()),
            chain("translate", "nat", HookPoint::Postrouting, 100, translate(scope, &nat)),
            chain(
                "input",
                "filter",
                HookPoint::Input,
                0,
                vec![rule([&comes_through(&scope.bridges()), &is_ipv4(), &is_udp_to(67), &DROP])],
            ),
            chain("forward", "filter", HookPoint::Forward, 0, forward(scope, &nat, circumstances)),
            chain("relayed_frames", "filter", HookPoint::Forward, 0, tunnels::not_relayed(scope)),
        ],
    };
    if let Some(tunnels) = &circumstances.tunnels {
        table.sets.push(tunnels.members());
        table.chains.push(chain("tunnels", "filter", HookPoint::Input, 0, tunnels.rules()));
    }
    table
}

fn packet_sets(wanted: &DesiredState, nat: &[(&Network, Ipv4Net)], circumstances: &HostFacts) -> Vec<Set> {
    let key = |protocol: Protocol, port: u16| joined([&[protocol.number()], &port.to_be_bytes()]);
    let Listeners { outside, loopback } = &circumstances.listeners;
    let of_port = |port: &Port| -> Vec<(Publish, Ipv4Addr)> {
        port.ip.map(|ip| port.publish.iter().map(|publish| (*publish, ip)).collect()).unwrap_or_default()
    };
    let published = |taken: &BTreeSet<(Protocol, u16)>| {
        let here = nat.iter().flat_map(|(network, _)| &network.ports).flat_map(of_port);
        let free = here.filter(|(publish, _)| !taken.contains(&(publish.protocol, publish.node_port)));
        let published = free.map(|(publish, ip)| {
            let to = joined([&ip.octets(), &publish.guest_port.to_be_bytes()]);
            (key(publish.protocol, publish.node_port), to)
        });
        published.collect()
    };
    let elsewhere = || {
        let far = wanted.published_elsewhere.iter();
        far.filter(|far| !outside.contains(&(far.protocol, far.node_port)))
    };
    let to_node = elsewhere().map(|far| {
        let to = joined([&far.node.octets(), &far.node_port.to_be_bytes()]);
        (key(far.protocol, far.node_port), to)
    });
    let translated = elsewhere().map(|far| {
        let port = far.node_port.to_be_bytes();
        (joined([&far.node.octets(), &[far.protocol.number()], &port]), Vec::new())
    });
    let gateways =
        nat.iter().filter_map(|(network, _)| Some((network.gateway()?.octets().to_vec(), Vec::new())));
    let services = wanted.services.iter().map(|service| {
        let port = service.port.to_be_bytes();
        (joined([&service.node.octets(), &[service.protocol.number()], &port]), Vec::new())
    });
    let own_services = wanted.services.iter().filter(|service| service.is_here);
    let own_services = own_services.map(|service| (key(service.protocol, service.port), Vec::new()));
    let set = |name, key: &[Type], data: &[Type], elements: BTreeMap<_, _>| Set {
        name,
        key: key.to_vec(),
        data: data.to_vec(),
        elements,
    };
    let (port, to) = ([Type::Protocol, Type::Port], [Type::Ipv4, Type::Port]);
    vec![
        set(PUBLISHED, &port, &to, published(outside)),
        set(PUBLISHED_ON_LOOPBACK, &port, &to, published(loopback)),
        set(PUBLISHED_ELSEWHERE, &port, &to, to_node.collect()),
        set(ELSEWHERE, &[Type::Ipv4, Type::Protocol, Type::Port], &[], translated.collect()),
        set(GATEWAYS, &[Type::Ipv4], &[], gateways.collect()),
        set(SERVICES, &[Type::Ipv4, Type::Protocol, Type::Port], &[], services.collect()),
        set(OWN_SERVICES, &port, &[], own_services.collect()),
    ]
}

/// Drops packets to addresses that no guest may reach, before any address is translated: the host's own loopback
/// addresses, to which Holm's bridges lead for the sake of published ports, and the daemons of all nodes.
fn guard(scope: Scope) -> Vec<Rule> {
    let from_guests = comes_through(&scope.bridges());
    let to_loopback = in_subnet(DESTINATION, LOOPBACK, true);
    let is_own = Expression::Lookup { set: OWN_SERVICES, from: REGISTER, is_map: false };
    vec![
        rule([&from_guests, &is_ipv4(), &to_loopback, &DROP]),
        rule([&from_guests, &is_ipv4(), &is_local(), &protocol_and_port(), &[is_own], &DROP]),
        rule([&from_guests, &is_ipv4(), &is_port_of(SERVICES), &DROP]),
    ]
}

/// Whether the destination is an address of this host.
fn is_local() -> [Expression; 2] {
    [Expression::DestinationKind { to: REGISTER }, compare(&2_u32.to_ne_bytes())]
}

/// Whether a set has the destination's address, protocol and port.
fn is_port_of(set: &'static str) -> [Expression; 4] {
    [
        load(Header::Network, DESTINATION, 4),
        Expression::Meta { key: Meta::Protocol, to: Register(1) },
        Expression::Payload { header: Header::Transport, offset: 2, length: 2, to: Register(2) },
        Expression::Lookup { set, from: REGISTER, is_map: false },
    ]
}

/// Sends packets for a published port at any address of this host to its guest.
fn publish() -> Vec<Rule> {
    let local = is_local();
    let to_gateway = [
        load(Header::Network, DESTINATION, 4),
        Expression::Lookup { set: GATEWAYS, from: REGISTER, is_map: false },
    ];
    let send = |set| {
        let to = Expression::SendTo { address: REGISTER, port: Register(1) };
        [Expression::Lookup { set, from: REGISTER, is_map: true }, to]
    };
    let [to_loopback, not_to_loopback] =
        [true, false].map(|is_inside| in_subnet(DESTINATION, LOOPBACK, is_inside));
    vec![
        // Guests reach the services of their gateway there: DHCP and DNS.
        rule([&is_ipv4(), &to_gateway, &ACCEPT]),
        rule([&is_ipv4(), &local, &not_to_loopback, &protocol_and_port(), &send(PUBLISHED)]),
        rule([&is_ipv4(), &local, &not_to_loopback, &protocol_and_port(), &send(PUBLISHED_ELSEWHERE)]),
        rule([&is_ipv4(), &to_loopback, &protocol_and_port(), &send(PUBLISHED_ON_LOOPBACK)]),
    ]
}

/// Gives packets a source address to which the answer can return.
fn translate(scope: Scope, nat: &[(&Network, Ipv4Net)]) -> Vec<Rule> {
    let to_other_node = is_port_of(ELSEWHERE);
    let masquerade = [Expression::Masquerade];
    let from_loopback = in_subnet(SOURCE, LOOPBACK, true);
    let mut rules = vec![
        rule([&is_ipv4(), &is_published(), &to_other_node, &masquerade]),
        rule([&leaves_through(&scope.bridges()), &is_ipv4(), &from_loopback, &masquerade]),
    ];
    let outwards = [Expression::Meta { key: Meta::InterfaceOut, to: REGISTER }, differ(BRIDGES.as_bytes())];
    for (network, subnet) in nat {
        let bridge = scope.bridge(network.number);
        let back = [Expression::Meta { key: Meta::InterfaceOut, to: REGISTER }, compare(&interface(&bridge))];
        let from = in_subnet(SOURCE, *subnet, true);
        rules.push(rule([
            &outwards,
            &is_ipv4(),
            &from,
            &in_subnet(DESTINATION, *subnet, false),
            &masquerade,
        ]));
        // A guest calls a published port of its own network: the answer has to return through this host.
        rules.push(rule([&back, &is_ipv4(), &from, &is_published(), &masquerade]));
    }
    rules
}

/// Separates networks from each other, and lets callers from outside reach a guest only by a published port.
fn forward(scope: Scope, nat: &[(&Network, Ipv4Net)], circumstances: &HostFacts) -> Vec<Rule> {
    let from = |bridge: &str| {
        [Expression::Meta { key: Meta::InterfaceIn, to: REGISTER }, compare(&interface(bridge))]
    };
    let mut rules = Vec::new();
    for (network, subnet) in nat {
        let bridge = scope.bridge(network.number);
        let to = [Expression::Meta { key: Meta::InterfaceOut, to: REGISTER }, compare(&interface(&bridge))];
        // Accept packets within a network: some hosts apply their firewall to bridged packets too, and several daemons
        // on one host route between their bridges.
        rules.push(rule([&from(&bridge), &is_ipv4(), &in_subnet(DESTINATION, *subnet, true), &ACCEPT]));
        rules.push(rule([
            &comes_through(BRIDGES),
            &to,
            &is_ipv4(),
            &in_subnet(SOURCE, *subnet, true),
            &ACCEPT,
        ]));
    }
    let into = leaves_through(&scope.bridges());
    rules.push(rule([&into, &is_known(), &ACCEPT]));
    rules.push(rule([&into, &is_published(), &ACCEPT]));
    rules.push(rule([&into, &[Expression::Reject]]));
    let to_others = [Expression::Meta { key: Meta::InterfaceOut, to: REGISTER }, differ(BRIDGES.as_bytes())];
    for name in &circumstances.routing_for_us {
        rules.push(rule([&from(name), &to_others, &is_published(), &ACCEPT]));
        rules.push(rule([&from(name), &to_others, &DROP]));
    }
    rules
}
