//! Published ports as seen by the guest itself, and by UDP senders that never pause.

use std::net::{TcpListener, TcpStream, UdpSocket};

use holm_net::desired::{DesiredState, Port, Protocol, Publish, PublishedElsewhere};
use holm_testing::Wait;

use crate::guest::Guest;
use crate::namespace::{PATIENCE, is_possible};
use crate::node::{Node, nat, port};

#[test]
fn guest_reaches_its_own_published_port_at_every_node() {
    if !is_possible("guest_reaches_its_own_published_port_at_every_node", &["ping"]) {
        return;
    }
    // Docker and Kubernetes switch on the filtering of bridged packets, which changes their path through the host.
    for filters_bridges in [0, 1] {
        let (nodes, _switch) = Node::connected(["192.0.2.1", "192.0.2.2"]);
        let setting = "/proc/sys/net/bridge/bridge-nf-call-iptables";
        nodes[0].namespace.sh(&format!("[ ! -e {setting} ] || echo {filters_bridges} > {setting}"));
        let publish = vec![Publish { protocol: Protocol::Tcp, node_port: 8080, guest_port: 80 }];
        nodes[0].settle(&nat(vec![Port { publish, ..port(2) }]), "with a published port");
        let far =
            PublishedElsewhere { protocol: Protocol::Tcp, node_port: 8080, node: [192, 0, 2, 1].into() };
        nodes[1].reconcile(&DesiredState { published_elsewhere: vec![far], ..DesiredState::default() });
        let guest = nodes[0].guest(&port(2));
        guest.configure(2);
        let _server = guest.namespace.run(|| TcpListener::bind("0.0.0.0:80")).expect("a server");
        for address in ["192.0.2.1:8080", "192.0.2.2:8080"] {
            let call =
                guest.namespace.run(|| TcpStream::connect_timeout(&address.parse().unwrap(), PATIENCE));
            call.unwrap_or_else(|error| panic!("{address} with {setting} = {filters_bridges}: {error}"));
        }
        // The guest accepts packets from its own address here, so that a reflected broadcast would count twice.
        guest.namespace.sh("echo 1 > /proc/sys/net/ipv4/conf/eth0/accept_local");
        let socket = guest.namespace.run(|| UdpSocket::bind("0.0.0.0:9")).expect("a socket");
        socket.set_broadcast(true).expect("broadcasts are allowed");
        socket.send_to(b"x", "10.86.255.255:9").expect("the broadcast is sent");
        assert!(guest.namespace.reaches("10.86.0.1"));
        assert_eq!(received(&socket), 1, "the guest receives only its local copy");
    }
}

/// The number of datagrams that wait in the socket.
fn received(socket: &UdpSocket) -> usize {
    socket.set_nonblocking(true).expect("a socket that does not wait");
    std::iter::from_fn(|| socket.recv(&mut [0]).ok()).count()
}

/// Sends from the same address and port until `server` receives a datagram.
#[track_caller]
fn send_until_heard(sender: &UdpSocket, to: &str, server: &UdpSocket, when: &str) {
    let mut wait = Wait::up_to(PATIENCE);
    received(server);
    while received(server) == 0 {
        assert!(wait.pause(), "no datagram arrives {when}");
        sender.send_to(b"x", to).expect("the datagram is sent");
    }
}

#[test]
fn steady_udp_sender_follows_a_port_to_another_vm() {
    if !is_possible("steady_udp_sender_follows_a_port_to_another_vm", &["ping"]) {
        return;
    }
    let (nodes, site) = Node::connected(["192.0.2.1", "192.0.2.2"]);
    site.sh("ip address add 192.0.2.100/24 dev switch");
    let homes = [(2, 0), (3, 0), (4, 1)];
    // Makes guest `owner` publish the port, or no guest if there is none with this number.
    let publish_on = |owner: u8| {
        for (index, node) in nodes.iter().enumerate() {
            let publish = Publish { protocol: Protocol::Udp, node_port: 5000, guest_port: 53 };
            let here = homes.iter().filter(|(_, home)| *home == index);
            let ports = here
                .map(|(n, _)| Port { publish: Vec::from_iter((*n == owner).then_some(publish)), ..port(*n) });
            let far = homes.iter().filter(|(n, home)| *n == owner && *home != index).map(|(_, home)| {
                PublishedElsewhere {
                    protocol: Protocol::Udp,
                    node_port: 5000,
                    node: [192, 0, 2, *home as u8 + 1].into(),
                }
            });
            node.reconcile(&DesiredState { published_elsewhere: far.collect(), ..nat(ports.collect()) });
        }
    };
    publish_on(0);
    let guests: [(Guest, UdpSocket); 3] = homes.map(|(n, home)| {
        let guest = nodes[home].guest(&port(n));
        guest.configure(n);
        let server = guest.namespace.run(|| UdpSocket::bind("0.0.0.0:53")).expect("a server");
        (guest, server)
    });
    let sender = site.run(|| UdpSocket::bind("192.0.2.100:0")).expect("a socket");
    sender.send_to(b"x", "192.0.2.1:5000").expect("the datagram is sent");
    assert!(site.reaches("192.0.2.1"));
    for (owner, when) in [
        (2, "after the port was first published"),
        (3, "at another VM of the node"),
        (4, "at a VM of another node"),
        (2, "back at the first VM"),
    ] {
        publish_on(owner);
        send_until_heard(&sender, "192.0.2.1:5000", &guests[usize::from(owner) - 2].1, when);
    }
    publish_on(0);
    let of_host = nodes[0].namespace.run(|| UdpSocket::bind("0.0.0.0:5000")).expect("a server");
    send_until_heard(&sender, "192.0.2.1:5000", &of_host, "at the host after the port was closed");
}
