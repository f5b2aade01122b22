//! The isolation that the cluster's records want on one host. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;

use holm_model::allowance::Allowance;
use holm_model::network::Network;
use holm_model::{NodeId, State, isolation};
use holm_net::desired::{self, Isolation, Nodes, Peers};
use holm_net::mesh;

use super::lookup::{has_networks, holder, protocol};
use super::node_addresses::NodeAddresses;

/// The isolation of `record`, whose interfaces on this host are `ports`.
pub fn of_network(state: &State, record: &Network, ports: &[desired::Port]) -> Option<Isolation> {
    if !record.settings.is_isolated {
        return None;
    }
    let services = record.settings.allowed.iter().filter_map(|allowance| match allowance {
        Allowance::HostService(port, transport) => Some((protocol(*transport), *port)),
        Allowance::Projects(..) | Allowance::LowPorts => None,
    });
    let all = isolation::projects_on(state, record);
    let separated = all.iter().filter(|own| {
        all.iter().any(|other| !record.connects(own, other)) && ports.iter().any(|port| port.project == **own)
    });
    Some(Isolation {
        host_services: services.collect(),
        keeps_low_ports: record.permits(&Allowance::LowPorts),
        peers: separated.map(|own| ((*own).to_owned(), peers(state, record, own))).collect(),
    })
}

fn peers(state: &State, record: &Network, project: &str) -> Peers {
    let mut peers = Peers::default();
    let vms = state.users_of_network(record.id).filter(|vm| record.connects(project, &vm.project));
    for port in vms.flat_map(|vm| state.ports_of(vm.id)).filter(|port| port.network == record.id) {
        let extra = port.options.extra_addresses.iter().filter_map(|extra| extra.mac);
        peers.macs.extend(extra.chain([port.mac]).map(|mac| mac.0));
        peers
            .addresses
            .extend(port.ip.map(IpAddr::V4).into_iter().chain(record.ipv6_of(port.mac).map(IpAddr::V6)));
    }
    peers
}

/// The other nodes and the published ports. `known` has the addresses in the records of all nodes.
pub fn nodes(state: &State, me: NodeId, known: &BTreeMap<NodeId, NodeAddresses>) -> Nodes {
    let mut nodes = Nodes::default();
    if !state.networks.values().any(|network| network.settings.is_isolated) {
        return nodes;
    }
    for node in state.nodes.values().filter(|node| node.id != me) {
        let reported = node.migration_facts().into_iter().flat_map(|facts| facts.addresses.iter().copied());
        let recorded = known.get(&node.id).into_iter().flat_map(NodeAddresses::all);
        let addresses: Vec<IpAddr> = reported.chain(recorded).filter(|ip| !ip.is_loopback()).collect();
        if has_networks(state, node) {
            nodes.publishing.extend(&addresses);
        }
        nodes.addresses.extend(addresses.into_iter().chain(mesh::address(node.id).map(IpAddr::V4)));
    }
    let published = state.port_index.published.iter().filter(|(_, vm)| holder(state, vm).is_some());
    nodes.published = published.map(|((transport, port), _)| (protocol(*transport), *port)).collect();
    // WireGuard keeps its port, and must not be taken for a guest.
    for port in known.values().filter_map(NodeAddresses::peer_port) {
        nodes.published.remove(&(desired::Protocol::Udp, port));
    }
    nodes
}
