//! The networks that the cluster's records want on one host. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;

use holm_model::network::{Network, NetworkKind};
use holm_model::node::Node;
use holm_model::port::{Port, Protocol, Publish};
use holm_model::{NetworkId, NodeId, State, VmId};
use holm_net::desired::{self, DesiredState, Kind, Lan, PublishedElsewhere, Relay, RemotePort, Service};
use holm_net::perform::TUNNEL_PORT;

use super::network_trails::trails;
use super::replication_link;

/// Networks with ports on `me`, and the routes to their ports on other nodes. `addresses` looks up the addresses of a
/// node from the text in its record, the preferred one first.
pub fn wanted(state: &State, me: NodeId, mut addresses: impl FnMut(&str) -> Vec<IpAddr>) -> DesiredState {
    let others = state.nodes.values().filter(|node| node.id != me);
    let members = others.flat_map(|node| addresses(&node.peer_addr)).collect();
    let mut address = |peer: &str| addresses(peer).first().copied();
    let mut networks: BTreeMap<NetworkId, desired::Network> = BTreeMap::new();
    let held = state.vms_on(me).map(|vm| (vm, false));
    for (vm, is_incoming) in held.chain(state.incoming(me).map(|vm| (vm, true))) {
        for (index, port) in (0..).zip(state.ports_of(vm.id)) {
            let Some(record) = state.networks.get(&port.network) else { continue };
            let network = networks.entry(port.network).or_insert_with(|| network(record));
            network.ports.push(local(vm.id, &vm.name, index, port, is_incoming));
        }
    }
    let nodes: BTreeMap<NodeId, IpAddr> = state
        .nodes
        .values()
        .filter(|node| node.id != me)
        .filter_map(|node| Some((node.id, address(&node.peer_addr)?)))
        .collect();
    add_relays(state, me, &nodes, &mut networks);
    let place = |vm: &VmId| nodes.get(&state.vms.get(vm)?.claim.as_ref()?.node).copied();
    let tunnelled = networks.values().any(|network| matches!(network.kind, Kind::Nat { .. }));
    for (vm, ports) in state.ports.iter().filter(|_| tunnelled) {
        let Some(node) = place(vm) else { continue };
        for port in ports {
            if let Some(network) = networks.get_mut(&port.network)
                && matches!(network.kind, Kind::Nat { .. })
            {
                network.remote.push(RemotePort { mac: port.mac.0, ip: port.ip, node });
            }
        }
    }
    let elsewhere = state.port_index.published.iter().filter_map(|((published, node_port), vm)| {
        let IpAddr::V4(node) = place(vm)? else { return None };
        Some(PublishedElsewhere { protocol: protocol(*published), node_port: *node_port, node })
    });
    let published_elsewhere = elsewhere.collect();
    let mut services: Vec<Service> =
        state.nodes.values().flat_map(|node| services(node, node.id == me, &mut address)).collect();
    services.extend(replication_link::services(state, me, &mut address));
    DesiredState {
        networks: networks.into_values().collect(),
        published_elsewhere,
        services,
        members,
        node: me.0,
        replication: replication_link::inbound(state, me, &mut address),
    }
}

/// Lets the connections of migrated guests reach the nodes on which they began. `nodes` has the other nodes' addresses.
fn add_relays(
    state: &State,
    me: NodeId,
    nodes: &BTreeMap<NodeId, IpAddr>,
    networks: &mut BTreeMap<NetworkId, desired::Network>,
) {
    // A guest may send as soon as it resumes, so its destination relays before the hand-over.
    let arriving = state.incoming(me).filter_map(|vm| Some((vm.id, vec![me, vm.claim.as_ref()?.node])));
    for (vm, trail) in trails(state).into_iter().chain(arriving) {
        let Some(place) = trail.iter().position(|node| *node == me) else { continue };
        let earlier = trail.get(place + 1).and_then(|node| Some((node.0, *nodes.get(node)?)));
        for port in state.ports_of(vm) {
            let record = state.networks.get(&port.network);
            let nat = record.filter(|record| matches!(record.kind, NetworkKind::Nat { .. }));
            let Some((record, guest)) = nat.zip(port.ip) else { continue };
            let network = networks.entry(port.network).or_insert_with(|| network(record));
            network.departed.extend((place > 0).then_some(guest));
            network.relays.extend(earlier.map(|(node, address)| Relay {
                guest,
                is_first: place == 0,
                node,
                address,
            }));
        }
    }
}

