//! The table for frames: it checks their sources, and decides which of them reach a guest, the gateway or a tunnel.

use std::net::{IpAddr, Ipv4Addr};

use super::addresses::{SOURCE, Version, in_subnet};
use super::matching::{
    ACCEPT, DROP, REGISTER, Rule, arrives_at, comes_through, compare, is_udp_to, leaves_through, load, rule,
};
use super::projects::Separation;
use super::sources::{self, IPV4, IPV6, ether_type, ports, set, tap_and, tap_key};
use crate::desired::{DesiredState, LINK_LOCAL};
use crate::names::{Scope, tap_name};
use crate::nft::expression::{Expression, Header, Meta, Register, Verdict};
use crate::nft::table::{Chain, Family, Hook, HookPoint, Table, Type, joined};

const TAPS: &str = "taps";
const ANSWERED: &str = "answered";
const HAIRPINS: &str = "hairpins";
const TO_GUEST: &str = "to_guest";

/// The table for frames that cross a bridge.
pub fn frames(scope: Scope, wanted: &DesiredState) -> Table {
    let all = || ports(wanted).map(|(_, port)| (tap_key(scope, port), port));
    let hairpins = all().filter(|(_, port)| !port.publish.is_empty()).map(|(tap, _)| joined([&tap, &tap]));
    let answered = all().filter(|(_, port)| port.ip.is_some()).map(|(tap, _)| tap);
    let mut sets = sources::sets(scope, wanted);
    sets.extend([
        set(TAPS, &[Type::Interface], all().map(|(tap, _)| tap)),
        set(HAIRPINS, &[Type::Interface, Type::Interface], hairpins),
        set(ANSWERED, &[Type::Interface], answered),
    ]);
    let Separation { sets: of_projects, from_guests: mut arriving, to_guests: mut passing } =
        Separation::of(scope, wanted);
    sets.extend(of_projects);
    // These run before all other rules, even those for routed packets that bridges may use.
    let chain = |name, point, rules| Chain {
        name,
        hook: Some(Hook { kind: "filter", point, priority: -300 }),
        rules,
    };
    let from_guest = [Expression::Verdict(Verdict::Jump(sources::FROM_GUEST))];
    let to_guest = rule([&leaves_through(&scope.taps()), &[Expression::Verdict(Verdict::Jump(TO_GUEST))]]);
    // Holm answers DHCP requests itself; no other server, of the site or a guest, should receive them.
    let dhcp_requests = rule([&tap_and(&[], ANSWERED), &ether_type(IPV4), &is_udp_to(67), &DROP]);
    // Every node has a gateway with the same addresses, which serves only the guests of that node.
    let from_gateway = rule([&leaves_through(&scope.tunnels()), &is_to_group(), &DROP]);
    let to_gateway = rule([&comes_through(&scope.tunnels()), &is_to_group(), &DROP]);
    arriving.push(rule([&comes_through(&scope.taps()), &from_guest]));
    passing.extend([dhcp_requests, reflected_broadcasts(), to_guest.clone()]);
    let mut chains = sources::chains(scope, wanted);
    chains.extend([
        Chain { name: TO_GUEST, hook: None, rules: only_to_attached_taps() },
        chain("arriving", HookPoint::Prerouting, arriving),
        chain("passing", HookPoint::Forward, passing),
        chain("to_host", HookPoint::Input, [vec![to_gateway], foreign_sources(scope, wanted)].concat()),
        chain("from_host", HookPoint::Output, vec![from_gateway, to_guest]),
    ]);
    Table { family: Family::Bridge, name: scope.table(), sets, chains }
}

/// Whether the destination is a broadcast or multicast MAC.
fn is_to_group() -> [Expression; 3] {
    [load(Header::Link, 0, 1), Expression::Mask { register: REGISTER, mask: vec![1] }, compare(&[1])]
}

/// The tap of a detached interface stays in its bridge for as long as the guest keeps it open.
fn only_to_attached_taps() -> Vec<Rule> {
    let is_attached = [
        Expression::Meta { key: Meta::InterfaceOut, to: REGISTER },
        Expression::Lookup { set: TAPS, from: REGISTER, is_map: false },
    ];
    vec![rule([&is_attached, &ACCEPT]), DROP.to_vec()]
}

/// Drops a guest's own broadcasts on their way back through its tap: the guest would take its ARP probes for those of
/// another machine.
fn reflected_broadcasts() -> Rule {
    let reflected = [
        Expression::Meta { key: Meta::InterfaceIn, to: REGISTER },
        Expression::Meta { key: Meta::InterfaceOut, to: Register(4) },
        Expression::Lookup { set: HAIRPINS, from: REGISTER, is_map: false },
    ];
    rule([&is_to_group(), &reflected, &DROP])
}

/// Keeps extra addresses outside a `nat` network's subnets away from the host. It would route their packets without
/// translation, so a guest could pose as a machine of the site, or as a guest of another network.
fn foreign_sources(scope: Scope, wanted: &DesiredState) -> Vec<Rule> {
    let mut rules = Vec::new();
    for network in wanted.nat_networks() {
        let ports = network.ports.iter().filter(|port| !port.options.extra_addresses.is_empty());
        let taps = ports.map(|port| tap_name(scope, port.vm, port.index));
        let tunnel = (!network.extra_addresses.is_empty()).then(|| scope.tunnel(network.number));
        for interface in taps.chain(tunnel) {
            rules.extend(network.subnets().map(|subnet| {
                let version = Version::of(subnet.addr());
                // The sources of DHCP requests and of neighbour discovery.
                let not_routed = version.pick(
                    in_subnet(SOURCE, IpAddr::V4(Ipv4Addr::UNSPECIFIED), false),
                    in_subnet(version.source(), LINK_LOCAL, false),
                );
                let outside = in_subnet(version.source(), subnet, false);
                rule([
                    &arrives_at(&interface),
                    &ether_type(version.pick(IPV4, IPV6)),
                    &outside,
                    &not_routed,
                    &DROP,
                ])
            }));
        }
    }
    rules
}
