//! Firewalls of other programs are reported with commands that open them.

use std::net::{TcpListener, TcpStream};

use holm_net::desired::{DesiredState, Inbound, Port, Protocol, Publish, PublishedElsewhere};

use crate::namespace::{PATIENCE, is_possible};
use crate::node::{Node, port};
use crate::several_nodes::wanted;
use crate::trouble::problems;

/// Two nodes with one guest each. Guest 2 on the first node publishes port 8002, and guest 3 publishes port 8003.
fn publishing(nodes: &[Node; 2]) -> [DesiredState; 2] {
    let publish = |node_port| vec![Publish { protocol: Protocol::Tcp, node_port, guest_port: 80 }];
    let ports = [(2, 8002), (3, 8003)].map(|(n, number)| vec![Port { publish: publish(number), ..port(n) }]);
    let mut wanted = wanted(nodes, &ports);
    let far = PublishedElsewhere { protocol: Protocol::Tcp, node_port: 8003, node: [192, 0, 2, 2].into() };
    wanted[0].published_elsewhere = vec![far];
    wanted
}

/// Starts a firewall on the first node with the script `start`, and follows the advice. `run` prepares a script for the
/// node's shell, and `reboot` reloads the firewall from its files. Returns the problems.
fn follow_advice(run: impl Fn(&str) -> String, start: &str, reboot: &str) -> Vec<String> {
    let (nodes, site) = Node::connected(["192.0.2.1", "192.0.2.2"]);
    site.sh("ip address add 192.0.2.100/24 dev switch");
    let (node, wanted) = (&nodes[0], publishing(&nodes));
    assert_eq!(problems(node, &wanted[0]), [""; 0]);
    node.namespace.sh(&run(start));
    let found = problems(node, &wanted[0]);
    let [guests, tunnel] = &found[..] else {
        panic!("guests and tunnels are reported separately: {found:#?}")
    };
    let (guests, tunnel) = if tunnel.contains("4789") { (guests, tunnel) } else { (tunnel, guests) };
    let commands = |problem: &str| run(problem.split('`').nth(1).expect("commands"));
    node.namespace.sh(&commands(guests));
    assert_eq!(problems(node, &wanted[0]), [tunnel.as_str()]);
    node.namespace.sh(&commands(tunnel));
    node.namespace.sh(&run(reboot));
    assert_eq!(problems(node, &wanted[0]), [""; 0]);

    let running = [(0, 2), (1, 3)].map(|(index, n)| {
        nodes[index].reconcile(&wanted[index]);
        let guest = nodes[index].guest(&port(n));
        guest.configure(n);
        (guest.namespace.run(|| TcpListener::bind("0.0.0.0:80")).expect("a server"), guest)
    });
    let _resolver = node.namespace.run(|| TcpListener::bind("10.86.0.1:53")).expect("a server");
    let _web = site.run(|| TcpListener::bind("0.0.0.0:80")).expect("a server");
    let (guest, far_guest) = (&running[0].1.namespace, &running[1].1.namespace);
    for (caller, address) in [
        (guest, "192.0.2.100:80"),
        (guest, "10.86.0.1:53"),
        (far_guest, "10.86.0.2:80"),
        (&site, "192.0.2.1:8002"),
        (&site, "192.0.2.1:8003"),
    ] {
        let call = caller.run(|| TcpStream::connect_timeout(&address.parse().unwrap(), PATIENCE));
        call.unwrap_or_else(|error| panic!("{address} after {found:#?}: {error}"));
    }
    vec![guests.clone(), tunnel.clone()]
}

const CLOSED: &str = "nft -f - <<END
table inet filter {
    chain input {
        type filter hook input priority 0; policy drop
        ct state vmap { established : accept, related : accept, invalid : drop }
        iif lo accept
        tcp dport { 22, 7460-7461 } accept
    }
    chain forward {
        type filter hook forward priority 0
        reject
    }
}
END";

#[test]
fn advice_opens_plain_nftables() {
    if is_possible("advice_opens_plain_nftables", &["nft"]) {
        let found = follow_advice(str::to_owned, CLOSED, "true");
        assert!(found.iter().all(|problem| problem.contains("/etc/nftables.conf")), "{found:#?}");
    }
}

