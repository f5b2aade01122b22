//! A guest that claims another's IPv6 address, or the role of the router.

use std::net::UdpSocket;

use crate::dual_stack::{GATEWAY, address, guest, link_local, next, nodes, receiver, send, settle, wanted};
use crate::icmpv6::{Icmpv6, neighbour_message};
use crate::namespace::{is_possible, until};
use crate::node::port;

#[test]
fn guest_is_heard_only_with_its_own_ipv6_addresses() {
    if !is_possible("guest_is_heard_only_with_its_own_ipv6_addresses", &["ping"]) {
        return;
    }
    let (nodes, _site) = nodes(0);
    settle(&nodes, &wanted(&nodes, &[vec![port(2), port(5)], vec![port(3)], vec![port(4)]]));
    let liar = guest(&nodes[0], 2);
    for (node, n) in [(0, 5), (1, 3)] {
        let victim = guest(&nodes[node], n);
        let (heard, to) = (receiver(&victim.namespace, 547), format!("[{}]:547", address(n)));
        assert!(liar.namespace.reaches(&address(n)));
        for source in [&address(4), GATEWAY, "fd00:86::bad", "2001:db8::100"] {
            liar.namespace.sh(&format!("ip address replace {source}/128 dev eth0 nodad preferred_lft 0"));
            send(&liar.namespace, source, &to, 1);
        }
        let server = liar.namespace.run(|| UdpSocket::bind((address(2), 547))).expect("a DHCPv6 server");
        server.send_to(&[2], &to).expect("the datagram is sent");
        send(&liar.namespace, &address(2), &to, 3);
        assert_eq!(next(&heard), 3, "on node {node}");
    }
}

#[test]
fn neighbour_discovery_names_only_the_sender() {
    if !is_possible("neighbour_discovery_names_only_the_sender", &["ping"]) {
        return;
    }
    let (nodes, _site) = nodes(0);
    settle(&nodes, &wanted(&nodes, &[vec![port(2), port(5)], vec![port(3)], vec![port(4)]]));
    let liar = guest(&nodes[0], 2);
    let (own, other) = (port(2).mac, port(4).mac);
    let of_router = |kind: u8, bytes: usize| [vec![kind], vec![0; bytes - 1]].concat();
    for (node, n) in [(0, 5), (1, 3)] {
        let (victim, to) = (guest(&nodes[node], n), address(n));
        assert!(liar.namespace.reaches(&format!("{}%eth0", link_local(n))) && liar.namespace.reaches(&to));
        let receiver = Icmpv6::open(&victim.namespace, "::");
        for source in [address(2), link_local(2)] {
            let sender = Icmpv6::open(&liar.namespace, &source);
            for (what, message, is_delivered) in [
                ("advertisement of its address", neighbour_message(136, &address(2), own), true),
                (
                    "advertisement of its link-local address",
                    neighbour_message(136, &link_local(2), own),
                    true,
                ),
                ("advertisement of another guest", neighbour_message(136, &address(4), own), false),
                ("advertisement of the gateway", neighbour_message(136, GATEWAY, own), false),
                ("advertisement with another MAC", neighbour_message(136, &address(2), other), false),
                ("solicitation", neighbour_message(135, "fd00:86::99", own), true),
                ("solicitation with another MAC", neighbour_message(135, "fd00:86::99", other), false),
                ("router advertisement", of_router(134, 16), false),
                ("router advertisement in fragments", of_router(134, 2000), false),
                ("redirect", of_router(137, 40), false),
            ] {
                assert_eq!(sender.delivers(&message, &to, &receiver), is_delivered, "{what} to node {node}");
            }
        }
    }
}

#[test]
fn guest_cannot_make_another_give_up_its_address() {
    if !is_possible("guest_cannot_make_another_give_up_its_address", &["ping"]) {
        return;
    }
    let (nodes, _site) = nodes(0);
    settle(&nodes, &wanted(&nodes, &[vec![port(2), port(5)], vec![], vec![]]));
    let (liar, victim) = (guest(&nodes[0], 2), nodes[0].guest(&port(5)));
    // The liar probes for the address all the time.
    liar.namespace.sh(&format!(
        "echo 1000 > /proc/sys/net/ipv6/conf/eth0/dad_transmits; echo 100 > /proc/sys/net/ipv6/neigh/eth0/retrans_time_ms
         ip address add {}/64 dev eth0",
        address(5)
    ));
    victim.namespace.sh(&format!("ip address add {}/64 dev eth0", address(5)));
    until("the address is confirmed", || victim.namespace.sh("ip -6 address show tentative").is_empty());
    assert!(victim.namespace.reaches(GATEWAY));
}
