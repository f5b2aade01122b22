//! Guests of one network on several nodes.

use std::net::{TcpListener, TcpStream};
use std::time::Duration;

use holm_net::desired::{DesiredState, Port, Protocol, Publish, PublishedElsewhere, RemotePort};
use holm_net::resolvers::Resolvers;

use crate::namespace::{PATIENCE, is_possible};
use crate::node::{Node, nat, port};

/// The wanted state of each node when node `n` holds the ports of `ports[n]`.
pub fn wanted<const N: usize>(nodes: &[Node; N], ports: &[Vec<Port>; N]) -> [DesiredState; N] {
    std::array::from_fn(|here| {
        let mut wanted = nat(ports[here].clone());
        let elsewhere = (0..N).filter(|there| *there != here);
        let remote = elsewhere.flat_map(|there| {
            let node = nodes[there].host.address;
            ports[there].iter().map(move |port| RemotePort { mac: port.mac, ip: port.ip, node })
        });
        wanted.networks[0].remote = remote.collect();
        wanted
    })
}

#[test]
fn guests_of_three_nodes_reach_each_other_and_each_its_own_gateway() {
    if !is_possible("guests_of_three_nodes_reach_each_other_and_each_its_own_gateway", &["ping", "udhcpc"]) {
        return;
    }
    let (nodes, _switch) = Node::connected(["192.0.2.1", "192.0.2.2", "192.0.2.3"]);
    let ports = [2, 3, 4].map(|n| vec![port(n)]);
    let wanted = wanted(&nodes, &ports);
    let _daemons: Vec<_> =
        nodes.iter().zip(&wanted).map(|(node, wanted)| node.run(wanted, Resolvers::default())).collect();
    let guests: Vec<_> = nodes.iter().zip(&ports).map(|(node, ports)| node.guest(&ports[0])).collect();
    for guest in &guests {
        guest.ask_dhcp().expect("an answer");
    }
    for guest in &guests {
        for address in ["10.86.0.1", "10.86.0.2", "10.86.0.3", "10.86.0.4"] {
            assert!(guest.namespace.reaches(address), "{address}");
        }
        // A packet as large as the guest's MTU passes the tunnel whole.
        assert!(guest.namespace.succeeds("ping -n -c 1 -W 30 -M do -s 1422 10.86.0.3"));
    }
    for (node, wanted) in nodes.iter().zip(&wanted) {
        assert_eq!(node.reconcile(wanted).steps, []);
    }
}

#[test]
fn a_guest_that_moves_keeps_its_address_and_its_connections_find_it() {
    if !is_possible("a_guest_that_moves_keeps_its_address_and_its_connections_find_it", &["ping"]) {
        return;
    }
    let (nodes, _switch) = Node::connected(["192.0.2.1", "192.0.2.2", "192.0.2.3"]);
    let before = [vec![port(2)], vec![port(3)], vec![port(4)]];
    let after = [vec![port(2)], vec![], vec![port(4), port(3)]];
    let look = |ports: &[Vec<Port>; 3]| {
        for (node, wanted) in nodes.iter().zip(wanted(&nodes, ports)) {
            node.reconcile(&wanted);
        }
    };
    look(&before);
    let witness = nodes[0].guest(&port(2));
    witness.namespace.sh("ip address add 10.86.0.2/16 dev eth0");
    let address = "ip address add 10.86.0.3/16 dev eth0";
    let moving = nodes[1].guest(&port(3));
    moving.namespace.sh(address);
    assert!(witness.namespace.reaches("10.86.0.3"));
    drop(moving);
    look(&after);
    let moved = nodes[2].guest(&port(3));
    moved.namespace.sh(address);
    assert!(witness.namespace.reaches_at_once("10.86.0.3"), "its neighbour still has the same MAC for it");
}

