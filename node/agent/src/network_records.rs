//! The networks that the cluster's records want on one host. Pure.

mod isolation;
mod lookup;
mod node_addresses;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::net::IpAddr;

use holm_model::firewall::{self, Policy};
use holm_model::names::host_name;
use holm_model::network::{Network, NetworkKind};
use holm_model::node::Node;
use holm_model::port::{Port, Publish, ipv6_address};
use holm_model::vm::Vm;
use holm_model::{NetworkId, NodeId, State, VmId};
use holm_net::desired::{
    self, DesiredState, Kind, Lan, Name, PublishedElsewhere, Relay, RemotePort, Service,
};
use holm_net::mesh;

use self::lookup::{has_networks, holder, protocol};
use self::node_addresses::NodeAddresses;
use super::network_trails::trails;
use super::replication_link;

/// Networks with ports on `me`, and the routes to their ports on other nodes. `addresses` looks up the addresses of a
/// node from the text in its record, the preferred one first.
pub fn wanted(state: &State, me: NodeId, mut addresses: impl FnMut(&str) -> Vec<IpAddr>) -> DesiredState {
    let known: BTreeMap<NodeId, NodeAddresses> =
        state.nodes.values().map(|node| (node.id, NodeAddresses::of(node, &mut addresses))).collect();
    let mut address = |peer: &str| addresses(peer).first().copied();
    let mut networks: BTreeMap<NetworkId, desired::Network> = BTreeMap::new();
    let trails = trails(state);
    let held = state.vms_on(me).map(|vm| (vm, false));
    for (vm, is_incoming) in held.chain(state.incoming(me).map(|vm| (vm, true))) {
        for (index, port) in (0..).zip(state.ports_of(vm.id)) {
            let Some(record) = state.networks.get(&port.network) else { continue };
            let network = networks.entry(port.network).or_insert_with(|| network(record, me));
            let has_migrated = is_incoming || trails.contains_key(&vm.id);
            network.ports.push(desired::Port { has_migrated, ..local(vm, index, port, is_incoming) });
        }
    }
    let others = known.iter().filter(|(id, _)| **id != me);
    let members = others.clone().flat_map(|(_, node)| node.senders()).collect();
    let unfiltered =
        others.clone().filter(|(id, _)| state.nodes.get(id).is_some_and(|node| !filters(state, node)));
    let unfiltered_members = unfiltered.flat_map(|(_, node)| node.senders()).collect();
    let nodes: BTreeMap<NodeId, IpAddr> =
        others.filter_map(|(id, node)| Some((*id, node.preferred()?))).collect();
    add_relays(state, me, &nodes, trails, &mut networks);
    add_guests(state, &mut networks);
    for (id, network) in &mut networks {
        network.isolation = isolation::of_network(state, &state.networks[id], &network.ports);
    }
    let tunnelled = networks.values().any(|network| matches!(network.kind, Kind::Nat { .. }));
    for (vm, ports) in state.ports.iter().filter(|_| tunnelled) {
        let Some(holder) = holder(state, vm) else { continue };
        for port in ports {
            if let Some(network) = networks.get_mut(&port.network)
                && matches!(network.kind, Kind::Nat { .. })
                && let Some(node) = tunnel_end(network, holder, &nodes)
            {
                network.remote.push(RemotePort { mac: port.mac.0, ip: port.ip, node });
            }
        }
    }
    let mut services: Vec<Service> = known.iter().flat_map(|(id, node)| node.services(*id == me)).collect();
    let web_port = state.access.web.as_ref().map(|web| web.port);
    services.extend(known.iter().flat_map(|(id, node)| node.web_services(web_port, *id == me)));
    services.extend(replication_link::services(state, me, &mut address));
    let takes_vms = state.nodes.get(&me).is_some_and(|node| !node.witness);
    let unused = state.networks.values().filter(|record| takes_vms && !networks.contains_key(&record.id));
    DesiredState {
        unused: unused.map(|record| network(record, me)).collect(),
        networks: networks.into_values().collect(),
        published_elsewhere: published_elsewhere(state, me, &known),
        services,
        members,
        unfiltered_members,
        ipv6_address: known.get(&me).and_then(NodeAddresses::ipv6),
        node: me.0,
        replication: replication_link::inbound(state, me, &mut address),
        policy: Policy::of(state, me),
        nodes: isolation::nodes(state, me, &known),
    }
}

/// Whether the node enforces security groups.
fn filters(state: &State, node: &Node) -> bool {
    firewall::can_filter(node) && has_networks(state, node)
}

/// The address to which the network's tunnel sends the frames for another node. `nodes` has their plain addresses.
fn tunnel_end(network: &desired::Network, node: NodeId, nodes: &BTreeMap<NodeId, IpAddr>) -> Option<IpAddr> {
    let plain = *nodes.get(&node)?;
    // A daemon at a loopback address is on this host, and is reached without a tunnel.
    match network.mesh_address.is_some() && !plain.is_loopback() {
        true => mesh::address(node).map(IpAddr::V4),
        false => Some(plain),
    }
}

