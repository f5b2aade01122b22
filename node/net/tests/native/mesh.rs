//! The WireGuard mesh. On a kernel without WireGuard, `wireguard-go` provides the interfaces.

use std::io::Write;
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use holm_net::Scope;
use holm_net::mesh::{Config, Mesh, Peer, PrivateKey};

use crate::namespace::{Namespace, PATIENCE, is_possible};
use crate::node::{Node, nat, port};

/// The settings of node `own`, whose peer is the other one of nodes 1 and 2. `identities` has the identity of each.
fn config(own: u8, identities: [&str; 2]) -> Config {
    let key = |node: u8| PrivateKey::derive(identities[usize::from(node) - 1].as_bytes());
    let other = 3 - own;
    let endpoint = Some(SocketAddr::from(([192, 0, 2, other], 7461)));
    let peer = Peer { key: key(other).public(), address: [240, 0, 0, other].into(), endpoint };
    Config { key: key(own), port: 7461, address: [240, 0, 0, own].into(), peers: vec![peer] }
}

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
    if !is_possible("route_and_table_each_prevent_plain_text") {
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
    if !is_possible("guard_stays_until_the_last_inner_socket_closes") {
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

#[track_caller]
fn until(what: &str, mut condition: impl FnMut() -> bool) {
    let begun = Instant::now();
    while !condition() {
        assert!(begun.elapsed() < PATIENCE, "waited in vain until {what}");
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// A process of `wireguard-go`, and the name of its interface.
struct Userspace(Child, String);

impl Userspace {
    fn start(namespace: &Namespace, interface: String) -> Self {
        let mut command = namespace.command("wireguard-go");
        command.args(["--foreground", &interface]).stdout(Stdio::null()).stderr(Stdio::null());
        let process = Self(command.spawn().expect("wireguard-go starts"), interface);
        until("wireguard-go serves its interface", || namespace.succeeds(&format!("wg show {}", process.1)));
        process
    }
}

impl Drop for Userspace {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
        let _ = std::fs::remove_file(format!("/var/run/wireguard/{}.sock", self.1));
    }
}

#[test]
fn tunnel_serves_only_members_across_restarts_and_new_keys() {
    let name = "tunnel_serves_only_members_across_restarts_and_new_keys";
    if !is_possible(name) {
        return;
    }
    let (nodes, site) = Node::connected(["192.0.2.1", "192.0.2.2"]);
    let has_module = site.succeeds("ip link add probe type wireguard");
    if !site.succeeds("command -v wg") || !(has_module || site.succeeds("command -v wireguard-go")) {
        drop(writeln!(std::io::stderr(), "SKIPPED: {name}: needs wg, and WireGuard or wireguard-go"));
        return;
    }
    // All namespaces share the sockets of `wireguard-go`, so the interfaces need different names.
    let scopes = ["/run/first", "/run/second"].map(|dir| Scope::of(Path::new(dir)));
    let _userspace =
        (!has_module).then(|| [0, 1].map(|at| Userspace::start(&nodes[at].namespace, scopes[at].mesh())));
    let restart = |identities: [&str; 2]| {
        for (own, (node, scope)) in (1..).zip(nodes.iter().zip(scopes)) {
            node.namespace.run(|| Mesh::new(scope).apply(&config(own, identities))).expect("applied");
        }
    };
    let (first, interface) = (&nodes[0].namespace, scopes[0].mesh());
    restart(["a", "b"]);
    assert!(first.reaches("240.0.0.2"));
    first.sh("ping -n -c 1 -W 30 -M do -s 1392 240.0.0.2");
    assert!(!first.succeeds("ping -n -c 1 -W 1 -M do -s 1393 240.0.0.2"));

    restart(["a", "b"]);
    assert!(first.reaches_at_once("240.0.0.2"));
    restart(["c", "b"]);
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
