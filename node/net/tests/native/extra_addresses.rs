//! Guests that may use further addresses: a pair that shares one as with VRRP, and a router.

use std::net::Ipv4Addr;

use holm_model::port::{ExtraAddress, PortOptions};
use holm_net::desired::Port;

use crate::dual_stack::{
    GATEWAY, address, guest, listen, next, nodes, receiver, seen_as, send, settle, wanted,
};
use crate::guest::Guest;
use crate::icmpv6::{Icmpv6, neighbour_message};
use crate::namespace::{Namespace, is_possible, until};
use crate::node::port;

const SHARED: [&str; 2] = ["10.86.0.100", "fd00:86::100"];
const VRRP_MAC: &str = "00:00:5e:00:01:07";

fn allowed(n: u8, subnets: [&str; 2], mac: Option<&str>) -> Port {
    let mac = mac.map(|mac| mac.parse().expect("a MAC"));
    let extra = subnets.map(|subnet| ExtraAddress { subnet: subnet.parse().expect("a subnet"), mac });
    Port { options: PortOptions { extra_addresses: extra.into(), ..PortOptions::default() }, ..port(n) }
}

/// Takes the shared addresses with this MAC, and lets the kernel announce them.
fn take_over(guest: &Guest, mac: &str) {
    guest.namespace.sh(&format!(
        "cd /proc/sys/net; echo 1 | tee ipv4/conf/eth0/arp_notify ipv6/conf/eth0/ndisc_notify
         ip address add 10.86.0.100/16 dev eth0; ip address add fd00:86::100/64 dev eth0 nodad
         ip link set eth0 address {mac}"
    ));
}

#[test]
fn shared_address_moves_between_guests_on_different_nodes() {
    if !is_possible("shared_address_moves_between_guests_on_different_nodes", &["ping"]) {
        return;
    }
    for (filters_bridges, mac) in [(0, None), (1, None), (0, Some(VRRP_MAC))] {
        let (nodes, site) = nodes(filters_bridges);
        let pair = [2, 3].map(|n| allowed(n, ["10.86.0.100/32", "fd00:86::100/128"], mac));
        let [first, second] = pair.map(|port| vec![port]);
        settle(&nodes, &wanted(&nodes, &[first, second, vec![port(4)]]));
        let [first, second, client] = [0, 1, 2].map(|node| guest(&nodes[node], node as u8 + 2));

        // The pair elects its master by multicast.
        let backup = second.namespace.run(|| {
            let socket = std::net::UdpSocket::bind("0.0.0.0:9").expect("a socket");
            socket
                .join_multicast_v4(&Ipv4Addr::new(224, 0, 0, 18), &Ipv4Addr::new(10, 86, 0, 3))
                .map(|()| socket)
        });
        assert!(first.namespace.reaches("10.86.0.3"));
        send(&first.namespace, "10.86.0.2", "224.0.0.18:9", 1);
        assert_eq!(next(&backup.expect("a member of the group")), 1);

        for (node, master) in [(0, &first), (1, &second), (0, &first)] {
            let own = format!("52:54:00:00:00:0{}", node + 2);
            take_over(master, mac.unwrap_or(&own));
            let server = listen(&master.namespace, 80);
            assert_eq!(seen_as(&client.namespace, "10.86.0.100:80", &server), "10.86.0.4");
            assert_eq!(seen_as(&client.namespace, "[fd00:86::100]:80", &server), address(4));
            for (source, outside) in SHARED.into_iter().zip(["192.0.2.100", "2001:db8::100"]) {
                assert!(master.namespace.reaches(&format!("-I {source} {outside}")), "from {source}");
            }
            master.namespace.sh(&format!(
                "ip address del 10.86.0.100/16 dev eth0; ip address del fd00:86::100/64 dev eth0
                 ip link set eth0 address {own}"
            ));
        }
        // Each guest still has the gateway of its own node.
        let server = listen(&site, 80);
        assert_eq!(seen_as(&client.namespace, "192.0.2.100:80", &server), "192.0.2.3");
        assert_eq!(seen_as(&client.namespace, "[2001:db8::100]:80", &server), "2001:db8::3");

        settle(&nodes, &wanted(&nodes, &[2, 3, 4].map(|n| vec![port(n)])));
        take_over(&first, "52:54:00:00:00:02");
        assert!(client.namespace.reaches("10.86.0.2"));
        assert!(SHARED.iter().all(|shared| client.namespace.is_cut_off_from(shared)), "no longer allowed");
    }
}

