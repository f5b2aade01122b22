//! The traffic that passes without a rule of its own, and the traffic that only resembles it.

use std::io::ErrorKind;
use std::net::{SocketAddr, UdpSocket};
use std::os::fd::AsRawFd;
use std::time::Duration;

use holm_model::security_group::{Remote, UDP};
use holm_net::desired::{Kind, Lan, Network};
use holm_net::groups::Groups;
use holm_net::resolvers::Resolvers;

use super::records::{Records, egress, group, ingress};
use super::site::{Site, address};
use crate::dual_stack;
use crate::lan::{lan, lan_port};
use crate::namespace::{Namespace, PATIENCE, is_possible, until};
use crate::node::{Node, nat, port};

fn socket_to(site: &Site, from: &str, to: &str, port: u16, is_ipv6: bool) -> UdpSocket {
    let socket = site.host(from).run(|| UdpSocket::bind((address(from, is_ipv6), 0))).expect("a socket");
    socket.connect(SocketAddr::new(address(to, is_ipv6), port)).expect("a route");
    socket.set_read_timeout(Some(PATIENCE)).expect("a time limit");
    socket
}

fn is_silent(socket: &UdpSocket) -> bool {
    socket.set_read_timeout(Some(Duration::from_millis(200))).expect("a time limit");
    socket.recv(&mut [0]).is_err()
}

/// The first VM of each network may send UDP, and the second may receive it on two ports.
fn datagrams() -> Records {
    let mut records = Records::new();
    records.set_rules(1, vec![egress(UDP, None, Remote::Any)]);
    records.set_rules(2, [9, 514].map(|port| ingress(UDP, Some(port), Remote::Any)).into());
    [("till1", 1), ("pc1", 1), ("till2", 2), ("nas", 2)]
        .iter()
        .for_each(|(vm, group)| records.set_groups(vm, &[*group]));
    records
}

#[test]
fn guest_with_an_empty_group_gets_an_address_and_names() {
    if !is_possible("guest_with_an_empty_group_gets_an_address_and_names", &["ping", "udhcpc"]) {
        return;
    }
    let node = Node::new("192.0.2.1");
    let site = node.site();
    let mut wanted = nat(vec![port(2)]);
    wanted.networks[0].ports[0].options.groups.insert(group(1));
    node.namespace.run(|| Groups::new(node.host.scope, node.host.address).apply(&wanted)).expect("the rules");
    let _daemon = node.run(&wanted, Resolvers::default());
    let guest = node.guest(&port(2));
    assert!(guest.ask_dhcp().is_some_and(|lease| lease.starts_with("ip=10.86.0.2/16")));
    let client = guest.namespace.run(|| UdpSocket::bind("0.0.0.0:0")).expect("a socket");
    let query = [
        &[7, 7, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0][..],
        b"\x012\x010\x0286\x0210\x07in-addr\x04arpa\0\0\x0c\0\x01",
    ]
    .concat();
    client.send_to(&query, "10.86.0.1:53").expect("it is sent");
    assert_eq!(dual_stack::next(&client), 7);
    assert!(guest.namespace.is_cut_off_from("10.86.0.1"));

    // The ports of DHCP and DNS do not lead anywhere else.
    for (from, to) in [(68, 67), (0, 53)] {
        let server = dual_stack::receiver(&site, to);
        let client = guest.namespace.run(|| UdpSocket::bind(("0.0.0.0", from))).expect("a socket");
        client.send_to(&[1], ("192.0.2.100", to)).expect("it is sent");
        assert!(is_silent(&server), "port {to}");
    }
}

#[test]
fn fragments_and_icmp_errors_follow_their_flow() {
    if !is_possible("fragments_and_icmp_errors_follow_their_flow", &["nstat"]) {
        return;
    }
    for filters_bridges in [0, 1] {
        let site = Site::new(datagrams(), filters_bridges);
        let pairs = [("till1", "till2"), ("pc1", "nas"), ("till1", "client")];
        for ((from, to), is_ipv6) in pairs.into_iter().flat_map(|pair| [(pair, false), (pair, true)]) {
            let what = format!("{from} to {to}, IPv6 {is_ipv6}, br_netfilter {filters_bridges}");
            let socket = socket_to(&site, from, to, 514, is_ipv6);
            // The first answer is lost if the server has to learn the MTU of the path.
            socket.set_read_timeout(Some(Duration::from_millis(300))).expect("a time limit");
            until(&what, || {
                socket.send(&[0xff; 5000]).expect(&what);
                socket.recv(&mut [0; 9000]).is_ok_and(|length| length == 5000)
            });
            let socket = socket_to(&site, from, to, 9, is_ipv6);
            socket.send(&[1]).expect(&what);
            assert_eq!(
                socket.recv(&mut [0]).expect_err(&what).kind(),
                ErrorKind::ConnectionRefused,
                "{what}"
            );
        }
        let received = || site.host("nas").sh("nstat -asz IpReasmReqds Ip6ReasmReqds");
        let before = received();
        for is_ipv6 in [false, true] {
            let socket = socket_to(&site, "pc1", "nas", 123, is_ipv6);
            socket.send(&[0xff; 5000]).expect("it is sent");
            assert!(is_silent(&socket));
        }
        assert_eq!(received(), before, "no fragment of a refused datagram arrives");
    }
}

