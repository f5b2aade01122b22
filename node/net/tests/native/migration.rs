//! A guest that migrates live. Its namespace, with all its connections, is plugged into a tap of another node.

use std::collections::BTreeSet;
use std::io::{ErrorKind, Read, Write};
use std::net::{IpAddr, Ipv4Addr, Shutdown, TcpListener, TcpStream};

use holm_model::port::ExtraAddress;
use holm_net::desired::{DesiredState, Port, Protocol, Publish, PublishedElsewhere, Relay};
use holm_net::{tap, tap_name};

use crate::dual_stack;
use crate::guest::Guest;
use crate::lan::{lan, lan_port};
use crate::namespace::{Namespace, PATIENCE, is_possible};
use crate::node::{Node, port};

const GUEST: Ipv4Addr = Ipv4Addr::new(10, 86, 0, 2);
const SSH: Publish = Publish { protocol: Protocol::Tcp, node_port: 2222, guest_port: 22 };

/// Three nodes and the site. The guest at 10.86.0.2 migrates, and its neighbour at 10.86.0.3 stays on the last node.
struct Cluster {
    nodes: [Node; 3],
    site: Namespace,
    guest: Guest,
    neighbour: Guest,
    /// The guest's node, and then its earlier nodes.
    trail: Vec<usize>,
    ssh_server: TcpListener,
    /// The extra addresses of the network, which make its tunnels learn and flood.
    extra_addresses: BTreeSet<ExtraAddress>,
}

/// Both ends of a connection, with its description.
struct Connection(String, TcpStream, TcpStream);

impl Cluster {
    fn new(filters_bridges: u8) -> Self {
        let (nodes, site) = dual_stack::nodes(filters_bridges);
        dual_stack::settle(&nodes, &wanted(&nodes, &[0], None));
        let (guest, neighbour) = (dual_stack::guest(&nodes[0], 2), dual_stack::guest(&nodes[2], 3));
        let ssh_server = dual_stack::listen(&guest.namespace, 22);
        Self { nodes, site, guest, neighbour, trail: vec![0], ssh_server, extra_addresses: BTreeSet::new() }
    }

    fn follow(&self, destination: Option<usize>) {
        for (node, mut wanted) in self.nodes.iter().zip(wanted(&self.nodes, &self.trail, destination)) {
            wanted.networks[0].extra_addresses.clone_from(&self.extra_addresses);
            node.settle(&wanted, "during a migration");
        }
    }

    /// Moves the guest. The nodes have not yet followed the hand-over.
    fn hand_over(&mut self, to: usize) {
        let node = &self.nodes[to];
        self.guest.move_to(&node.namespace, &tap_name(node.host.scope, port(2).vm, 0));
        self.trail.retain(|node| *node != to);
        self.trail.insert(0, to);
    }

    /// Opens every kind of connection that the guest can have.
    fn connect(&self) -> Vec<Connection> {
        let here = self.trail[0];
        let outside = dual_stack::listen(&self.site, 0);
        let port = outside.local_addr().expect("its address").port();
        let guest6 = format!("[{}]:22", dual_stack::address(2));
        let open = |what: &str, caller: &Namespace, address: &str, server: &TcpListener| {
            let what = format!("{what} to {address}, opened on node {here}");
            let address = address.parse().expect("an address");
            let client = caller.run(|| TcpStream::connect_timeout(&address, PATIENCE)).expect(&what);
            client.set_read_timeout(Some(PATIENCE)).expect("a time limit");
            Connection(what, client, server.accept().expect("the call").0)
        };
        vec![
            open("the node", &self.nodes[here].namespace, "10.86.0.2:22", &self.ssh_server),
            open("a neighbour", &self.neighbour.namespace, "10.86.0.2:22", &self.ssh_server),
            open("the site", &self.site, "192.0.2.1:2222", &self.ssh_server),
            open("the site", &self.site, "192.0.2.2:2222", &self.ssh_server),
            open("the site", &self.site, "192.0.2.3:2222", &self.ssh_server),
            open("the node", &self.nodes[here].namespace, &guest6, &self.ssh_server),
            open("a neighbour", &self.neighbour.namespace, &guest6, &self.ssh_server),
            open("the site", &self.site, "[2001:db8::1]:2222", &self.ssh_server),
            open("the site", &self.site, "[2001:db8::2]:2222", &self.ssh_server),
            open("the site", &self.site, "[2001:db8::3]:2222", &self.ssh_server),
            open("the guest", &self.guest.namespace, &format!("[2001:db8::100]:{port}"), &outside),
            open("the guest", &self.guest.namespace, &format!("192.0.2.100:{port}"), &outside),
        ]
    }
}

/// The desired state of each node. Node `n` has the id `n + 1`.
fn wanted(nodes: &[Node; 3], trail: &[usize], destination: Option<usize>) -> [DesiredState; 3] {
    let mut ports = [vec![], vec![], vec![port(3)]];
    ports[trail[0]].push(Port { publish: vec![SSH], ..port(2) });
    let mut all = dual_stack::wanted(nodes, &ports);
    let holder: [IpAddr; 2] =
        [nodes[trail[0]].host.address, format!("2001:db8::{}", trail[0] + 1).parse().expect("an address")];
    let relay = |is_first, to: usize| Relay {
        guest: GUEST,
        is_first,
        node: to as u64 + 1,
        address: nodes[to].host.address,
    };
    for (n, wanted) in all.iter_mut().enumerate() {
        wanted.members = nodes.iter().map(|node| node.host.address).collect();
        if n != trail[0] {
            wanted.published_elsewhere = holder
                .map(|node| PublishedElsewhere { protocol: SSH.protocol, node_port: SSH.node_port, node })
                .into();
        }
        let network = &mut wanted.networks[0];
        if let Some(place) = trail.iter().position(|node| *node == n) {
            network.departed.extend((place > 0).then_some(GUEST));
            network.relays.extend(trail.get(place + 1).map(|earlier| relay(place == 0, *earlier)));
        }
        if destination == Some(n) {
            network.ports.push(Port { is_incoming: true, ..port(2) });
            network.relays.push(relay(true, trail[0]));
        }
    }
    all
}

