//! Keeps the TCP connections of a migrated guest open. The node on which a connection began holds its address
//! translation, or the socket of `holm vm ssh`, so the guest's packets must still reach that node.
//!
//! ```text
//! guest ─► its node ─(unknown connection)─► the previous node ─(unknown connection)─► the node before that
//! ```
//! The last node treats an unknown connection like any other. Replies go to the guest directly through the tunnel.
//! These rules have their own tables, because only the families `ip` and `ip6` can send a packet on without routing it.

use std::net::IpAddr;

use super::addresses::{Version, octets};
use super::matching::{DROP, REGISTER, Rule, comes_through, compare, connection, differ, load, rule};
use crate::desired::{DesiredState, Mac, Network, Relay, link_local};
use crate::names::Scope;
use crate::nft::expression::{Connection, Expression, Header, Meta, Register};
use crate::nft::table::{Chain, Hook, HookPoint, Set, Table, Type, joined};

/// Maps the MAC to which a frame was sent, and the guest that sent it, to the next node's address on the bridge.
const NEXT_NODE: &str = "next_node";
/// The MAC of a gateway, and a migrated guest to which it sends.
const REPLIES: &str = "replies";

const NEW: u32 = 8;
const INVALID: u32 = 1;
const FIN_SYN_OR_RST: u8 = 0x07;
const ACK: u8 = 0x10;

/// The table of relays for one IP version. There is none unless a guest has migrated or is about to arrive.
pub fn table(scope: Scope, wanted: &DesiredState, version: Version) -> Option<Table> {
    let set = |name: &str, data| Set {
        name: name.into(),
        key: vec![Type::Mac, version.kind()],
        data,
        elements: [].into(),
    };
    let (mut next_node, mut replies) = (set(NEXT_NODE, vec![version.kind()]), set(REPLIES, Vec::new()));
    for network in &wanted.networks {
        for relay in &network.relays {
            let Some((guest, next_hop)) = ends(network, relay, version) else { continue };
            let key = |mac: Mac| joined([&mac, &octets(guest)]);
            let mac = if relay.is_first { network.gateway_mac() } else { network.node_mac(wanted.node) };
            next_node.elements.insert(key(mac), octets(next_hop));
            replies.elements.insert(key(network.gateway_mac()), Vec::new());
        }
    }
    let chain = |name, priority, rules| Chain {
        name,
        hook: Some(Hook { kind: "filter", point: HookPoint::Prerouting, priority }),
        rules,
    };
    // Connections are tracked at priority -200, and translated at -100.
    let chains = vec![
        chain("replies", -300, vec![untracked_replies(scope, version)]),
        chain(
            "relay",
            -150,
            vec![relay(scope, version, NEW, ACK), relay(scope, version, INVALID, FIN_SYN_OR_RST)],
        ),
    ];
    let is_needed = !next_node.elements.is_empty();
    is_needed.then(|| Table {
        family: version.family(),
        name: scope.table(),
        sets: vec![next_node, replies],
        chains,
    })
}

/// The address of the guest, and the address that stands for the earlier node.
fn ends(network: &Network, relay: &Relay, version: Version) -> Option<(IpAddr, IpAddr)> {
    Some(match version {
        Version::V4 => (relay.guest.into(), network.next_hop(relay.node).into()),
        Version::V6 => {
            (network.ipv6_of_guest(relay.guest)?.into(), link_local(network.node_mac(relay.node)).into())
        }
    })
}

/// Loads the MAC and the address at these offsets of their headers.
fn mac_and_address(version: Version, mac: u8, address: u8) -> [Expression; 2] {
    let (header, length) = (Header::Network, version.length());
    [load(Header::Link, mac, 6), Expression::Payload { header, offset: address, length, to: Register(2) }]
}

/// Relays TCP packets that have this tracking state and one of these flags. The kernel regards the middle of an unknown
/// connection as new, and its last packets as invalid.
fn relay(scope: Scope, version: Version, state: u32, flags: u8) -> Rule {
    let is_tcp = [Expression::Meta { key: Meta::Protocol, to: REGISTER }, compare(&[6])];
    let mask = Expression::Mask { register: REGISTER, mask: vec![flags] };
    let has_flag = [load(Header::Transport, 13, 1), mask, differ(&[0])];
    // Nodes whose replicas differ may send a packet in a circle. Each copy has a lower TTL.
    let has_time_to_live = [load(Header::Network, version.hop_limit(), 1), differ(&[1])];
    let send = [
        Expression::Lookup { set: NEXT_NODE, from: REGISTER, is_map: true },
        Expression::Meta { key: Meta::IndexIn, to: Register(4) },
        Expression::Copy { next_hop: REGISTER, interface: Register(4) },
    ];
    rule([
        &comes_through(&scope.bridges()),
        &connection(Connection::State, state),
        &is_tcp,
        &has_flag,
        &has_time_to_live,
        &mac_and_address(version, 0, version.source()),
        &send,
        &DROP,
    ])
}

/// A host that filters bridged packets (`br_netfilter`) would learn a connection from the replies that other nodes'
/// gateways send to the guest, and would then stop relaying it.
fn untracked_replies(scope: Scope, version: Version) -> Rule {
    let is_reply = Expression::Lookup { set: REPLIES, from: REGISTER, is_map: false };
    rule([
        &comes_through(&scope.bridges()),
        &mac_and_address(version, 6, version.destination()),
        &[is_reply, Expression::DoNotTrack],
    ])
}