#[test]
fn a_published_port_leads_to_its_guest_from_every_node() {
    if !is_possible("a_published_port_leads_to_its_guest_from_every_node", &["udhcpc"]) {
        return;
    }
    let (nodes, switch) = Node::connected(["192.0.2.1", "192.0.2.2"]);
    switch.sh("ip address add 192.0.2.100/24 dev switch");
    let publish = Publish { protocol: Protocol::Tcp, node_port: 8080, guest_port: 80 };
    let _daemon = nodes[0].run(&nat(vec![Port { publish: vec![publish], ..port(2) }]), Resolvers::default());
    let elsewhere =
        PublishedElsewhere { protocol: Protocol::Tcp, node_port: 8080, node: [192, 0, 2, 1].into() };
    nodes[1].reconcile(&DesiredState { published_elsewhere: vec![elsewhere], ..DesiredState::default() });
    let guest = nodes[0].guest(&port(2));
    guest.ask_dhcp().expect("an answer");
    let server = guest.namespace.run(|| TcpListener::bind("0.0.0.0:80").expect("a server"));
    for (who, caller) in [("the site", &switch), ("the node itself", &nodes[1].namespace)] {
        let address = "192.0.2.2:8080".parse().expect("an address");
        let call = caller.run(|| TcpStream::connect_timeout(&address, PATIENCE));
        call.unwrap_or_else(|error| panic!("{who} reaches the guest: {error}"));
        let (_, from) = server.accept().expect("the call");
        assert_eq!(from.ip().to_string(), "192.0.2.2", "{who}");
    }
}

#[test]
fn guests_of_several_daemons_on_one_host_reach_each_other_and_the_site() {
    if !is_possible(
        "guests_of_several_daemons_on_one_host_reach_each_other_and_the_site",
        &["ping", "udhcpc"],
    ) {
        return;
    }
    let one = Node::new("192.0.2.1");
    let _site = one.site();
    let nodes = [one.beside("/tmp/dev/n1"), one.beside("/tmp/dev/n2"), one.beside("/tmp/dev/n3")];
    let ports = [2, 3, 4].map(|n| vec![port(n)]);
    let wanted = wanted(&nodes, &ports);
    let _daemons: Vec<_> =
        nodes.iter().zip(&wanted).map(|(node, wanted)| node.run(wanted, Resolvers::default())).collect();
    let guests: Vec<_> = nodes.iter().zip(&ports).map(|(node, ports)| node.guest(&ports[0])).collect();
    for guest in &guests {
        guest.ask_dhcp().expect("an answer");
    }
    for guest in &guests {
        for address in ["10.86.0.1", "10.86.0.2", "10.86.0.3", "10.86.0.4", "192.0.2.100"] {
            assert!(guest.namespace.reaches(address), "{address}");
        }
    }
    for (node, wanted) in nodes.iter().zip(&wanted) {
        assert_eq!(node.reconcile(wanted).steps, []);
    }
}

#[test]
fn two_hundred_guests_on_one_node_and_two_thousand_elsewhere_are_ready_within_seconds() {
    if !is_possible(
        "two_hundred_guests_on_one_node_and_two_thousand_elsewhere_are_ready_within_seconds",
        &["ping", "udhcpc"],
    ) {
        return;
    }
    let node = Node::new("192.0.2.1");
    let _site = node.site();
    let many = |from: u16, to: u16| {
        (from..to).map(|n| {
            let [high, low] = n.to_be_bytes();
            let vm = holm_model::VmId(uuid::Uuid::from_u128(n.into()));
            Port { vm, mac: [0x52, 0x54, 0, 0, high, low], ip: Some([10, 86, high, low].into()), ..port(2) }
        })
    };
    let mut wanted = nat(many(2, 202).collect());
    let far = |port: Port| RemotePort { mac: port.mac, ip: port.ip, node: [192, 0, 2, 2].into() };
    wanted.networks[0].remote = many(1000, 3000).map(far).collect();
    let begin = std::time::Instant::now();
    let _daemon = node.run(&wanted, Resolvers::default());
    let made = begin.elapsed();
    assert_eq!(node.reconcile(&wanted).steps, []);
    println!("made in {made:?}, looked at again in {:?}", begin.elapsed() - made);
    assert!(made < Duration::from_secs(60), "{made:?}");
    let last = many(201, 202).next().expect("a port");
    let guest = node.guest(&last);
    assert!(guest.ask_dhcp().expect("an answer").starts_with("ip=10.86.0.201/16 "));
    assert!(guest.namespace.reaches("10.86.0.1"));
}
