//! Keeps the guests of isolated networks away from the services of all nodes, and from the source ports that servers trust.
//!
//! A program on a host keeps its port even if a VM publishes it, and another node cannot know that. Guests therefore call published
//! ports from [`CALLER_PORTS`], which no node uses by default, and the called node does not pass such a connection to a program.

use std::collections::BTreeSet;
use std::net::IpAddr;

use holm_model::allowance::FIRST_SOURCE_PORT;
use holm_model::security_group::{ICMP, ICMPV6, SCTP, TCP, UDP};

use super::addresses::{Version, in_subnet, octets};
use super::matching::{
    ACCEPT, DROP, REGISTER, Rule, compare, connection, is_published, is_udp_to, load, rule,
};
use super::published::{self, is_local, port_key, protocol_and_port};
use super::sources::set;
use crate::desired::{DesiredState, Protocol};
use crate::listeners::Listeners;
use crate::names::Scope;
use crate::nft::expression::{Connection, Expression, Header, Meta, Register, Verdict};
use crate::nft::table::{Chain, Hook, HookPoint, Set, Type, interface, joined};

/// Below the ports that Linux gives to a host's own connections, and above those of most servers.
const CALLER_PORTS: (u16, u16) = (20_000, 32_767);
const VERSIONS: [Version; 2] = [Version::V4, Version::V6];

const ISOLATED: &str = "isolated";
const HOST_SERVICES: &str = "host_services";
const ALL_PUBLISHED: &str = "published_anywhere";
/// The published ports that a program or a container of this host has.
const TAKEN: &str = "published_but_taken";

/// Chains. The first accepts the traffic that needs no published port, and the second accepts or drops every packet.
const ALWAYS_OPEN: &str = "always_open";
const TO_NODE: &str = "to_node";

fn nodes(version: Version) -> &'static str {
    version.pick("nodes", "nodes6")
}

fn publishing(version: Version) -> &'static str {
    version.pick("publishing_nodes", "publishing_nodes6")
}

fn is_needed(wanted: &DesiredState) -> bool {
    wanted.isolated_networks().next().is_some() || !wanted.nodes.published.is_empty()
}

pub fn sets(scope: Scope, wanted: &DesiredState, listeners: &Listeners) -> Vec<Set> {
    if !is_needed(wanted) {
        return Vec::new();
    }
    let bridges =
        || wanted.isolated_networks().map(|(it, rules)| (interface(&scope.bridge(it.number)), rules));
    let services = bridges().flat_map(|(bridge, rules)| {
        rules.host_services.iter().map(move |(protocol, port)| joined([&bridge, &port_key(*protocol, *port)]))
    });
    let published = wanted.nodes.published.iter().map(|(protocol, port)| port_key(*protocol, *port));
    let taken = wanted.nodes.published.intersection(&listeners.outside);
    let mut sets = vec![
        set(TAKEN, &[Type::Protocol, Type::Port], taken.map(|(protocol, port)| port_key(*protocol, *port))),
        set(ISOLATED, &[Type::Interface], bridges().map(|(bridge, _)| bridge.to_vec())),
        set(HOST_SERVICES, &[Type::Interface, Type::Protocol, Type::Port], services),
        set(ALL_PUBLISHED, &[Type::Protocol, Type::Port], published),
    ];
    for version in VERSIONS {
        let addresses = |name: &str, all: &BTreeSet<IpAddr>| {
            set(
                name,
                &[version.kind()],
                all.iter().filter(|ip| Version::of(**ip) == version).map(|ip| octets(*ip)),
            )
        };
        sets.push(addresses(nodes(version), &wanted.nodes.addresses));
        sets.push(addresses(publishing(version), &wanted.nodes.publishing));
    }
    sets
}