/// The published ports of other nodes' VMs, once for each IP version that both the node and the guest have.
fn published_elsewhere(
    state: &State,
    me: NodeId,
    nodes: &BTreeMap<NodeId, NodeAddresses>,
) -> Vec<PublishedElsewhere> {
    let mut elsewhere = Vec::new();
    for (key, vm) in &state.port_index.published {
        let Some(node) = holder(state, vm).filter(|node| *node != me).and_then(|node| nodes.get(&node))
        else {
            continue;
        };
        let port =
            state.ports_of(*vm).iter().find(|port| port.publish.iter().any(|publish| publish.key() == *key));
        let subnet6 = port.and_then(|port| state.networks.get(&port.network)?.settings.subnet6);
        let addresses = node.ipv4().into_iter().chain(subnet6.and(node.ipv6()).map(IpAddr::V6));
        elsewhere.extend(addresses.map(|node| PublishedElsewhere {
            protocol: protocol(key.0),
            node_port: key.1,
            node,
        }));
    }
    elsewhere
}

/// Adds the names and the extra addresses of the networks' guests on all nodes.
fn add_guests(state: &State, networks: &mut BTreeMap<NetworkId, desired::Network>) {
    for (vm, ports) in &state.ports {
        for port in ports {
            let Some(network) = networks.get_mut(&port.network) else { continue };
            let Some(vm) = state.vms.get(vm) else { continue };
            network.extra_addresses.extend(&port.options.extra_addresses);
            network.names.extend(port.ip.map(|ip| Name {
                host_name: host_name(&vm.name),
                project: vm.project.clone(),
                ip,
                ip6: network.subnet6.map(|subnet| ipv6_address(subnet, port.mac.0)),
            }));
        }
    }
}

/// Lets the connections of migrated guests reach the nodes on which they began. `nodes` has the other nodes' addresses.
fn add_relays(
    state: &State,
    me: NodeId,
    nodes: &BTreeMap<NodeId, IpAddr>,
    trails: BTreeMap<VmId, Vec<NodeId>>,
    networks: &mut BTreeMap<NetworkId, desired::Network>,
) {
    // A guest may send as soon as it resumes, so its destination relays before the hand-over.
    let arriving = state.incoming(me).filter_map(|vm| Some((vm.id, vec![me, vm.claim.as_ref()?.node])));
    for (vm, trail) in trails.into_iter().chain(arriving) {
        let Some(place) = trail.iter().position(|node| *node == me) else { continue };
        for port in state.ports_of(vm) {
            let record = state.networks.get(&port.network);
            let nat = record.filter(|record| matches!(record.kind, NetworkKind::Nat { .. }));
            let Some((record, guest)) = nat.zip(port.ip) else { continue };
            let network = networks.entry(port.network).or_insert_with(|| network(record, me));
            network.departed.extend((place > 0).then_some(guest));
            let earlier =
                trail.get(place + 1).and_then(|node| Some((node.0, tunnel_end(network, *node, nodes)?)));
            network.relays.extend(earlier.map(|(node, address)| Relay {
                guest,
                is_first: place == 0,
                node,
                address,
            }));
        }
    }
}

fn network(record: &Network, me: NodeId) -> desired::Network {
    let kind = match &record.kind {
        NetworkKind::Nat { subnet } => Kind::Nat { subnet: *subnet },
        NetworkKind::Bridge(bridge) => Kind::Lan(Lan {
            device: bridge.device.clone(),
            vlan: bridge.vlan,
            subnet: record.subnet(),
            gateway: record.gateway(),
            unmanaged_only: bridge.unmanaged_only,
        }),
    };
    desired::Network {
        subnet6: record.settings.subnet6,
        resolvers: record.settings.resolvers.clone(),
        domain: record.domain(),
        is_domain_shared: record.settings.domain.is_some(),
        // No interface has the subnet's first address, so a node that cannot join the mesh sends nothing.
        mesh_address: record
            .settings
            .is_encrypted
            .then(|| mesh::address(me).unwrap_or(mesh::SUBNET.network())),
        ..desired::Network::new(record.number, record.name.clone(), kind)
    }
}

fn local(vm: &Vm, position: u8, port: &Port, is_incoming: bool) -> desired::Port {
    let publish = |publish: &Publish| desired::Publish {
        protocol: protocol(publish.protocol),
        node_port: publish.node_port,
        guest_port: publish.guest_port,
    };
    desired::Port {
        vm: vm.id,
        index: port.tap_index(position),
        mac: port.mac.0,
        ip: port.ip,
        host_name: host_name(&vm.name),
        publish: port.publish.iter().filter(|_| !is_incoming).map(publish).collect(),
        is_multi_queue: None,
        is_incoming,
        options: port.options.clone(),
        project: vm.project.clone(),
        has_migrated: false,
    }
}
