//! Tunnels accept frames from members only, and leave the tunnels of other programs alone.

use std::net::{IpAddr, UdpSocket};

use holm_net::desired::{DesiredState, RemotePort};

use crate::namespace::{Namespace, PATIENCE, is_possible};
use crate::node::{Node, nat, port};

/// Network 1 with guest 2 on this node, and guest 3 on `other`.
fn wanted(other: &str, members: &[&str]) -> DesiredState {
    let mut wanted = nat(vec![port(2)]);
    let node = other.parse().expect("an address");
    wanted.networks[0].remote = vec![RemotePort { mac: port(3).mac, ip: port(3).ip, node }];
    wanted.members = members.iter().map(|member| member.parse().expect("an address")).collect();
    wanted
}

/// A VXLAN packet for network 1, with a UDP datagram of one byte for port 9 of guest 2.
fn frame(content: u8) -> Vec<u8> {
    let vxlan = [8, 0, 0, 0, 0, 0, 1, 0];
    // The header has a fixed checksum, because the content is not part of it.
    let ip = [0x45, 0, 0, 29, 0, 0, 0, 0, 64, 17, 0x66, 0x20, 10, 86, 0, 3, 10, 86, 0, 2];
    [&vxlan[..], &port(2).mac, &port(3).mac, &[8, 0], &ip, &[0, 9, 0, 9, 0, 9, 0, 0, content]].concat()
}

pub fn send(host: &Namespace, from: &str, to: IpAddr, content: u8) {
    let socket = host.run(|| UdpSocket::bind((from, 0))).expect("a socket");
    socket.send_to(&frame(content), (to, 4789)).expect("the frame is sent");
}

pub fn next(socket: &UdpSocket) -> u8 {
    let mut content = [0];
    socket.set_read_timeout(Some(PATIENCE)).expect("a time limit");
    socket.recv(&mut content).expect("a datagram arrives");
    content[0]
}

#[test]
fn tunnel_accepts_frames_from_current_members_only() {
    if !is_possible("tunnel_accepts_frames_from_current_members_only", &["ping"]) {
        return;
    }
    for (prefix, suffix) in [("192.0.2.", "/24"), ("2001:db8::", "/64 nodad")] {
        let [own, host, member, stranger] = [1, 2, 3, 4].map(|n| format!("{prefix}{n}"));
        let (node, site) = (Node::new(&own), Namespace::new());
        node.namespace.connect("eth0", &site, "eth0");
        node.namespace.sh(&format!("ip address add {own}{suffix} dev eth0"));
        for address in [&host, &member, &stranger] {
            site.sh(&format!("ip address add {address}{suffix} dev eth0"));
        }
        assert!(site.reaches(&own));
        node.reconcile(&wanted(&host, &[&host, &member]));
        let guest = node.guest(&port(2));
        guest.namespace.sh("ip address add 10.86.0.2/16 dev eth0");
        assert!(guest.namespace.reaches("10.86.0.1"));
        let heard = guest.namespace.run(|| UdpSocket::bind("0.0.0.0:9")).expect("a socket");
        send(&site, &stranger, node.host.address, 1);
        send(&site, &member, node.host.address, 2);
        assert_eq!(next(&heard), 2, "only the member's frame arrives");

        // The member has moved to the other address.
        node.reconcile(&wanted(&host, &[&host, &stranger]));
        send(&site, &member, node.host.address, 3);
        send(&site, &stranger, node.host.address, 4);
        assert_eq!(next(&heard), 4, "only the frame from the new address arrives");
    }
}

#[test]
fn tunnel_of_another_program_on_the_same_port_keeps_working() {
    if !is_possible("tunnel_of_another_program_on_the_same_port_keeps_working", &["ping"]) {
        return;
    }
    let node = Node::new("192.0.2.1");
    let site = node.site();
    for (host, other, own) in [(&node.namespace, "192.0.2.100", 1), (&site, "192.0.2.1", 2)] {
        host.sh(&format!(
            "ip link add overlay up type vxlan id 42 dstport 4789 remote {other}
             ip address add 198.51.100.{own}/24 dev overlay"
        ));
    }
    node.reconcile(&wanted("192.0.2.2", &["192.0.2.2"]));
    assert!(site.reaches("198.51.100.1"));
}

#[test]
fn guest_cannot_send_frames_with_the_address_of_its_node() {
    if !is_possible("guest_cannot_send_frames_with_the_address_of_its_node", &["ping"]) {
        return;
    }
    let node = Node::new("192.0.2.1");
    let site = node.site();
    node.reconcile(&nat(vec![port(2)]));
    let guest = node.guest(&port(2));
    guest.configure(2);
    assert!(guest.namespace.reaches("192.0.2.100"));
    let heard = site.run(|| UdpSocket::bind("0.0.0.0:4789")).expect("a socket");
    let socket = guest.namespace.run(|| UdpSocket::bind("0.0.0.0:0")).expect("a socket");
    let other_overlay = [9, 0, 0, 0, 0, 0x10, 0, 0];
    for packet in [&frame(0)[..], &other_overlay] {
        socket.send_to(packet, "192.0.2.100:4789").expect("the packet is sent");
    }
    assert_eq!(next(&heard), 9, "only the packet with id 4096 arrives");
}
