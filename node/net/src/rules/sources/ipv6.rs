//! Checks the IPv6 packets of guests on `nat` networks, whose source MAC is already verified. A guest may use only its
//! own addresses, as a source and in neighbour discovery, and may not act as the network's router.

use std::net::{IpAddr, Ipv6Addr};

use super::{Field, MACS, if_extra, jump, ports, set, tap_and, tap_key};
use crate::desired::{DesiredState, LINK_LOCAL, link_local};
use crate::names::Scope;
use crate::nft::expression::{Expression, Header, Meta};
use crate::nft::table::{Chain, Set, Type, joined};
use crate::rules::addresses::{Version, in_subnet};
use crate::rules::matching::{ACCEPT, DROP, REGISTER, Rule, compare, differ, load, rule};

/// The taps on networks with IPv6.
pub const TAPS: &str = "with_ipv6";
const ADDRESSES: &str = "addresses6";

/// Chains. Each accepts or drops every packet.
pub const FROM_GUEST: &str = "from_guest6";
const FROM_OWN_ADDRESS: &str = "from_own_address6";
const OWN_TARGET: &str = "own_target6";

const SOURCE: Field = (Header::Network, 8, 16);
/// The address that a neighbour solicitation or advertisement is about, and the MAC in its first option.
const TARGET: Field = (Header::Transport, 8, 16);
const OPTION_MAC: Field = (Header::Transport, 26, 6);

/// Types of ICMPv6.
const MULTICAST_QUERY: u8 = 130;
const MULTICAST_REPORTS: [u8; 2] = [131, 143];
const ROUTER_SOLICITATION: u8 = 133;
const ROUTER_ADVERTISEMENT: u8 = 134;
const NEIGHBOUR_SOLICITATION: u8 = 135;
const NEIGHBOUR_ADVERTISEMENT: u8 = 136;
const REDIRECT: u8 = 137;

/// Hop-by-hop options, routing, fragment and destination options.
const EXTENSION_HEADERS: [u8; 4] = [0, 43, 44, 60];

pub fn addresses(scope: Scope, wanted: &DesiredState) -> Set {
    let keys = ports(wanted).filter_map(|(network, port)| {
        let (tap, own) = (tap_key(scope, port), network.ipv6_of(port.mac)?);
        Some(port.macs().map(link_local).chain([own]).map(move |ip| joined([&tap, &ip.octets()])))
    });
    set(ADDRESSES, &[Type::Interface, Type::Ipv6], keys.flatten())
}

/// [`FROM_GUEST`], after the chains to which it jumps.
pub fn chains(scope: Scope, wanted: &DesiredState) -> Vec<Chain> {
    let only_own = |field: Field, action: &[Expression]| {
        let extra = if_extra(scope, wanted, Version::V6, field, action);
        [vec![rule([&tap_and(&[field], ADDRESSES), action])], extra, vec![DROP.to_vec()]].concat()
    };
    let from_guest = [as_router(), without_address(), only_own(SOURCE, &jump(FROM_OWN_ADDRESS))].concat();
    vec![
        Chain { name: OWN_TARGET, hook: None, rules: only_own(TARGET, &ACCEPT) },
        Chain { name: FROM_OWN_ADDRESS, hook: None, rules: from_own_address() },
        Chain { name: FROM_GUEST, hook: None, rules: from_guest },
    ]
}

/// The kernel finds the protocol behind any extension headers.
fn has_protocol(number: u8) -> [Expression; 2] {
    [Expression::Meta { key: Meta::Protocol, to: REGISTER }, compare(&[number])]
}

fn is_icmp(kind: u8) -> Rule {
    rule([&has_protocol(58), &[load(Header::Transport, 0, 1), compare(&[kind])]])
}

/// Drops the messages of routers and of DHCPv6 servers.
fn as_router() -> Vec<Rule> {
    let of_routers =
        [ROUTER_ADVERTISEMENT, REDIRECT, MULTICAST_QUERY].map(|kind| rule([&is_icmp(kind), &DROP]));
    let from_server = [load(Header::Transport, 0, 2), compare(&547_u16.to_be_bytes())];
    // Neighbour discovery needs the hop limit 255. Fragments could hide its type from these rules (RFC 7113).
    let is_on_link = [load(Header::Network, Version::V6.hop_limit(), 1), compare(&[255])];
    let hidden = EXTENSION_HEADERS
        .map(|next| rule([&is_on_link, &[load(Header::Network, 6, 1), compare(&[next])], &DROP]));
    [&of_routers[..], &hidden, &[rule([&has_protocol(17), &from_server, &DROP])]].concat()
}

/// Accepts the messages with which a guest joins the network.
fn without_address() -> Vec<Rule> {
    let unspecified = in_subnet(SOURCE.1, IpAddr::V6(Ipv6Addr::UNSPECIFIED), true).to_vec();
    // Some guests choose a random link-local address. Without `ff:fe` in its middle, it is not that of another guest.
    let is_not_from_mac = [load(Header::Network, SOURCE.1 + 11, 2), differ(&[0xff, 0xfe])];
    let random = rule([&in_subnet(SOURCE.1, LINK_LOCAL, true), &is_not_from_mac]);
    // A probe for the address of another guest would make that guest give it up.
    let mut rules = vec![rule([&unspecified, &is_icmp(NEIGHBOUR_SOLICITATION), &jump(OWN_TARGET)])];
    for kind in MULTICAST_REPORTS.into_iter().chain([ROUTER_SOLICITATION]) {
        rules.extend([&unspecified, &random].map(|source| rule([source, &is_icmp(kind), &ACCEPT])));
    }
    rules
}

/// Accepts everything except neighbour discovery that names the address or the MAC of another guest.
fn from_own_address() -> Vec<Rule> {
    let has_length = |bytes: u16| [load(Header::Network, 4, 2), compare(&bytes.to_be_bytes())];
    let mut rules = Vec::new();
    for (kind, action) in [(NEIGHBOUR_SOLICITATION, ACCEPT), (NEIGHBOUR_ADVERTISEMENT, jump(OWN_TARGET))] {
        rules.push(rule([&is_icmp(kind), &has_length(24), &action]));
        rules.push(rule([&is_icmp(kind), &has_length(32), &tap_and(&[OPTION_MAC], MACS), &action]));
        rules.push(rule([&is_icmp(kind), &DROP]));
    }
    rules.push(ACCEPT.to_vec());
    rules
}