#[test]
fn guest_routes_a_subnet_for_guests_of_other_nodes() {
    if !is_possible("guest_routes_a_subnet_for_guests_of_other_nodes", &["ping"]) {
        return;
    }
    for filters_bridges in [0, 1] {
        let (nodes, _site) = nodes(filters_bridges);
        let router = allowed(2, ["198.51.100.0/24", "2001:db8:7::/64"], None);
        settle(&nodes, &wanted(&nodes, &[vec![router, port(5)], vec![port(3)], vec![port(4)]]));
        let (router, branch) = (guest(&nodes[0], 2), Namespace::new());
        router.namespace.connect("eth1", &branch, "eth0");
        router
            .namespace
            .sh("ip address add 198.51.100.1/24 dev eth1; ip address add 2001:db8:7::1/64 dev eth1 nodad
             echo 1 | tee /proc/sys/net/ipv4/ip_forward /proc/sys/net/ipv6/conf/all/forwarding");
        branch.sh("ip address add 198.51.100.2/24 dev eth0; ip route add default via 198.51.100.1
             ip address add 2001:db8:7::2/64 dev eth0 nodad; ip route add default via 2001:db8:7::1");
        for client in [(0, 5), (1, 3), (2, 4)].map(|(node, n)| guest(&nodes[node], n)) {
            let routes = format!(
                "ip route add 198.51.100.0/24 via 10.86.0.2; ip route add 2001:db8:7::/64 via {}",
                address(2)
            );
            client.namespace.sh(&routes);
            assert!(client.namespace.reaches("198.51.100.2") && client.namespace.reaches("2001:db8:7::2"));
        }
    }
}

#[test]
fn widest_extra_addresses_exclude_the_gateway_and_stay_in_the_network() {
    if !is_possible("widest_extra_addresses_exclude_the_gateway_and_stay_in_the_network", &["ping"]) {
        return;
    }
    let (nodes, site) = nodes(0);
    nodes[0].namespace.sh("echo 0 | tee /proc/sys/net/ipv4/conf/*/rp_filter");
    settle(
        &nodes,
        &wanted(&nodes, &[vec![allowed(2, ["0.0.0.0/0", "::/0"], None)], vec![port(3)], vec![port(4)]]),
    );
    let (router, neighbour) = (guest(&nodes[0], 2), guest(&nodes[1], 3));
    let (at_site, at_neighbour) = (receiver(&site, 9), receiver(&neighbour.namespace, 9));
    let (own6, neighbour6) = (address(2), address(3));
    for [own, foreign, gateway, outside, inside] in [
        ["10.86.0.2", "203.0.113.5", "10.86.0.1", "192.0.2.100", "10.86.0.3"],
        [&own6, "2001:db8:7::5", GATEWAY, "2001:db8::100", &neighbour6],
    ] {
        assert!(router.namespace.reaches(outside) && router.namespace.reaches(inside));
        let send = |from: &str, to: &str, content| {
            let to = std::net::SocketAddr::new(to.parse().expect("an address"), 9).to_string();
            let command = format!("ip address replace {from} dev lo");
            router.namespace.sh(if from == own { "true" } else { &command });
            until("the address is usable", || {
                router.namespace.run(|| std::net::UdpSocket::bind((from, 0))).is_ok()
            });
            send(&router.namespace, from, &to, content);
        };
        send(foreign, outside, 1);
        send(own, outside, 2);
        assert_eq!(next(&at_site), 2, "from {foreign}");
        send(gateway, inside, 1);
        send(foreign, inside, 2);
        assert_eq!(next(&at_neighbour), 2, "from {gateway}");
    }
    let (sender, receiver) =
        (Icmpv6::open(&router.namespace, &own6), Icmpv6::open(&neighbour.namespace, "::"));
    assert!(!sender.delivers(&neighbour_message(136, GATEWAY, port(2).mac), &neighbour6, &receiver));
}
