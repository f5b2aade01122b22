//! The WireGuard mesh, and the guard that keeps its packets from leaving in plain text.

use std::net::TcpListener;

use holm_net::mesh::Mesh;

use crate::namespace::{Namespace, is_possible, until};
use crate::node::{Node, nat, port};
use crate::wireguard::{MeshedNodes, config};

/// A node whose site answers for 240.0.0.2 in plain text, and whose WireGuard interface is missing.
fn guarded_node() -> (Node, Namespace) {
    let node = Node::new("192.0.2.1");
    let site = node.site();
    site.sh("ip address add 240.0.0.2/32 dev eth0");
    assert!(node.namespace.reaches("240.0.0.2"));
    // The guard is installed even if the kernel has no WireGuard.
    drop(node.namespace.run(|| Mesh::new(node.host.scope).apply(&config(1, ["a", "b"]))));
    node.namespace.sh(&format!("ip link del {} || true", node.host.scope.mesh()));
    (node, site)
}

#[test]
fn route_and_table_each_prevent_plain_text() {
    if !is_possible("route_and_table_each_prevent_plain_text", &["nft", "ping"]) {
        return;
    }
    for damage in ["nft flush ruleset", "ip route flush type unreachable"] {
        let (node, site) = guarded_node();
        let received = || site.sh("grep ^Icmp: /proc/net/snmp");
        let before = received();
        node.namespace.sh(damage);
        assert!(node.namespace.is_cut_off_from("240.0.0.2"), "{damage}");
        assert_eq!(received(), before, "{damage}");
    }
}

#[test]
fn guard_stays_until_the_last_inner_socket_closes() {
    if !is_possible("guard_stays_until_the_last_inner_socket_closes", &["nft", "ping"]) {
        return;
    }
    let (node, _site) = guarded_node();
    let remove = || node.namespace.run(|| Mesh::new(node.host.scope).remove()).expect("no error");
    node.namespace.sh("ip address add 240.0.0.1/32 dev lo");
    let socket = node.namespace.run(|| TcpListener::bind("240.0.0.1:17000")).expect("a socket");
    assert!(!remove());
    drop(socket);
    // A process that another test starts holds the socket until it executes its program.
    until("the guard is removed", remove);
    assert_eq!(node.namespace.sh("nft list tables; ip route show type unreachable"), "");
}

#[test]
fn tunnel_serves_only_members_across_restarts_and_new_keys() {
    let Some(meshed) = MeshedNodes::new("tunnel_serves_only_members_across_restarts_and_new_keys", &["ping"])
    else {
        return;
    };
    let MeshedNodes { nodes, switch: site, scopes, .. } = &meshed;
    let (first, interface) = (&nodes[0].namespace, scopes[0].mesh());
    assert!(first.reaches("240.0.0.2"));
    first.sh("ping -n -c 1 -W 30 -M do -s 1392 240.0.0.2");
    assert!(!first.succeeds("ping -n -c 1 -W 1 -M do -s 1393 240.0.0.2"));

    meshed.restart(["a", "b"]);
    assert!(first.reaches_at_once("240.0.0.2"));
    meshed.restart(["c", "b"]);
    assert!(first.reaches("240.0.0.2"));
    assert_eq!(nodes[1].namespace.sh(&format!("wg show {} peers", scopes[1].mesh())).lines().count(), 1);

    site.sh("ip address add 192.0.2.100/24 dev switch; ip route add 240.0.0.1 via 192.0.2.1");
    assert!(site.reaches("192.0.2.1") && site.is_cut_off_from("240.0.0.1"));
    nodes[0].reconcile(&nat(vec![port(2)]));
    let guest = nodes[0].guest(&port(2));
    guest.configure(2);
    assert!(guest.namespace.reaches("192.0.2.2"));
    assert!(guest.namespace.is_cut_off_from("240.0.0.1") && guest.namespace.is_cut_off_from("240.0.0.2"));

    assert!(first.run(|| Mesh::new(scopes[0]).remove()).expect("removed"));
    assert!(!first.succeeds(&format!("ip link show {interface}")));
}
