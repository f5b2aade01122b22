//! Hosts that lose a LAN and get it back.

use std::net::UdpSocket;

use holm_net::desired::{DesiredState, Kind};

use crate::lan::{lan, lan_port};
use crate::namespace::{is_possible, until};
use crate::node::Node;

const MAKE_BRIDGE: &str = "ip link add br0 up type bridge; ip link set eth0 master br0";

fn guest_on(device: &str) -> DesiredState {
    let mut wanted = lan(vec![lan_port(20, false)], None);
    let Kind::Lan(lan) = &mut wanted.networks[0].kind else { unreachable!() };
    lan.device = device.into();
    wanted
}

#[test]
fn guest_waits_isolated_and_is_connected_whenever_its_lan_returns() {
    if !is_possible("guest_waits_isolated_and_is_connected_whenever_its_lan_returns", &["ping"]) {
        return;
    }
    let (node, wanted) = (Node::new("192.0.2.1"), guest_on("br0"));
    let _site = node.site();
    let tap = holm_net::tap_name(node.host.scope, lan_port(20, false).vm, 0);
    node.settle(&wanted, "without the bridge");
    node.namespace.sh(&format!("cd /proc/sys/net/ipv4/conf; echo 0 | tee all/rp_filter {tap}/rp_filter"));
    let guest = node.guest(&lan_port(20, false));
    guest.namespace.sh("ip address add 192.0.2.20/24 dev eth0");
    let host = node.namespace.run(|| UdpSocket::bind("192.0.2.1:9")).expect("a free port");
    guest.namespace.run(|| UdpSocket::bind("0.0.0.0:0")?.send_to(b"x", "192.0.2.1:9")).expect("sent");
    assert!(guest.namespace.is_cut_off_from("192.0.2.100"));
    host.set_nonblocking(true).expect("a socket");
    assert!(host.recv(&mut [0]).is_err(), "the guest reaches the host through its tap");

    for event in
        [MAKE_BRIDGE, &format!("ip link del br0; {MAKE_BRIDGE}"), &format!("ip link set {tap} nomaster")]
    {
        node.namespace.sh(event);
        node.settle(&wanted, event);
        assert!(guest.namespace.reaches("192.0.2.100"), "{event}");
    }
    node.settle(&guest_on("br1"), "with another device");
    assert!(guest.namespace.is_cut_off_from("192.0.2.100"), "the guest has left the old LAN");
}

#[test]
fn unused_interface_is_switched_on_to_find_its_carrier() {
    if !is_possible("unused_interface_is_switched_on_to_find_its_carrier", &[]) {
        return;
    }
    let (node, run_dir) = (Node::new("192.0.2.1"), tempfile::tempdir().expect("a directory"));
    let site = node.site();
    let wanted = DesiredState { unused: lan(Vec::new(), None).networks, ..DesiredState::default() };
    let follow = || node.namespace.run(|| node.networks(run_dir.path()).follow(1, wanted.clone()));
    node.namespace.sh("ip link set eth0 down");
    until("the LAN is available", || follow().missing == Some([].into()));
    site.sh("ip link set eth0 down");
    let outcome = follow();
    assert_eq!((outcome.missing, outcome.problems), (Some([2].into()), [].into()));
}