#[test]
fn neighbour_discovery_cannot_carry_data_through_a_router() {
    if !is_possible("neighbour_discovery_cannot_carry_data_through_a_router", &["nft"]) {
        return;
    }
    let site = Site::new(datagrams(), 0);
    site.host("nas").sh("ip route add default via 2001:db8::100");
    site.host("client").sh("ip address add 2001:db8:9::9/128 dev lo
         nft 'add table ip6 t; add chain ip6 t c { type filter hook prerouting priority 0; }
              add rule ip6 t c ip6 daddr 2001:db8:9::9 counter'");
    site.host("nas").run(|| {
        use nix::sys::socket::{
            self, AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, SockaddrStorage,
        };
        let raw =
            socket::socket(AddressFamily::Inet6, SockType::Raw, SockFlag::SOCK_CLOEXEC, SockProtocol::IcmpV6)
                .unwrap();
        socket::setsockopt(&raw, socket::sockopt::Ipv6Ttl, &255).unwrap();
        let to = SockaddrStorage::from("[2001:db8:9::9]:0".parse::<SocketAddr>().unwrap());
        for kind in [133, 135, 136] {
            socket::sendto(raw.as_raw_fd(), &[kind; 64], &to, MsgFlags::empty()).expect("it is sent");
        }
    });
    // The guest still finds its router and answers it. This datagram takes the same way as the messages.
    let socket = socket_to(&site, "client", "nas", 514, true);
    socket.send(&[1]).expect("it is sent");
    assert_eq!(dual_stack::next(&socket), 1);
    assert!(site.host("client").sh("nft list table ip6 t").contains("packets 0 "));
}

#[test]
fn networks_with_the_same_addresses_share_no_flows() {
    if !is_possible("networks_with_the_same_addresses_share_no_flows", &[]) {
        return;
    }
    let node = Node::new("198.51.100.1");
    let mut wanted = lan(Vec::new(), None);
    wanted.networks.clear();
    let lans = [1, 2].map(|n| {
        let (lan, device) = (Namespace::new(), format!("lan{n}"));
        node.namespace.connect(&device, &lan, "eth0");
        lan.sh("ip address add 192.0.2.100/24 dev eth0");
        let kind = Kind::Lan(Lan { device, vlan: None, subnet: None, gateway: None, unmanaged_only: true });
        let mut port = lan_port(n, false);
        port.options.groups.insert(group(1));
        wanted
            .networks
            .push(Network { ports: vec![port], ..Network::new(n.into(), format!("lan{n}"), kind) });
        lan.run(|| UdpSocket::bind("192.0.2.100:123")).expect("a server")
    });
    wanted.policy.rules.insert(group(1), vec![egress(UDP, None, Remote::Any)]);
    node.namespace.run(|| Groups::new(node.host.scope, node.host.address).apply(&wanted)).expect("the rules");
    node.settle(&wanted, "with two LANs");
    let guests = [1, 2].map(|n| node.guest(&lan_port(n, false)));
    let clients = guests.each_ref().map(|guest| {
        guest.namespace.sh("ip address add 192.0.2.20/24 dev eth0");
        guest.namespace.run(|| UdpSocket::bind("192.0.2.20:123")).expect("a socket")
    });
    clients[0].send_to(&[1], "192.0.2.100:123").expect("it is sent");
    assert_eq!(dual_stack::next(&lans[0]), 1);
    lans.iter().for_each(|server| assert_eq!(server.send_to(&[2], "192.0.2.20:123").expect("it is sent"), 1));
    assert_eq!(dual_stack::next(&clients[0]), 2);
    assert!(is_silent(&clients[1]), "the same datagram is not a reply on the other network");
}