pub fn chains(wanted: &DesiredState) -> Vec<Chain> {
    if !is_needed(wanted) {
        return Vec::new();
    }
    let hooked = |name, point, priority, rules| Chain {
        name,
        hook: Some(Hook { kind: "filter", point, priority }),
        rules,
    };
    let at_nodes = VERSIONS.map(|version| has_address(version, version.destination(), nodes(version)));
    let arriving = [is_local().to_vec()].into_iter().chain(at_nodes);
    let arriving = arriving.map(|target| rule([&from_isolated(), &target, &jump(TO_NODE)]));
    let arriving = arriving.chain(from_other_guests().map(|call| rule([&to_taken_port(), &call, &DROP])));
    vec![
        Chain { name: ALWAYS_OPEN, hook: None, rules: always_open(wanted) },
        Chain { name: TO_NODE, hook: None, rules: to_node() },
        // After the relays and before any translation, which could lead to a container of the host.
        hooked("isolate", HookPoint::Prerouting, -140, arriving.collect()),
        hooked("isolate_host", HookPoint::Input, 0, to_programs()),
    ]
}

fn jump(chain: &'static str) -> [Expression; 1] {
    [Expression::Verdict(Verdict::Jump(chain))]
}

fn is_in(set: &'static str) -> [Expression; 1] {
    [Expression::Lookup { set, from: REGISTER, is_map: false }]
}

fn from_isolated() -> Rule {
    rule([&[Expression::Meta { key: Meta::InterfaceIn, to: REGISTER }], &is_in(ISOLATED)])
}

fn has_address(version: Version, offset: u8, set: &'static str) -> Rule {
    rule([&version.matches(), &[load(Header::Network, offset, version.length())], &is_in(set)])
}

fn has_protocol(number: u8) -> [Expression; 2] {
    [Expression::Meta { key: Meta::Protocol, to: REGISTER }, compare(&[number])]
}

fn to_published_port() -> Rule {
    rule([&protocol_and_port(), &is_in(ALL_PUBLISHED)])
}

fn to_taken_port() -> Rule {
    rule([&protocol_and_port(), &is_in(TAKEN), &is_local()])
}

/// The conditions for the calls of the guests of other nodes.
fn from_other_guests() -> [Rule; 2] {
    let (first, last) = (CALLER_PORTS.0.to_be_bytes().into(), CALLER_PORTS.1.to_be_bytes().into());
    let from_caller_port = [load(Header::Transport, 0, 2), Expression::Range { first, last }];
    let is_call = [Expression::Connection { key: Connection::Direction, to: REGISTER }, compare(&[0])];
    VERSIONS.map(|version| {
        rule([&is_call, &from_caller_port, &has_address(version, version.source(), nodes(version))])
    })
}

fn is_reply() -> [Expression; 2] {
    [Expression::Connection { key: Connection::Direction, to: REGISTER }, compare(&[1])]
}

fn to_allowed_service() -> Rule {
    let key = [
        Expression::Meta { key: Meta::InterfaceIn, to: REGISTER },
        Expression::Meta { key: Meta::Protocol, to: Register(4) },
        Expression::Payload { header: Header::Transport, offset: 2, length: 2, to: Register(5) },
    ];
    rule([&key, &is_in(HOST_SERVICES)])
}

/// A guest's own established connections do not pass, so a revoked allowance takes effect at once.
fn always_open(wanted: &DesiredState) -> Vec<Rule> {
    const RELATED: u32 = 4;
    let icmp = |protocol, first: u8, last: u8| {
        let types = Expression::Range { first: vec![first], last: vec![last] };
        rule([&has_protocol(protocol), &[load(Header::Transport, 0, 1), types]])
    };
    // For IPv6, ping is followed by the discovery of listeners, routers and neighbours.
    let mut open = vec![icmp(ICMP, 8, 8), icmp(ICMPV6, 128, 136), icmp(ICMPV6, 143, 143)];
    open.extend([is_reply().to_vec(), connection(Connection::State, RELATED).to_vec(), to_allowed_service()]);
    for version in Version::used_by(wanted) {
        let to_gateway = has_address(version, version.destination(), published::gateways(version));
        let port = [load(Header::Transport, 2, 2), compare(&53_u16.to_be_bytes())];
        open.extend(
            [Protocol::Udp, Protocol::Tcp].map(|it| rule([&to_gateway, &has_protocol(it.number()), &port])),
        );
    }
    // With `br_netfilter`, the renewal of a lease comes here before it reaches the DHCP server.
    open.push(rule([
        &has_address(Version::V4, Version::V4.destination(), published::gateways(Version::V4)),
        &is_udp_to(67),
    ]));
    open.iter().map(|condition| rule([condition, &ACCEPT])).collect()
}

