//! Restricts each guest to its own MACs and addresses, before a bridge learns anything from it.

mod ipv6;

use super::addresses::{Version, field_in_subnet};
use super::matching::{ACCEPT, DROP, REGISTER, Rule, arrives_at, compare, is_udp_to, load, rule};
use crate::desired::{DesiredState, Kind, Network, Port};
use crate::names::{Scope, tap_name};
use crate::nft::expression::{Expression, Header, Meta, Register, Verdict};
use crate::nft::table::{Chain, Set, Type, interface, joined};

/// The chain that accepts the frames that a guest may send, and drops all others.
pub const FROM_GUEST: &str = "from_guest";

/// A header, and the offset and the length of a field in it.
type Field = (Header, u8, u8);

const ARP: [u8; 2] = [0x08, 0x06];
const REVERSE_ARP: [u8; 2] = [0x80, 0x35];
pub const IPV4: [u8; 2] = [0x08, 0x00];
pub const IPV6: [u8; 2] = [0x86, 0xdd];

pub fn ether_type(value: [u8; 2]) -> [Expression; 2] {
    [load(Header::Link, 12, 2), compare(&value)]
}

fn is_udp_from(port: u16) -> [Expression; 4] {
    [load(Header::Network, 9, 1), compare(&[17]), load(Header::Transport, 0, 2), compare(&port.to_be_bytes())]
}

/// Looks up the tap from which a frame comes, joined with other fields of the frame.
pub fn tap_and(claims: &[Field], set: &'static str) -> Rule {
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

const SOURCE_MAC: Field = (Header::Link, 6, 6);
const SOURCE_IP: Field = (Header::Network, 12, 4);
const ARP_SENDER_MAC: Field = (Header::Network, 8, 6);
const ARP_SENDER_IP: Field = (Header::Network, 14, 4);

/// Sets of the table of frames.
pub const MACS: &str = "macs";
const ADDRESSES: &str = "addresses";
const ANY_ADDRESS: &str = "any_address";
const ON_LAN: &str = "on_lan";

/// Chains that accept the extra addresses, in ARP and in packets.
const EXTRA_SENDER: &str = "extra_sender";
const EXTRA_SOURCE: &str = "extra_source";

fn jump(chain: &'static str) -> [Expression; 1] {
    [Expression::Verdict(Verdict::Jump(chain))]
}

pub fn ports(wanted: &DesiredState) -> impl Iterator<Item = (&Network, &Port)> {
    wanted.networks.iter().flat_map(|network| network.ports.iter().map(move |port| (network, port)))
}

/// The tap of a port, as sets hold it.
pub fn tap_key(scope: Scope, port: &Port) -> Vec<u8> {
    interface(&tap_name(scope, port.vm, port.index)).to_vec()
}

pub fn set(name: impl Into<String>, key: &[Type], elements: impl Iterator<Item = Vec<u8>>) -> Set {
    Set {
        name: name.into(),
        key: key.to_vec(),
        data: Vec::new(),
        elements: elements.map(|key| (key, Vec::new())).collect(),
    }
}

pub fn sets(scope: Scope, wanted: &DesiredState) -> Vec<Set> {
    let taps = |name: &str, holds: &dyn Fn(&Network, &Port) -> bool| {
        let held = ports(wanted).filter(|(network, port)| holds(network, port));
        set(name, &[Type::Interface], held.map(|(_, port)| tap_key(scope, port)))
    };
    let macs = || {
        ports(wanted)
            .flat_map(|(_, port)| port.macs().map(move |mac| (port, joined([&tap_key(scope, port), &mac]))))
    };
    let addresses = macs().filter_map(|(port, key)| Some(joined([&key, &port.ip?.octets()])));
    vec![
        set(MACS, &[Type::Interface, Type::Mac], macs().map(|(_, key)| key)),
        set(ADDRESSES, &[Type::Interface, Type::Mac, Type::Ipv4], addresses),
        taps(ANY_ADDRESS, &|_, port| port.ip.is_none()),
        taps(ON_LAN, &|network, _| matches!(network.kind, Kind::Lan(_))),
        taps(ipv6::TAPS, &|network, _| network.subnet6.is_some()),
        ipv6::addresses(scope, wanted),
    ]
}

/// [`FROM_GUEST`], after the chains to which it jumps.
pub fn chains(scope: Scope, wanted: &DesiredState) -> Vec<Chain> {
    let extra =
        |name, field| Chain { name, hook: None, rules: if_extra(scope, wanted, Version::V4, field, &ACCEPT) };
    let mut chains = ipv6::chains(scope, wanted);
    chains.extend([
        extra(EXTRA_SENDER, ARP_SENDER_IP),
        extra(EXTRA_SOURCE, SOURCE_IP),
        Chain { name: FROM_GUEST, hook: None, rules: from_guest() },
    ]);
    chains
}

/// Rules that take `action` if the field has one of the guest's extra addresses. The addresses of a `nat` network's
/// gateway are never among them.
fn if_extra(
    scope: Scope,
    wanted: &DesiredState,
    version: Version,
    field: Field,
    action: &[Expression],
) -> Vec<Rule> {
    let mut rules = Vec::new();
    for (network, port) in ports(wanted) {
        let extra = port.options.extra_addresses.iter();
        for subnet in extra.map(|extra| extra.subnet).filter(|subnet| Version::of(subnet.addr()) == version) {
            let is_in = |subnet, is_inside| field_in_subnet(field.0, field.1, subnet, is_inside);
            let is_nat = matches!(network.kind, Kind::Nat { .. });
            let gateways = network.gateway_addresses().filter(|ip| is_nat && subnet.contains(ip));
            let is_no_gateway: Rule = gateways.flat_map(|ip| is_in(ip.into(), false)).collect();
            let from = arrives_at(&tap_name(scope, port.vm, port.index));
            rules.push(rule([&from, &is_in(subnet, true), &is_no_gateway, action]));
        }
    }
    rules
}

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
        rule([
            &ether_type(ARP),
            &tap_and(&[ARP_SENDER_MAC], MACS),
            &tap_and(&[SOURCE_MAC], MACS),
            &jump(EXTRA_SENDER),
        ]),
        rule([&ether_type(IPV4), &tap_and(&[SOURCE_MAC], MACS), &jump(EXTRA_SOURCE)]),
        rule([
            &ether_type(IPV6),
            &tap_and(&[SOURCE_MAC], MACS),
            &tap_and(&[], ipv6::TAPS),
            &jump(ipv6::FROM_GUEST),
        ]),
        // A guest is no router of the LAN, and may not give out addresses.
        rule([&ether_type(IPV6), &other_version_next, &router_advertisement, &DROP]),
        rule([&ether_type(IPV6), &other_version_next, &dhcpv6_answer, &DROP]),
        rule([&ether_type(IPV6), &tap_and(&[SOURCE_MAC], MACS), &tap_and(&[], ON_LAN), &ACCEPT]),
        DROP.to_vec(),
    ]
}