impl Connection {
    /// Sends more than one packet in each direction.
    fn carries_data(&self) {
        let Self(what, one, other) = self;
        for (mut from, mut to) in [(one, other), (other, one), (one, other)] {
            let mut received = [0; 4000];
            to.set_read_timeout(Some(PATIENCE)).expect("a time limit");
            from.write_all(&[7; 4000]).expect(what);
            to.read_exact(&mut received).expect(what);
            assert_eq!(received, [7; 4000], "{what}");
        }
    }

    fn closes(&self) {
        let Self(what, one, other) = self;
        for (from, mut to) in [(other, one), (one, other)] {
            from.shutdown(Shutdown::Write).expect(what);
            assert_eq!(to.read(&mut [0]).expect(what), 0, "{what}");
        }
    }
}

#[test]
fn tcp_connections_survive_migrations_across_three_nodes_and_back() {
    if !is_possible("tcp_connections_survive_migrations_across_three_nodes_and_back", &[]) {
        return;
    }
    let extra = ExtraAddress { subnet: "10.86.1.0/24".parse().expect("a subnet"), mac: None };
    for (filters_bridges, extra) in [(0, None), (1, None), (1, Some(extra))] {
        let mut cluster = Cluster::new(filters_bridges);
        cluster.extra_addresses.extend(extra);
        let mut connections = Vec::new();
        for destination in [1, 2, 0] {
            // The prepared destination disturbs neither new nor open connections.
            cluster.follow(Some(destination));
            connections.extend(cluster.connect());
            connections.iter().for_each(Connection::carries_data);
            cluster.hand_over(destination);
            // The guest may send before any node has followed.
            for Connection(what, _, server) in &mut connections {
                server.write_all(b"!").expect(what);
            }
            cluster.follow(None);
            for Connection(what, client, _) in &mut connections {
                client.read_exact(&mut [0]).expect(what);
            }
            connections.iter().for_each(Connection::carries_data);
        }
        connections.iter().for_each(Connection::closes);
    }
}

#[test]
fn connection_is_reset_when_its_first_node_is_gone() {
    if !is_possible("connection_is_reset_when_its_first_node_is_gone", &["nft"]) {
        return;
    }
    let mut cluster = Cluster::new(0);
    let Connection(_, in_guest, _at_site) = &mut cluster.connect().pop().expect("the outbound one");
    cluster.follow(Some(1));
    cluster.hand_over(1);
    cluster.trail = vec![1];
    cluster.follow(None);
    in_guest.set_read_timeout(Some(PATIENCE)).expect("a time limit");
    in_guest.write_all(b"!").expect("it is sent");
    assert_eq!(in_guest.read(&mut [0]).expect_err("a reset").kind(), ErrorKind::ConnectionReset);
    assert!(!cluster.nodes[1].namespace.sh("nft list tables").contains("table ip "), "no relay is left");
    cluster.connect().iter().for_each(Connection::carries_data);
}

#[test]
fn lan_learns_the_new_node_from_the_announcement_of_the_vmm() {
    if !is_possible("lan_learns_the_new_node_from_the_announcement_of_the_vmm", &["ping"]) {
        return;
    }
    let (nodes, switch) = Node::connected(["192.0.2.1", "192.0.2.2"]);
    switch.sh("ip address add 192.0.2.100/24 dev switch");
    let moving = lan_port(20, true);
    let wanted = |is_incoming| lan(vec![Port { is_incoming, ..moving.clone() }], Some("192.0.2.0/24"));
    nodes[0].settle(&wanted(false), "on the source");
    let mut guest = nodes[0].guest(&moving);
    guest.namespace.sh("ip address add 192.0.2.20/24 dev eth0");
    nodes[1].settle(&wanted(true), "on the destination");
    let is_behind =
        |port: &str| switch.succeeds(&format!("bridge fdb | grep '^52:54:00:00:00:14 dev {port} '"));
    assert!(switch.reaches("192.0.2.20") && is_behind("port0"));

    guest.unplug();
    let name = tap_name(nodes[1].host.scope, moving.vm, 0);
    let mut receiver = nodes[1].namespace.run(|| tap::open(&name)).expect("the receiver opens its tap");
    let (offloads, reverse_arp_request) = ([0; 10], [0x80, 0x35, 0, 1, 8, 0, 6, 4, 0, 3]);
    let frame = [&offloads[..], &[0xff; 6], &moving.mac, &reverse_arp_request, &[0; 38]].concat();
    let begun = std::time::Instant::now();
    while !is_behind("port1") {
        assert!(begun.elapsed() < PATIENCE, "the announcement does not reach the switch");
        receiver.write_all(&frame).expect("the announcement is sent");
    }
    drop(receiver);
    guest.move_to(&nodes[1].namespace, &name);
    assert!(switch.reaches("192.0.2.20"));
}