fn to_node() -> Vec<Rule> {
    let others = VERSIONS.map(|version| has_address(version, version.destination(), publishing(version)));
    let publishers = [is_local().to_vec()].into_iter().chain(others);
    let published = publishers.map(|node| rule([&to_published_port(), &node, &ACCEPT]));
    [jump(ALWAYS_OPEN).to_vec(), rule([&to_taken_port(), &DROP])]
        .into_iter()
        .chain(published)
        .chain([DROP.to_vec()])
        .collect()
}

/// Covers broadcasts, multicasts, and the published ports that this host does not forward.
fn to_programs() -> Vec<Rule> {
    let mut rules = vec![
        rule([&from_isolated(), &jump(ALWAYS_OPEN)]),
        // While the daemon is down, DNS queries go to the host's resolver, which can be on this host.
        rule([&from_isolated(), &is_published(), &ACCEPT]),
        rule([&from_isolated(), &DROP]),
    ];
    rules.extend(from_other_guests().map(|call| rule([&to_published_port(), &call, &DROP])));
    rules
}

/// The translations that choose a source port. They precede all others.
pub fn translate(wanted: &DesiredState, outwards: &[Expression]) -> Vec<Rule> {
    let mut rules = Vec::new();
    for (network, isolation) in wanted.isolated_networks() {
        for subnet in network.subnets() {
            let version = Version::of(subnet.addr());
            let from = rule([outwards, &version.matches(), &in_subnet(version.source(), subnet, true)]);
            let ports = |(first, last): (u16, u16)| {
                [(first, Register(4)), (last, Register(5))]
                    .map(|(port, to)| Expression::Constant { value: port.to_be_bytes().into(), to })
            };
            let (range, to_others) =
                (Some((Register(4), Register(5))), in_subnet(version.destination(), subnet, false));
            let leave = |protocol, condition: &[Expression], limits| {
                rule([
                    &from,
                    &has_protocol(protocol),
                    condition,
                    &ports(limits),
                    &[Expression::Masquerade { ports: range }],
                ])
            };
            let to_node = has_address(version, version.destination(), nodes(version));
            let published = wanted.nodes.published.iter();
            for (protocol, port) in published.filter(|it| isolation.host_services.contains(it)) {
                let to_port =
                    rule([&to_node, &[load(Header::Transport, 2, 2), compare(&port.to_be_bytes())]]);
                rules.push(leave(protocol.number(), &to_port, (CALLER_PORTS.1 + 1, u16::MAX)));
            }
            for protocol in [TCP, UDP] {
                let to_published = rule([&to_node, &to_published_port()]);
                if version == Version::V6 {
                    let send = published::from_own_address(range);
                    rules.push(rule([
                        &from,
                        &has_protocol(protocol),
                        &to_published,
                        &is_published(),
                        &ports(CALLER_PORTS),
                        &send,
                    ]));
                }
                rules.push(leave(protocol, &to_published, CALLER_PORTS));
            }
            if !isolation.keeps_low_ports {
                rules.extend(
                    [TCP, UDP, SCTP]
                        .map(|protocol| leave(protocol, &to_others, (FIRST_SOURCE_PORT, u16::MAX))),
                );
            }
        }
    }
    rules
}
