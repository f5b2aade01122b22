//! Translates addresses, separates networks, and keeps guests away from the daemons.

use super::addresses::{DESTINATION, SOURCE, Version, in_subnet, is_ipv4};
use super::matching::{
    ACCEPT, DROP, REGISTER, Rule, arrives_at, comes_through, connection, differ, is_published, is_udp_to,
    leaves_at, leaves_through, rule,
};
use super::published::{self, LOOPBACK, is_local, is_port_of, port_key, port_set, protocol_and_port};
use super::{HostFacts, hosts, tunnels};
use crate::desired::DesiredState;
use crate::names::{BRIDGES, Scope};
use crate::nft::expression::{Connection, Expression, Meta};
use crate::nft::table::{Chain, Family, Hook, HookPoint, Set, Table, Type};

const OWN_SERVICES: &str = "own_services";

fn services(version: Version) -> &'static str {
    version.pick("services", "services6")
}

fn is_known() -> [Expression; 3] {
    const ESTABLISHED_OR_RELATED: u32 = 2 | 4;
    connection(Connection::State, ESTABLISHED_OR_RELATED)
}

fn is_own_service() -> Rule {
    rule([&protocol_and_port(), &[Expression::Lookup { set: OWN_SERVICES, from: REGISTER, is_map: false }]])
}

/// Whether the packet leaves through an interface that is no bridge of Holm's.
fn outwards() -> [Expression; 2] {
    [Expression::Meta { key: Meta::InterfaceOut, to: REGISTER }, differ(BRIDGES.as_bytes())]
}

/// The table for packets that this host routes, sends or receives.
pub fn packets(scope: Scope, wanted: &DesiredState, circumstances: &HostFacts) -> Table {
    let chain = |name, kind, point, priority, rules| Chain {
        name,
        hook: Some(Hook { kind, point, priority }),
        rules,
    };
    let publish = || Version::used_by(wanted).flat_map(published::redirect).collect();
    let mut table = Table {
        family: Family::Inet,
        name: scope.table(),
        sets: sets(wanted, circumstances),
        chains: vec![
            chain("guard", "filter", HookPoint::Prerouting, -300, guard(scope, wanted)),
            chain("publish", "nat", HookPoint::Prerouting, -100, publish()),
            chain("publish_to_host", "nat", HookPoint::Output, -100, publish()),
            chain("translate", "nat", HookPoint::Postrouting, 100, translate(scope, wanted)),
            chain("input", "filter", HookPoint::Input, 0, input(scope)),
            chain("forward", "filter", HookPoint::Forward, 0, forward(scope, wanted, circumstances)),
            chain("relayed_frames", "filter", HookPoint::Forward, 0, tunnels::not_relayed(scope)),
        ],
    };
    table.sets.extend(hosts::sets(scope, wanted, &circumstances.listeners));
    table.chains.extend(hosts::chains(wanted));
    if let Some(tunnels) = &circumstances.tunnels {
        table.sets.push(tunnels.members());
        table.chains.push(chain("tunnels", "filter", HookPoint::Input, 0, tunnels.rules()));
        table.chains.extend(tunnels.leaving_chain());
    }
    table
}

fn sets(wanted: &DesiredState, circumstances: &HostFacts) -> Vec<Set> {
    let own = wanted.services.iter().filter(|service| service.is_here);
    let elements = own.map(|service| (port_key(service.protocol, service.port), Vec::new())).collect();
    let key = vec![Type::Protocol, Type::Port];
    let mut sets = vec![Set { name: OWN_SERVICES.into(), key, data: Vec::new(), elements }];
    for version in Version::used_by(wanted) {
        let ports = wanted.services.iter().map(|service| (service.node, service.protocol, service.port));
        sets.push(port_set(services(version), version, ports));
        sets.extend(published::sets(wanted, &circumstances.listeners, version));
    }
    sets
}