/// Addresses at which the daemon of a node listens: for users, for other nodes, and for their tunnels.
fn services(node: &Node, is_here: bool, address: &mut impl FnMut(&str) -> Option<IpAddr>) -> Vec<Service> {
    let mut service = |text: &str, protocol, port: Option<u16>| {
        let Some(IpAddr::V4(node)) = address(text) else { return None };
        Some(Service { node, protocol, port: port?, is_here })
    };
    let port = |text: &str| text.rsplit_once(':')?.1.parse().ok();
    let (api, peer) = (&node.api_addr, &node.peer_addr);
    [
        service(api, desired::Protocol::Tcp, port(api)),
        service(peer, desired::Protocol::Tcp, port(peer)),
        service(peer, desired::Protocol::Udp, Some(TUNNEL_PORT)),
    ]
    .into_iter()
    .flatten()
    .collect()
}

fn network(record: &Network) -> desired::Network {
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
    desired::Network::new(record.number, record.name.clone(), kind)
}

fn local(vm: VmId, name: &str, index: u8, port: &Port, is_incoming: bool) -> desired::Port {
    let publish = |publish: &Publish| desired::Publish {
        protocol: protocol(publish.protocol),
        node_port: publish.node_port,
        guest_port: publish.guest_port,
    };
    desired::Port {
        vm,
        index,
        mac: port.mac.0,
        ip: port.ip,
        host_name: holm_model::names::host_name(name),
        publish: port.publish.iter().filter(|_| !is_incoming).map(publish).collect(),
        is_multi_queue: None,
        is_incoming,
    }
}

