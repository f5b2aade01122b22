//! The traffic that a guest needs to use its link at all, and that therefore passes without a rule.

use std::time::Duration;

use holm_model::security_group::{ICMPV6, UDP};

use super::packet::{
    Side, byte, destination, destination_port, is_in, load_key, protocol, source, source_port, types,
};
use super::taps::Taps;
use crate::nft::expression::{Expression, Header, SetChange};
use crate::nft::ruleset::Ruleset;
use crate::rules::addresses::Version;
use crate::rules::matching::{ACCEPT, Rule, rule};

/// The addresses that have sent neighbour discovery to a guest, which proves that they are on its link.
const NEIGHBOURS: &str = "ipv6_neighbours";
const NEIGHBOUR_LIFE: Duration = Duration::from_secs(3600);

/// The rules that accept this traffic.
pub fn rules(table: &mut Ruleset, side: Side, version: Version, taps: &Taps) -> Vec<Rule> {
    match version {
        Version::V4 => dhcp(side, taps),
        Version::V6 => ipv6(table, side),
    }
}

/// Whether a datagram goes between the guest's DHCP client and a server.
fn is_dhcp(side: Side, client: u16, server: u16) -> Rule {
    let (from, to) = side.pick((client, server), (server, client));
    rule([
        &protocol().is(&[UDP]),
        &source_port().is(&from.to_be_bytes()),
        &destination_port().is(&to.to_be_bytes()),
    ])
}

fn dhcp(side: Side, taps: &Taps) -> Vec<Rule> {
    // A client renews its lease with the server's own address, which Holm does not know on a LAN.
    let servers = vec![
        destination(Version::V4).is(&[0xff; 4]).to_vec(),
        taps.is_gateway(side, Version::V4),
        is_in(&[side.tap()], &taps.on_lan),
    ];
    let servers = side.pick(servers, vec![Rule::new()]);
    servers.iter().map(|server| rule([&is_dhcp(side, 68, 67), server, &ACCEPT])).collect()
}

/// Neighbour discovery, multicast listener discovery and DHCPv6, as long as they cannot leave the link.
fn ipv6(table: &mut Ruleset, side: Side) -> Vec<Rule> {
    let message = |first: u8, last: u8, hop_limit: u8| {
        let hop_limit = byte(Header::Network, Version::V6.hop_limit()).is(&[hop_limit]);
        rule([
            &protocol().is(&[ICMPV6]),
            &byte(Header::Transport, 0).is_between(&[first], &[last]),
            &hop_limit,
        ])
    };
    let prefix = |bits: u16| (u128::from(bits) << 112).to_be_bytes();
    let (from, to) = (source(Version::V6), destination(Version::V6));
    let to_link = to.masked(&prefix(0xffff), &prefix(0xff02));
    let [from_link_local, to_link_local] = [from, to].map(|end| end.masked(&prefix(0xffc0), &prefix(0xfe80)));
    let neighbour = [side.tap_index(), side.peer(Version::V6)];
    table.add_dynamic_set(NEIGHBOURS.to_owned(), types(&neighbour), 1 << 16);
    let mut rules = vec![
        rule([&message(130, 132, 1), &ACCEPT]),
        rule([&message(143, 143, 1), &ACCEPT]),
        rule([&is_dhcp(side, 546, 547), side.pick(&to_link, &from_link_local), &ACCEPT]),
    ];
    if side == Side::ToGuest {
        let note =
            Expression::Change { set: NEIGHBOURS.to_owned(), change: SetChange::Update(NEIGHBOUR_LIFE) };
        rules.push(rule([&message(135, 136, 255), &load_key(&neighbour), &[note]]));
        // Only routers send redirects, which are type 137.
        rules.push(rule([&message(133, 137, 255), &ACCEPT]));
    } else {
        // A router would forward these messages to any other destination.
        let on_link = [&to_link[..], &to_link_local, &from_link_local, &is_in(&neighbour, NEIGHBOURS)];
        rules.extend(on_link.map(|condition| rule([&message(133, 136, 255), condition, &ACCEPT])));
    }
    rules
}
