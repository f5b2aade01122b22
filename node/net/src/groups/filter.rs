//! The bridge table of the security groups. It checks frames where they leave and enter a tap, so it sees the same
//! addresses as the guest, whether the host bridges, routes or sends them.
//!
//! ```text
//! frame ─► cached or essential? ─► who sent it: client or server? ─► rules of the groups ─► record the flow
//! ```
//! A frame that no chain accepts returns to the first one, which drops it.

use super::essentials;
use super::flows::{ACK, Flows, Headers, Kind, SYN, has_only, is_echo, tcp_flags};
use super::packet::{
    Mark, Role, Side, VERSIONS, byte, destination, destination_port, ether_type, goto, is_in, is_version,
    jump, payload, protocol,
};
use super::permits;
use super::published::Forwarded;
use super::recording;
use super::taps::Taps;
use crate::nft::expression::Header;
use crate::nft::ruleset::Ruleset;
use crate::nft::table::{Hook, HookPoint};
use crate::rules::addresses::Version;
use crate::rules::matching::{ACCEPT, DROP, Rule, rule};

const ARP: u16 = 0x0806;
const REVERSE_ARP: u16 = 0x8035;
/// After the rules against spoofing, and before `br_netfilter` translates any address.
const PRIORITY: i32 = -290;
/// Clients of most systems choose ports above this one.
const LAST_SERVER_PORT: u16 = 32767;

pub fn hook(side: Side, priority: i32) -> Option<Hook> {
    Some(Hook { kind: "filter", point: side.pick(HookPoint::Prerouting, HookPoint::Postrouting), priority })
}

/// Adds the chains that lead to the rules of the groups, which `table` must already contain.
pub fn add(table: &mut Ruleset, taps: &Taps, forwarded: &Forwarded) {
    let edition = table.fingerprint();
    for side in Side::BOTH {
        let mut rules = Vec::from_iter(side.pick(None, Some(rule([&Mark::Checked.is_set(), &ACCEPT]))));
        for version in VERSIONS {
            let chain = add_version(table, Flows { side, version, edition }, taps, forwarded);
            rules.push(rule([&is_version(version), &jump(&chain)]));
        }
        rules.extend([ARP, REVERSE_ARP].map(|kind| rule([&ether_type(kind), &ACCEPT])));
        rules.push(DROP.to_vec());
        let check = table.add_chain(format!("{}_check", side.name()), None, rules);
        let mut enter = VERSIONS.map(|version| shortcuts(Flows { side, version, edition })).concat();
        enter.push(rule([&is_in(&[side.tap()], &taps.all), &goto(&check)]));
        table.add_chain(side.name().to_owned(), hook(side, PRIORITY), enter);
        // Only accepted packets reach the second hook.
        let record = rule([&Mark::is_any_set(), &goto(&recording::add(table, side, edition))]);
        table.add_chain(format!("{}_accepted", side.name()), hook(side, PRIORITY + 1), vec![record]);
    }
}

/// Accepts the bulk of the traffic with one lookup and no jump. Only taps with groups have cached flows. First fragments
/// and packets with extension headers reach the cache through the other chains.
fn shortcuts(flows: Flows) -> [Rule; 2] {
    [(Kind::Tcp, &has_only(ACK)[..]), (Kind::Udp, &[])].map(|(kind, flags)| {
        rule([&flows.is_whole(kind), &is_version(flows.version), flags, &flows.is_cached(kind), &ACCEPT])
    })
}

fn add_version(table: &mut Ruleset, flows: Flows, taps: &Taps, forwarded: &Forwarded) -> String {
    let Flows { side, version, .. } = flows;
    let is = |kind: Kind| kind.matches(version, &protocol());
    let fragments = vec![
        rule([&flows.is_first_fragment(), &Mark::FirstFragment.set()]),
        // Later fragments have no ports.
        rule([&flows.is_later_fragment(), &flows.follows_first_fragment(), &ACCEPT]),
        rule([&flows.is_later_fragment(), &DROP]),
    ];
    let mut rules = vec![
        rule([&flows.is_fragment(), &jump(&table.add_chain(flows.chain("fragment"), None, fragments))]),
        rule([&is(Kind::Tcp), &has_only(ACK), &flows.is_cached(Kind::Tcp), &ACCEPT]),
        rule([&is(Kind::Udp), &flows.is_cached(Kind::Udp), &ACCEPT]),
        rule([&forwarded.is_through_gateway(side, version), &taps.is_gateway(side, version), &ACCEPT]),
    ];
    rules.extend(essentials::rules(table, side, version, taps));
    for kind in Kind::ALL {
        let of_kind = match kind {
            Kind::Tcp => tcp(flows, taps),
            Kind::Echo => icmp(flows),
            _ => vec![known(flows, kind, Role::Server), check_as(side, Role::Client)],
        };
        let chain = table.add_chain(flows.chain(kind.name()), None, of_kind);
        rules.push(rule([&is(kind), &goto(&chain)]));
    }
    table.add_chain(flows.chain("packets"), None, rules)
}

