//! Restricts each guest to its own MAC and address, before a bridge learns anything from it.

use super::matching::{ACCEPT, DROP, REGISTER, Rule, comes_through, compare, is_udp_to, load, rule};
use crate::desired::{DesiredState, Kind, Network, Port};
use crate::names::{Scope, tap_name};
use crate::nft::expression::{Expression, Header, Meta, Register, Verdict};
use crate::nft::table::{Chain, Family, Hook, HookPoint, Set, Table, Type, interface, joined};

const ARP: [u8; 2] = [0x08, 0x06];
const REVERSE_ARP: [u8; 2] = [0x80, 0x35];
const IPV4: [u8; 2] = [0x08, 0x00];
const IPV6: [u8; 2] = [0x86, 0xdd];

fn ether_type(value: [u8; 2]) -> [Expression; 2] {
    [load(Header::Link, 12, 2), compare(&value)]
}

fn is_udp_from(port: u16) -> [Expression; 4] {
    [load(Header::Network, 9, 1), compare(&[17]), load(Header::Transport, 0, 2), compare(&port.to_be_bytes())]
}

/// Looks up the tap from which a frame comes, joined with other fields of the frame.
fn tap_and(claims: &[(Header, u8, u8)], set: &'static str) -> Rule {
    let mut rule = vec![Expression::Meta { key: Meta::InterfaceIn, to: REGISTER }];
    let mut next = 4;
    for (header, offset, length) in claims {
        let to = Register(next);
        rule.push(Expression::Payload { header: *header, offset: *offset, length: *length, to });
        next += length.div_ceil(4);
    }
    rule.push(Expression::Lookup { set, from: REGISTER, is_map: false });
    rule
}

const SOURCE_MAC: (Header, u8, u8) = (Header::Link, 6, 6);
const SOURCE_IP: (Header, u8, u8) = (Header::Network, 12, 4);
const ARP_SENDER_MAC: (Header, u8, u8) = (Header::Network, 8, 6);
const ARP_SENDER_IP: (Header, u8, u8) = (Header::Network, 14, 4);

/// Sets of the table of frames.
const MACS: &str = "macs";
const ADDRESSES: &str = "addresses";
const ANY_ADDRESS: &str = "any_address";
const ON_LAN: &str = "on_lan";
const ANSWERED: &str = "answered";
const HAIRPINS: &str = "hairpins";

/// The table for frames that cross a bridge.
pub fn frames(scope: Scope, wanted: &DesiredState) -> Table {
    let ports =
        || wanted.networks.iter().flat_map(|network| network.ports.iter().map(move |port| (network, port)));
    let tap = |port: &Port| interface(&tap_name(scope, port.vm, port.index));
    let set = |name, key: &[Type], elements: Vec<Vec<u8>>| Set {
        name,
        key: key.to_vec(),
        data: Vec::new(),
        elements: elements.into_iter().map(|key| (key, Vec::new())).collect(),
    };
    let taps = |name, holds: &dyn Fn(&Network, &Port) -> bool| {
        let held = ports().filter(|(network, port)| holds(network, port));
        set(name, &[Type::Interface], held.map(|(_, port)| tap(port).to_vec()).collect())
    };
    let macs = ports().map(|(_, port)| joined([&tap(port), &port.mac])).collect();
    let addresses =
        ports().filter_map(|(_, port)| Some(joined([&tap(port), &port.mac, &port.ip?.octets()]))).collect();
    let hairpins = ports().filter(|(_, port)| !port.publish.is_empty());
    let hairpins = hairpins.map(|(_, port)| joined([&tap(port), &tap(port)])).collect();
    let sets = vec![
        set(HAIRPINS, &[Type::Interface, Type::Interface], hairpins),
        set(MACS, &[Type::Interface, Type::Mac], macs),
        set(ADDRESSES, &[Type::Interface, Type::Mac, Type::Ipv4], addresses),
        taps(ANY_ADDRESS, &|_, port| port.ip.is_none()),
        taps(ON_LAN, &|network, _| matches!(network.kind, Kind::Lan(_))),
        taps(ANSWERED, &|_, port| port.ip.is_some()),
    ];
    let from_guest = Chain { name: "from_guest", hook: None, rules: from_guest() };
    let into = [Expression::Verdict(Verdict::Jump("from_guest"))];
    let arriving = Chain {
        name: "arriving",
        // Runs before all other rules, even those for routed packets that bridges may use.
        hook: Some(Hook { kind: "filter", point: HookPoint::Prerouting, priority: -300 }),
        rules: vec![rule([&comes_through(&scope.taps()), &into])],
    };
    let passing = Chain {
        name: "passing",
        hook: Some(Hook { kind: "filter", point: HookPoint::Forward, priority: -300 }),
        // Holm answers DHCP requests itself; no other server, of the site or a guest, should receive them.
        rules: vec![
            rule([&tap_and(&[], ANSWERED), &ether_type(IPV4), &is_udp_to(67), &DROP]),
            reflected_broadcasts(),
        ],
    };
    Table { family: Family::Bridge, name: scope.table(), sets, chains: vec![from_guest, arriving, passing] }
}

