//! The host's own IPv6 configuration, while it routes for guests and afterwards.

use holm_net::desired::DesiredState;

use crate::dual_stack::{guest, nodes, settle, wanted};
use crate::icmpv6::Icmpv6;
use crate::namespace::{Namespace, is_possible, until};
use crate::node::{Node, nat, port};

const SETTINGS: &str =
    "cd /proc/sys/net/ipv6/conf; grep . all/forwarding default/forwarding eth0/forwarding eth0/accept_ra";

#[test]
fn host_keeps_the_default_route_from_router_advertisements() {
    if !is_possible("host_keeps_the_default_route_from_router_advertisements", &["nft"]) {
        return;
    }
    let node = Node::new("192.0.2.1");
    let (site, host) = (node.site(), &node.namespace);
    site.sh("ip address add fe80::100/64 dev eth0 nodad");
    host.sh("ip address add fe80::1/64 dev eth0 nodad");
    let router = Icmpv6::open(&site, "fe80::100");
    let has_route = || host.sh("ip -6 route show default").contains("via fe80::100");
    let advertise = |lifetime_s: u8| {
        until("the host follows the advertisement", || {
            router.send("fe80::1", &[134, 0, 0, 0, 64, 0, 0, lifetime_s, 0, 0, 0, 0, 0, 0, 0, 0]);
            has_route() == (lifetime_s > 0)
        });
    };
    advertise(255);
    let before = host.sh(SETTINGS);
    let mut wanted = nat(vec![port(2)]);
    wanted.networks[0].subnet6 = "fd00:86::/64".parse().ok();
    node.settle(&wanted, "with IPv6");
    assert!(has_route());
    advertise(0);
    advertise(255);
    node.settle(&DesiredState::default(), "without networks");
    assert!(has_route());
    assert_eq!((host.sh(SETTINGS), host.sh("nft list tables")), (before, String::new()));
}

#[test]
fn host_routes_for_others_only_if_it_did_before() {
    if !is_possible("host_routes_for_others_only_if_it_did_before", &["ping"]) {
        return;
    }
    for was_router in [false, true] {
        let (nodes, site) = nodes(0);
        let (host, office) = (&nodes[0].namespace, Namespace::new());
        host.connect("eth1", &office, "eth0");
        host.sh(&format!(
            "ip address add 2001:db8:1::1/64 dev eth1 nodad; echo {} > /proc/sys/net/ipv6/conf/all/forwarding",
            u8::from(was_router)
        ));
        office.sh("ip address add 2001:db8:1::2/64 dev eth0 nodad; ip route add default via 2001:db8:1::1");
        site.sh("ip route add 2001:db8:1::/64 via 2001:db8::1");
        settle(&nodes, &wanted(&nodes, &[vec![port(2)], vec![], vec![]]));
        assert!(guest(&nodes[0], 2).namespace.reaches("2001:db8:1::2") && site.reaches("2001:db8::1"));
        if was_router {
            nodes[0].settle(&DesiredState::default(), "without networks");
            assert!(site.reaches("2001:db8:1::2"));
        } else {
            assert!(site.is_cut_off_from("2001:db8:1::2"));
        }
    }
}

#[test]
fn last_daemon_of_a_host_switches_forwarding_off() {
    if !is_possible("last_daemon_of_a_host_switches_forwarding_off", &[]) {
        return;
    }
    let one = Node::new("192.0.2.1");
    let nodes = ["/tmp/dev/n1", "/tmp/dev/n2", "/tmp/dev/n3"].map(|run_dir| one.beside(run_dir));
    settle(&nodes, &wanted(&nodes, &[2, 3, 4].map(|n| vec![port(n)])));
    let is_off = nodes.each_ref().map(|node| {
        node.settle(&DesiredState::default(), "without networks");
        one.namespace.sh("cat /proc/sys/net/ipv6/conf/all/forwarding") == "0\n"
    });
    assert_eq!(is_off, [false, false, true]);
}

#[test]
fn host_that_cannot_serve_ipv6_reports_it_and_serves_ipv4() {
    if !is_possible("host_that_cannot_serve_ipv6_reports_it_and_serves_ipv4", &["ping"]) {
        return;
    }
    let (nodes, _site) = nodes(0);
    let wanted = wanted(&nodes, &[2, 3, 4].map(|n| vec![port(n)]));
    let obstacles = [
        ("echo 1 > /proc/sys/net/ipv6/conf/all/disable_ipv6", "IPv6 is disabled on the host"),
        ("ip link set eth0 mtu 1300", "its MTU is 1250, and IPv6 needs 1280"),
        ("ip address add fd00:86::7/48 dev eth0", "fd00:86::/64 overlaps fd00:86::7/48 on eth0"),
    ];
    for ((node, wanted), (obstacle, cause)) in nodes.iter().zip(&wanted).zip(obstacles) {
        node.namespace.sh(obstacle);
        node.settle(wanted, obstacle);
        let plan = node.reconcile(wanted);
        assert_eq!(plan.without_ipv6, [1].into());
        assert!(plan.problems[0].to_string().contains(cause), "{:?}", plan.problems);
    }
    let guests = [0, 1, 2].map(|node| guest(&nodes[node], node as u8 + 2));
    assert!(guests[0].namespace.reaches("10.86.0.3") && guests[0].namespace.reaches("10.86.0.4"));
}

#[test]
fn node_is_known_by_a_lasting_ipv6_address_of_its_interface() {
    if !is_possible("node_is_known_by_a_lasting_ipv6_address_of_its_interface", &[]) {
        return;
    }
    let node = Node::new("192.0.2.1");
    let _site = node.site();
    node.namespace.sh("echo 2 > /proc/sys/net/ipv6/conf/eth0/use_tempaddr; echo 0 > /proc/sys/net/ipv6/conf/eth0/accept_dad");
    for (added, expected) in [
        ("2001:db8::1/64 dev lo", None),
        ("2001:db8::2/64 dev eth0 preferred_lft 0", None),
        (
            "2001:db8::ffff:ffff:ffff:3/64 dev eth0 valid_lft 9000 preferred_lft 9000 mngtmpaddr",
            Some("2001:db8::ffff:ffff:ffff:3"),
        ),
        ("2001:db8:4::4/64 dev eth0", Some("2001:db8:4::4")),
    ] {
        node.namespace.sh(&format!("ip address add {added} nodad"));
        until("all addresses are usable", || {
            node.namespace.sh("ip -6 address show scope global tentative").is_empty()
        });
        let found =
            node.namespace.run(|| holm_net::interfaces::ipv6_address(node.host.address)).expect("a list");
        assert_eq!(found.map(|ip| ip.to_string()).as_deref(), expected, "after {added}");
    }
}