fn check_as(side: Side, role: Role) -> Rule {
    goto(&permits::chain(side, role)).to_vec()
}

/// A packet of a recorded flow is checked only in its recorded role. Otherwise the replies of a connection whose rule
/// was removed could pass as a new connection in the other direction.
fn known(flows: Flows, kind: Kind, role: Role) -> Rule {
    rule([&flows.is_from(kind, role), &check_as(flows.side, role)])
}

fn tcp(flows: Flows, taps: &Taps) -> Vec<Rule> {
    let side = flows.side;
    let attempt = |role| jump(&permits::chain(side, role));
    let is_midstream = tcp_flags().masked(&[SYN], &[0]);
    let to_server_port = destination_port().is_between(&[0, 0], &LAST_SERVER_PORT.to_be_bytes());
    let is_arriving = is_in(&[side.tap()], &taps.arriving);
    let may_be_server = is_in(&[side.tap()], side.pick(&taps.migrated, &taps.arriving));
    vec![
        rule([&has_only(SYN), &check_as(side, Role::Client)]),
        // Some systems open a connection for a SYN with other flags, so it must never pass as a reply.
        rule([&tcp_flags().masked(&[SYN | ACK], &[SYN]), &DROP]),
        known(flows, Kind::Tcp, Role::Client),
        known(flows, Kind::Tcp, Role::Server),
        // A connection that is older than the interface's groups continues with its client's next segment.
        rule([&is_midstream, &to_server_port, &attempt(Role::Client)]),
        // Right after a migration either end may send first. A segment without SYN cannot open a connection. Later
        // only the guest may continue as a server, so that stray segments do not reach it.
        rule([&is_midstream, &may_be_server, &attempt(Role::Server)]),
        rule([&is_midstream, &is_arriving, &attempt(Role::Client)]),
    ]
}

fn icmp(flows: Flows) -> Vec<Rule> {
    const FRAGMENT_HEADER: u8 = 44;
    let Flows { side, version, .. } = flows;
    let kind = byte(Header::Transport, 0);
    let errors = match version {
        Version::V4 => vec![kind.is(&[3]), kind.is_between(&[11], &[12])],
        Version::V6 => vec![kind.is_between(&[1], &[4])],
    };
    // An error quotes a packet after 8 bytes, and must go to the source of that packet.
    let quoted = |protocol: u8, length: u8| Headers {
        source: destination(version),
        destination: payload(Header::Transport, 8 + version.destination(), version.kind()),
        protocol: byte(Header::Transport, 8 + protocol),
        transport: 8 + length,
    };
    let mut layouts = vec![(Rule::new(), version.pick(quoted(9, 20), quoted(6, 40)))];
    if version == Version::V6 {
        layouts.push((quoted(6, 40).protocol.is(&[FRAGMENT_HEADER]).to_vec(), quoted(40, 48)));
    }
    let mut rules = vec![rule([&is_echo(version, Role::Server), &known(flows, Kind::Echo, Role::Server)])];
    for (error, (layout, headers)) in
        errors.iter().flat_map(|error| layouts.iter().map(move |it| (error, it)))
    {
        for kind in Kind::ALL {
            let is_about = rule([error, layout, &kind.matches(version, &headers.protocol)]);
            rules.extend(
                Role::BOTH.map(|role| rule([&is_about, &flows.is_known(kind, role, headers), &ACCEPT])),
            );
        }
    }
    rules.push(check_as(side, Role::Client));
    rules
}