/// Drops a guest's own broadcasts on their way back through its tap: the guest would take its ARP probes for those of
/// another machine.
fn reflected_broadcasts() -> Rule {
    let to_group =
        [load(Header::Link, 0, 1), Expression::Mask { register: REGISTER, mask: vec![1] }, compare(&[1])];
    let reflected = [
        Expression::Meta { key: Meta::InterfaceIn, to: REGISTER },
        Expression::Meta { key: Meta::InterfaceOut, to: Register(4) },
        Expression::Lookup { set: HAIRPINS, from: REGISTER, is_map: false },
    ];
    rule([&to_group, &reflected, &DROP])
}

/// Accepts the frames that a guest may send, and drops all others.
fn from_guest() -> Vec<Rule> {
    let unknown = [load(Header::Network, 14, 4), compare(&[0; 4])];
    let no_source = [load(Header::Network, 12, 4), compare(&[0; 4])];
    let other_version_next = [load(Header::Network, 6, 1)];
    let router_advertisement = [compare(&[58]), load(Header::Transport, 0, 1), compare(&[134])];
    let dhcpv6_answer = [compare(&[17]), load(Header::Transport, 0, 2), compare(&547_u16.to_be_bytes())];
    vec![
        // The guest's own MAC and address, in ARP and in packets.
        rule([
            &ether_type(ARP),
            &tap_and(&[SOURCE_MAC], MACS),
            &tap_and(&[ARP_SENDER_MAC, ARP_SENDER_IP], ADDRESSES),
            &ACCEPT,
        ]),
        // ARP probes: clients ask whether an address is in use before they take it.
        rule([
            &ether_type(ARP),
            &tap_and(&[SOURCE_MAC], MACS),
            &tap_and(&[ARP_SENDER_MAC], MACS),
            &unknown,
            &ACCEPT,
        ]),
        // After a migration the VMM sends a reverse ARP request, from which the LAN's switches learn the new port.
        rule([
            &ether_type(REVERSE_ARP),
            &[load(Header::Link, 20, 2), compare(&[0, 3])],
            &tap_and(&[SOURCE_MAC], MACS),
            &tap_and(&[], ON_LAN),
            &ACCEPT,
        ]),
        rule([&ether_type(IPV4), &is_udp_from(67), &DROP]),
        rule([&ether_type(IPV4), &tap_and(&[SOURCE_MAC, SOURCE_IP], ADDRESSES), &ACCEPT]),
        // DHCP requests of a guest without an address.
        rule([&ether_type(IPV4), &tap_and(&[SOURCE_MAC], MACS), &no_source, &is_udp_to(67), &ACCEPT]),
        // On a LAN with the site's own DHCP, Holm does not know the guest's address.
        rule([
            &ether_type(ARP),
            &tap_and(&[ARP_SENDER_MAC], MACS),
            &tap_and(&[SOURCE_MAC], MACS),
            &tap_and(&[], ANY_ADDRESS),
            &ACCEPT,
        ]),
        rule([&ether_type(IPV4), &tap_and(&[SOURCE_MAC], MACS), &tap_and(&[], ANY_ADDRESS), &ACCEPT]),
        // A guest is no router of the LAN, and may not give out addresses.
        rule([&ether_type(IPV6), &other_version_next, &router_advertisement, &DROP]),
        rule([&ether_type(IPV6), &other_version_next, &dhcpv6_answer, &DROP]),
        rule([&ether_type(IPV6), &tap_and(&[SOURCE_MAC], MACS), &tap_and(&[], ON_LAN), &ACCEPT]),
        DROP.to_vec(),
    ]
}
