//! A guest that claims to be another.

use std::net::{TcpListener, TcpStream, UdpSocket};
use std::time::Duration;

use holm_net::desired::{DesiredState, Kind, Network, Port, Protocol, Publish, Service};
use holm_net::resolvers::Resolvers;

use crate::guest::Guest;
use crate::namespace::{PATIENCE, is_possible};
use crate::node::{Node, nat, port};

#[test]
fn a_guest_is_heard_with_its_own_mac_and_address_only() {
    if !is_possible("a_guest_is_heard_with_its_own_mac_and_address_only", &["ping"]) {
        return;
    }
    let node = Node::new("192.0.2.1");
    node.reconcile(&nat(vec![port(2), port(3), port(4)]));
    let [guest, neighbour]: [Guest; 2] = [2, 3].map(|n| node.guest(&port(n)));
    guest.namespace.sh("ip address add 10.86.0.2/16 dev eth0");
    neighbour.namespace.sh("ip address add 10.86.0.3/16 dev eth0");
    assert!(guest.namespace.reaches("10.86.0.3"));
    let neighbours = |guest: &Guest| guest.namespace.sh("ip neighbour flush all; ip neighbour");
    for (lie, truth) in [
        (
            "ip address add 10.86.0.4/16 dev eth0; ip address del 10.86.0.2/16 dev eth0",
            "ip address flush dev eth0",
        ),
        ("ip link set eth0 address 52:54:00:00:00:04", "ip link set eth0 address 52:54:00:00:00:02"),
    ] {
        guest.namespace.sh(lie);
        neighbours(&guest);
        neighbours(&neighbour);
        assert!(guest.namespace.is_cut_off_from("10.86.0.3"), "{lie}");
        assert!(guest.namespace.is_cut_off_from("10.86.0.1"), "{lie}");
        assert_eq!(neighbours(&neighbour), "", "nobody learned anything from {lie}");
        guest.namespace.sh(truth);
        guest.namespace.sh("ip address replace 10.86.0.2/16 dev eth0");
        assert!(guest.namespace.reaches("10.86.0.3"), "after {truth}");
    }
}

#[test]
fn a_guest_answers_no_dhcp() {
    if !is_possible("a_guest_answers_no_dhcp", &["udhcpc"]) {
        return;
    }
    let node = Node::new("192.0.2.1");
    let _daemon = node.run(&nat(vec![port(2), port(3)]), Resolvers::default());
    let [server, client] = [2, 3].map(|n| node.guest(&port(n)));
    server.ask_dhcp().expect("an answer");
    client.ask_dhcp().expect("an answer");
    let heard = client.namespace.run(|| UdpSocket::bind("0.0.0.0:68").expect("a client"));
    heard.set_read_timeout(Some(PATIENCE)).expect("a time limit");
    for (from, is_heard) in [(67, false), (69, true)] {
        let socket = server.namespace.run(|| UdpSocket::bind(("10.86.0.2", from)).expect("a socket"));
        socket.send_to(&[from as u8], "10.86.0.3:68").expect("send");
        if is_heard {
            let mut byte = [0];
            heard.recv(&mut byte).expect("a datagram");
            assert_eq!(byte, [69], "the one from port 67 did not come before");
        }
    }
}

#[test]
fn networks_are_apart_but_for_published_ports() {
    if !is_possible("networks_are_apart_but_for_published_ports", &["ping", "udhcpc"]) {
        return;
    }
    let node = Node::new("192.0.2.1");
    let _site = node.site();
    let mut wanted = nat(vec![port(2)]);
    let publish = Publish { protocol: Protocol::Tcp, node_port: 8080, guest_port: 80 };
    let other = Port { ip: Some([10, 87, 0, 3].into()), publish: vec![publish], ..port(3) };
    let subnet = "10.87.0.0/24".parse().expect("a subnet");
    let (name, ports) = ("other".to_owned(), vec![other.clone()]);
    wanted.networks.push(Network { ports, ..Network::new(2, name, Kind::Nat { subnet }) });
    let _daemon = node.run(&wanted, Resolvers::default());
    let [one, other] = [port(2), other].map(|port| node.guest(&port));
    one.ask_dhcp().expect("an answer");
    assert!(other.ask_dhcp().expect("an answer").starts_with("ip=10.87.0.3/24 router=10.87.0.1 "));
    for guest in [&one, &other] {
        assert!(guest.namespace.reaches("192.0.2.100"));
    }
    assert!(one.namespace.is_cut_off_from("10.87.0.3"));
    assert!(other.namespace.is_cut_off_from("10.86.0.2"));
    let server = other.namespace.run(|| TcpListener::bind("0.0.0.0:80").expect("a server"));
    let address = "192.0.2.1:8080".parse().expect("an address");
    one.namespace.run(|| TcpStream::connect_timeout(&address, PATIENCE)).expect("it is published");
    server.accept().expect("the call");
}

#[test]
fn a_guest_reaches_no_daemon_of_the_cluster() {
    if !is_possible("a_guest_reaches_no_daemon_of_the_cluster", &["udhcpc"]) {
        return;
    }
    let node = Node::new("192.0.2.1");
    let site = node.site();
    let service = |last: u8, port| Service {
        node: [192, 0, 2, last].into(),
        protocol: Protocol::Tcp,
        port,
        is_here: last == 1,
    };
    let services = vec![service(1, 7460), service(100, 7461)];
    let _daemon = node.run(&DesiredState { services, ..nat(vec![port(2)]) }, Resolvers::default());
    let guest = node.guest(&port(2));
    guest.ask_dhcp().expect("an answer");
    let listen = |port: u16| move || TcpListener::bind(("0.0.0.0", port)).expect("a server");
    let _here = [7460, 8000].map(|port| node.namespace.run(listen(port)));
    let _there = [7461, 8000].map(|port| site.run(listen(port)));
    let connects = |address: &str, limit| {
        let address = address.parse().expect("an address");
        guest.namespace.run(|| TcpStream::connect_timeout(&address, limit)).is_ok()
    };
    for open in ["192.0.2.1:8000", "192.0.2.100:8000"] {
        assert!(connects(open, PATIENCE), "{open}");
    }
    for closed in ["192.0.2.1:7460", "10.86.0.1:7460", "192.0.2.100:7461"] {
        assert!(!connects(closed, Duration::from_secs(2)), "{closed}");
    }
}
