use std::net::Ipv4Addr;

use holm_model::network::NetworkSettings;
use holm_model::node::Node;
use holm_model::operation::{Migration, MigrationRequest, Operation, Target, Work};
use holm_model::port::{Mac, Protocol};
use holm_model::port_index::PortIndex;
use holm_model::{OperationId, Revision, Timestamp};
use serde_json::json;
use uuid::Uuid;

use super::*;
use crate::test_vm::record;

const DEFAULT: NetworkId = NetworkId(Uuid::nil());

fn port(n: u8, publish: Vec<Publish>) -> Port {
    let ip = Some(Ipv4Addr::new(10, 86, 0, n));
    Port {
        network: DEFAULT,
        mac: Mac([0x52, 0x54, 0, 0, 0, n]),
        ip,
        publish,
        options: Default::default(),
        slot: None,
    }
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
        outdated_leases: Default::default(),
        settings: Default::default(),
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
        start_failure: None,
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
    assert_eq!((destination.networks[0].ports[1].publish.len(), source.published_elsewhere.len()), (1, 1));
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
        let there: Vec<_> =
            network.remote.iter().map(|port| (port.ip.unwrap().octets()[3], port.node.to_string())).collect();
        (here, there)
    };
    assert_eq!(ips(&one), (vec![1], vec![(2, "192.0.2.2".to_owned())]));
    assert_eq!(ips(&two), (vec![2], vec![(1, "192.0.2.1".to_owned())]));
    let far =
        PublishedElsewhere { protocol: desired::Protocol::Tcp, node_port: 8080, node: [192, 0, 2, 2].into() };
    assert_eq!((one.published_elsewhere, two.published_elsewhere), (vec![far], vec![]));
    assert_eq!(one.members, [IpAddr::from([192, 0, 2, 2])].into());
    let named =
        [(1, 7461), (1, 4789), (2, 7461), (2, 4789)].map(|(n, port)| (IpAddr::from([192, 0, 2, n]), port));
    let services: Vec<_> = one.services.iter().map(|of| (of.node, of.port)).collect();
    assert_eq!(services, named, "guests are kept from the daemons of all nodes");
    assert_eq!(wanted(&state, NodeId(3), address).networks, [], "a node without VMs needs no bridge");
}

fn with_settings(mut state: State, settings: NetworkSettings) -> State {
    let network = Network { settings, ..state.networks.get(&DEFAULT).unwrap().clone() };
    state.networks.insert(DEFAULT, network);
    state
}

#[test]
fn encrypted_network_uses_only_mesh_addresses() {
    let state = with_settings(migrating(true), NetworkSettings { is_encrypted: true, ..Default::default() });
    let [destination, source] = [1, 2].map(|me| wanted(&state, NodeId(me), address).networks.remove(0));
    assert_eq!(destination.mesh_address, Some([240, 0, 0, 1].into()));
    assert_eq!(destination.relays, [Relay { address: [240, 0, 0, 2].into(), ..TO_SOURCE }]);
    let nodes: Vec<IpAddr> = source.remote.iter().map(|port| port.node).collect();
    assert_eq!(nodes, [IpAddr::from([240, 0, 0, 1]); 2]);
}

#[test]
fn port_is_forwarded_over_ipv6_only_to_a_guest_that_has_it() {
    let dual_stack = |peer: &str| match address(peer)[..] {
        [IpAddr::V4(ip)] => vec![ip.into(), format!("2001:db8::{}", ip.octets()[3]).parse().unwrap()],
        _ => Vec::new(),
    };
    let nodes = |state: &State| -> Vec<String> {
        let far = wanted(state, NodeId(1), dual_stack).published_elsewhere;
        far.iter().map(|far| far.node.to_string()).collect()
    };
    assert_eq!(nodes(&state()), ["192.0.2.2"]);
    let settings = NetworkSettings { subnet6: "fd00:86::/64".parse().ok(), ..Default::default() };
    assert_eq!(nodes(&with_settings(state(), settings)), ["192.0.2.2", "2001:db8::2"]);
    let services = wanted(&state(), NodeId(1), dual_stack).services;
    assert!(services.iter().any(|it| (it.node.to_string().as_str(), it.port) == ("2001:db8::2", 7461)));
}

#[test]
fn node_with_an_ipv4_record_is_known_by_its_reported_ipv6_address() {
    let settings = NetworkSettings { subnet6: "fd00:86::/64".parse().ok(), ..Default::default() };
    let mut state = with_settings(state(), settings);
    let report = json!({
        "boot_id": Uuid::nil(), "version": "", "inventory": {}, "conditions": {},
        "hypervisor": {"kind": "simulated", "version": "", "reason": ""},
        "migration": {"ipv6_address": "2001:db8::2"},
    });
    let report = Some(serde_json::from_value(report).unwrap());
    let node = Node { report, ..state.nodes.get(&NodeId(2)).unwrap().clone() };
    state.nodes.insert(node.id, node);
    let [one, two] = [1, 2].map(|me| wanted(&state, NodeId(me), address));
    let reported: IpAddr = "2001:db8::2".parse().unwrap();
    assert_eq!((one.ipv6_address, two.ipv6_address.map(IpAddr::V6)), (None, Some(reported)));
    assert_eq!(one.published_elsewhere[1].node, reported);
    assert!(one.members.contains(&reported));
    assert!(one.services.iter().any(|service| (service.node, service.port) == (reported, 7461)));
}