/// Drops packets to addresses that no guest may reach, before any address is translated: the host's own loopback
/// addresses, to which Holm's bridges lead for the sake of published ports, and the daemons of all nodes.
fn guard(scope: Scope, wanted: &DesiredState) -> Vec<Rule> {
    let from_guests = comes_through(&scope.bridges());
    let mut rules = vec![rule([&from_guests, &is_ipv4(), &in_subnet(DESTINATION, LOOPBACK, true), &DROP])];
    // A tap outside a bridge leads straight into the host, past the rules for frames.
    rules.push(rule([&comes_through(&scope.taps()), &DROP]));
    for version in Version::used_by(wanted) {
        rules.push(rule([&from_guests, &version.matches(), &is_local(), &is_own_service(), &DROP]));
        rules.push(rule([&from_guests, &version.matches(), &is_port_of(services(version), version), &DROP]));
    }
    rules
}

fn input(scope: Scope) -> Vec<Rule> {
    let from_guests = comes_through(&scope.bridges());
    vec![
        rule([&from_guests, &is_ipv4(), &is_udp_to(67), &DROP]),
        // Broadcast, multicast and anycast addresses lead to this host too, and the guard does not regard them as local.
        rule([&from_guests, &is_own_service(), &DROP]),
    ]
}

/// Gives packets a source address to which the answer can return.
fn translate(scope: Scope, wanted: &DesiredState) -> Vec<Rule> {
    let masquerade = [Expression::Masquerade { ports: None }];
    let mut rules = hosts::translate(wanted, &outwards());
    rules.extend(Version::used_by(wanted).flat_map(published::translate_to_node));
    let from_loopback = in_subnet(SOURCE, LOOPBACK, true);
    rules.push(rule([&leaves_through(&scope.bridges()), &is_ipv4(), &from_loopback, &masquerade]));
    for network in wanted.nat_networks() {
        let back = leaves_at(&scope.bridge(network.number));
        for subnet in network.subnets() {
            let version = Version::of(subnet.addr());
            let from = rule([&version.matches(), &in_subnet(version.source(), subnet, true)]);
            let to_others = in_subnet(version.destination(), subnet, false);
            rules.push(rule([&outwards(), &from, &to_others, &masquerade]));
            // A guest calls a published port of its own network: the answer has to return through this host.
            rules.push(rule([&back, &from, &is_published(), &masquerade]));
        }
    }
    rules
}

/// Separates networks from each other, and lets callers from outside reach a guest only by a published port.
fn forward(scope: Scope, wanted: &DesiredState, circumstances: &HostFacts) -> Vec<Rule> {
    let mut rules = Vec::new();
    for network in wanted.nat_networks() {
        let bridge = scope.bridge(network.number);
        let (from, to) = (arrives_at(&bridge), leaves_at(&bridge));
        // Accept packets within a network: some hosts apply their firewall to bridged packets too, and several daemons
        // on one host route between their bridges.
        rules.push(rule([&from, &to, &ACCEPT]));
        for subnet in network.subnets() {
            let version = Version::of(subnet.addr());
            let inside = |offset| rule([&version.matches(), &in_subnet(offset, subnet, true)]);
            rules.push(rule([&from, &inside(version.destination()), &ACCEPT]));
            rules.push(rule([&comes_through(BRIDGES), &to, &inside(version.source()), &ACCEPT]));
        }
    }
    let into = leaves_through(&scope.bridges());
    rules.push(rule([&into, &is_known(), &ACCEPT]));
    rules.push(rule([&into, &is_published(), &ACCEPT]));
    rules.push(rule([&into, &[Expression::Reject]]));
    // With `br_netfilter`, the frames that cross a bridge come here too.
    let bridges = circumstances.routing_bridges.iter();
    rules.extend(bridges.map(|name| rule([&arrives_at(name), &leaves_at(name), &ACCEPT])));
    for name in &circumstances.routing_for_us {
        rules.push(rule([&arrives_at(name), &outwards(), &is_published(), &ACCEPT]));
        rules.push(rule([&arrives_at(name), &outwards(), &DROP]));
    }
    rules
}