fn protocol(protocol: Protocol) -> desired::Protocol {
    match protocol {
        Protocol::Tcp => desired::Protocol::Tcp,
        Protocol::Udp => desired::Protocol::Udp,
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use holm_model::operation::{Migration, MigrationRequest, Operation, Target, Work};
    use holm_model::port::Mac;
    use holm_model::port_index::PortIndex;
    use holm_model::{OperationId, Revision, Timestamp};
    use serde_json::json;
    use uuid::Uuid;

    use super::*;
    use crate::agent::plan::tests::record;

    const DEFAULT: NetworkId = NetworkId(Uuid::nil());

    fn port(n: u8, publish: Vec<Publish>) -> Port {
        let ip = Some(Ipv4Addr::new(10, 86, 0, n));
        Port { network: DEFAULT, mac: Mac([0x52, 0x54, 0, 0, 0, n]), ip, publish }
    }

    /// State with VM `n` on node `n`, for 1 and 2; both are on one network, and VM 2 has a published port.
    fn state() -> State {
        let mut state = State::default();
        let subnet = "10.86.0.0/16".parse().unwrap();
        let network = Network {
            id: DEFAULT,
            project: "default".into(),
            name: "default".into(),
            kind: NetworkKind::Nat { subnet },
            number: 1,
            last_given: None,
            created_at: Timestamp(0),
            revision: Revision(1),
        };
        state.networks.insert(DEFAULT, network);
        for n in [1, 2] {
            let node = json!({
                "id": n, "name": format!("n{n}"), "peer_addr": format!("192.0.2.{n}:7461"), "api_addr": "",
                "enabled": true, "disabled_reason": null, "up": true, "up_changed_at": 0, "report": null,
                "report_sequence": 0, "past_boots": [], "allocated": {}, "created_at": 0, "revision": 0,
            });
            let node: holm_model::node::Node = serde_json::from_value(node).unwrap();
            state.nodes.insert(node.id, node);
            let id = VmId(Uuid::from_u128(n.into()));
            state.vms.insert(id, holm_model::vm::Vm { id, ..record(NodeId(n.into())) });
            state.vms_by_node.insert(NodeId(n.into()), [id].into_iter().collect());
            let web = Publish { protocol: Protocol::Tcp, node_port: 8080, guest_port: 80 };
            let publish = if n == 2 { vec![web] } else { Vec::new() };
            state.ports.insert(id, vec![port(n, publish)]);
        }
        state.port_index = PortIndex::of(&state.ports);
        state
    }

    fn address(peer: &str) -> Vec<IpAddr> {
        peer.parse().iter().map(std::net::SocketAddr::ip).collect()
    }

    /// The state while VM 2 migrates live from node 2 to node 1.
    fn migrating(is_handed_over: bool) -> State {
        let (mut state, vm) = (state(), VmId(Uuid::from_u128(2)));
        let (request, from, to) = (MigrationRequest::default(), NodeId(2), Some(NodeId(1)));
        let operation = Operation {
            id: OperationId(Uuid::nil()),
            project: "default".into(),
            target: Target { kind: holm_model::Kind::Vm, id: vm.0, name: "web".into() },
            work: Work::Migration(Migration { request, is_live: true, from, to, pause_ms: None }),
            actor: "root".into(),
            node: Some(from),
            is_committing: is_handed_over,
            starts_vm: false,
            began: Revision(1),
            started_at: Timestamp(0),
            end: None,
            revision: Revision(1),
        };
        state.operations.insert(operation.id, operation);
        if is_handed_over {
            let status = holm_model::vm::VmStatus::Active;
            state.vms.insert(vm, holm_model::vm::Vm { id: vm, status, ..record(NodeId(1)) });
            state.vms_by_node.remove(&from);
            state.vms_by_node.insert(NodeId(1), [VmId(Uuid::from_u128(1)), vm].into_iter().collect());
        }
        state
    }

    const TO_SOURCE: Relay = Relay {
        guest: Ipv4Addr::new(10, 86, 0, 2),
        is_first: true,
        node: 2,
        address: IpAddr::V4(Ipv4Addr::new(192, 0, 2, 2)),
    };

    #[test]
    fn destination_prepares_a_tap_but_sends_traffic_to_the_source() {
        let (before, during) = (state(), migrating(false));
        assert_eq!(wanted(&during, NodeId(2), address), wanted(&before, NodeId(2), address));
        let destination = wanted(&during, NodeId(1), address);
        let network = &destination.networks[0];
        assert!(network.ports[1].is_incoming && network.ports[1].publish.is_empty());
        assert_eq!((network.remote.len(), destination.published_elsewhere.len()), (1, 1));
        assert_eq!(network.relays, [TO_SOURCE]);
    }

    #[test]
    fn source_keeps_carrying_connections_while_it_is_up() {
        let mut state = migrating(true);
        let [destination, source] = [1, 2].map(|me| wanted(&state, NodeId(me), address));
        assert_eq!(
            (destination.networks[0].ports[1].publish.len(), source.published_elsewhere.len()),
            (1, 1)
        );
        assert_eq!(destination.networks[0].relays, [TO_SOURCE]);
        assert_eq!(source.networks[0].departed, [TO_SOURCE.guest]);
        assert_eq!((source.networks[0].ports.len(), source.networks[0].remote.len()), (0, 2));

        let down = Node { up: false, ..state.nodes.get(&NodeId(2)).unwrap().clone() };
        state.nodes.insert(down.id, down);
        assert_eq!(wanted(&state, NodeId(1), address).networks[0].relays, []);
    }

    #[test]
    fn node_configures_its_own_ports_and_routes_to_other_nodes() {
        let state = state();
        let [one, two] = [1, 2].map(|me| wanted(&state, NodeId(me), address));
        let ips = |wanted: &DesiredState| {
            let network = &wanted.networks[0];
            let here: Vec<_> = network.ports.iter().map(|port| port.ip.unwrap().octets()[3]).collect();
            let there: Vec<_> = network
                .remote
                .iter()
                .map(|port| (port.ip.unwrap().octets()[3], port.node.to_string()))
                .collect();
            (here, there)
        };
        assert_eq!(ips(&one), (vec![1], vec![(2, "192.0.2.2".to_owned())]));
        assert_eq!(ips(&two), (vec![2], vec![(1, "192.0.2.1".to_owned())]));
        let far = PublishedElsewhere {
            protocol: desired::Protocol::Tcp,
            node_port: 8080,
            node: Ipv4Addr::new(192, 0, 2, 2),
        };
        assert_eq!((one.published_elsewhere, two.published_elsewhere), (vec![far], vec![]));
        assert_eq!(one.members, [IpAddr::from([192, 0, 2, 2])].into());
        let named = [(1, 7461), (1, 4789), (2, 7461), (2, 4789)];
        let services: Vec<_> = one.services.iter().map(|of| (of.node.octets()[3], of.port)).collect();
        assert_eq!(services, named, "guests are kept from the daemons of all nodes");
        assert_eq!(wanted(&state, NodeId(3), address).networks, [], "a node without VMs needs no bridge");
    }
}