#[test]
fn advice_opens_the_ports_of_replication() {
    if !is_possible("advice_opens_the_ports_of_replication", &["nft"]) {
        return;
    }
    let node = Node::new("192.0.2.1");
    let site = node.site();
    let inbound =
        |(protocol, port)| Inbound { from: [192, 0, 2, 100].into(), to: node.host.address, protocol, port };
    let replication = [(Protocol::Udp, 7461), (Protocol::Tcp, 17_003)].map(inbound).into();
    let wanted = DesiredState { replication, ..DesiredState::default() };
    node.namespace.sh(CLOSED);
    let found = problems(&node, &wanted);
    let [problem] = &found[..] else { panic!("one problem covers both ports: {found:#?}") };
    assert!(problem.contains("blocks the replication of disks"), "{problem}");
    node.namespace.sh(problem.split('`').nth(1).expect("commands"));
    assert_eq!(problems(&node, &wanted), [""; 0]);
    let _drbd = node.namespace.run(|| TcpListener::bind("192.0.2.1:17999")).expect("a server");
    site.run(|| TcpStream::connect_timeout(&"192.0.2.1:17999".parse().unwrap(), PATIENCE)).expect("open");
}

/// Prepares scripts in which ufw has a copy of its configuration in `dir`, without the kernel settings that it would apply.
pub fn with_own_ufw(dir: &std::path::Path) -> impl Fn(&str) -> String {
    let copy = dir.display();
    move |script| {
        format!(
            "[ -e {copy}/ufw ] || {{ cp -a /etc/ufw {copy}/ufw; : > {copy}/ufw/sysctl.conf; }}
             unshare --mount sh -e <<'END'\nmount --bind {copy}/ufw /etc/ufw\n{script}\nEND"
        )
    }
}

#[test]
fn advice_opens_ufw_across_a_reboot() {
    let name = "advice_opens_ufw_across_a_reboot";
    if !is_possible(name, &["nft", "ufw"]) {
        return;
    }
    let dir = tempfile::tempdir().expect("a directory");
    let run = with_own_ufw(dir.path());
    let start = "ufw logging off; ufw --force enable";
    let found = follow_advice(run, start, "nft flush ruleset; /lib/ufw/ufw-init start");
    assert!(found[0].starts_with("ufw blocks the traffic of VMs"), "{found:#?}");
    assert!(found[1].contains("`ufw allow 4789/udp`"), "{found:#?}");
}

#[test]
fn rules_that_admit_the_tunnel_in_other_ways_are_not_reported() {
    if !is_possible("rules_that_admit_the_tunnel_in_other_ways_are_not_reported", &["nft"]) {
        return;
    }
    let (nodes, _site) = Node::connected(["192.0.2.1", "192.0.2.2"]);
    let [wanted, _] = publishing(&nodes);
    for (rule, is_open) in [
        ("ip saddr 192.0.2.0/24", true),
        ("ip saddr 198.51.100.0/24", false),
        ("udp dport { 53, 4000-5000 }", true),
        ("udp dport { 53, 4000-4788 }", false),
        ("tcp dport 4789", false),
        ("iifname eth0", true),
        ("iifname eth1 udp dport 4789", false),
    ] {
        nodes[0]
            .namespace
            .sh(&format!("nft flush ruleset; {CLOSED}\nnft 'add rule inet filter input {rule} accept'"));
        let found = problems(&nodes[0], &wanted);
        assert_eq!(!found.iter().any(|problem| problem.contains("4789")), is_open, "{rule}: {found:#?}");
    }
}

#[test]
fn advice_uses_the_permanent_configuration_of_docker_and_firewalld() {
    if !is_possible("advice_uses_the_permanent_configuration_of_docker_and_firewalld", &["nft"]) {
        return;
    }
    let (nodes, _site) = Node::connected(["192.0.2.1", "192.0.2.2"]);
    let [wanted, _] = publishing(&nodes);
    let docker = "table ip filter { chain DOCKER-USER {}; \
                  chain FORWARD { type filter hook forward priority 0; policy drop; jump DOCKER-USER; }; }";
    let firewalld =
        "table inet firewalld { chain filter_FORWARD { type filter hook forward priority 10; reject; }; }";
    for (rules, command) in [
        (docker, "iptables -I DOCKER-USER -i holm+ -j ACCEPT"),
        (firewalld, "firewall-cmd --permanent --zone=holm --add-interface=holm+"),
    ] {
        nodes[0].namespace.sh(&format!("nft flush ruleset; nft '{rules}'"));
        let found = problems(&nodes[0], &wanted);
        assert!(found.len() == 1 && found[0].contains(command), "{found:#?}");
    }
}
