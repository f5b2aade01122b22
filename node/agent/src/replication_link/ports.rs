//! The ports of the replication and of the mesh, as the networks of this host must know them. Pure.
//!
//! `address` looks up the address of a node from the text in its record.

use std::collections::BTreeSet;
use std::net::IpAddr;

use holm_model::node::Node;
use holm_model::replication::{Transport, transport};
use holm_model::{NodeId, State};
use holm_net::desired::{Inbound, Protocol, Service};
use holm_net::mesh;

use super::peers::{port_of, tunnelled_nodes};

type Lookup<'a> = &'a mut dyn FnMut(&str) -> Option<IpAddr>;

/// The packets that the host's firewall must admit for the copies and the encrypted networks on `me`.
pub fn inbound(state: &State, me: NodeId, address: Lookup) -> BTreeSet<Inbound> {
    let mut inbound = BTreeSet::new();
    let Some(own) = state.nodes.get(&me) else { return inbound };
    let mut in_mesh = tunnelled_nodes(state, me).unwrap_or_default();
    for (_, mirror) in state.mirrors_on(me) {
        let Some(other) = mirror.other_than(me).and_then(|other| state.nodes.get(&other.node)) else {
            continue;
        };
        if let (Some(from), Some(to)) =
            (drbd_address(state, other, address), drbd_address(state, own, address))
        {
            inbound.insert(Inbound { from, to, protocol: Protocol::Tcp, port: mirror.port() });
        }
        in_mesh.extend((transport(state) == Transport::WireGuard).then_some(other.id));
    }
    for other in in_mesh.iter().filter_map(|node| state.nodes.get(node)) {
        if let (Some(from), Some(to)) = (address(&other.peer_addr), address(&own.peer_addr))
            && let Some(port) = port_of(&own.peer_addr)
        {
            inbound.insert(Inbound { from, to, protocol: Protocol::Udp, port });
        }
    }
    inbound
}

/// The ports of DRBD on all nodes, which guests must not reach.
pub fn services(state: &State, me: NodeId, address: Lookup) -> Vec<Service> {
    let mut services = Vec::new();
    for (_, mirror) in state.mirrors() {
        for member in mirror.members().filter_map(|member| state.nodes.get(&member.node)) {
            if let Some(node) = drbd_address(state, member, address) {
                let is_here = member.id == me;
                services.push(Service { node, protocol: Protocol::Tcp, port: mirror.port(), is_here });
            }
        }
    }
    services
}

fn drbd_address(state: &State, node: &Node, address: Lookup) -> Option<IpAddr> {
    match transport(state) {
        Transport::WireGuard => mesh::address(node.id).map(IpAddr::V4),
        Transport::TrustedLink => node.replication_facts()?.trusted_address,
        Transport::Plain => address(&node.peer_addr),
    }
}
