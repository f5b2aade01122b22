//! Guests resolve names at their gateway, with `dig`.

mod upstream;

use std::io::{Read, Write};
use std::net::{TcpStream, UdpSocket};

use hickory_proto::op::ResponseCode;
use holm_model::SecurityGroupId;
use holm_net::desired::{DesiredState, Name, Port};

use self::upstream::upstream;
use crate::guest::Guest;
use crate::lan::{lan, lan_port};
use crate::namespace::{PATIENCE, is_possible};
use crate::node::{Node, nat, port};
use crate::running::{Running, wait_for};
use crate::several_nodes::wanted;

/// Gives the network its default domain, and the names of `ports`.
fn named(mut wanted: DesiredState, ports: &[Port]) -> DesiredState {
    let name = |port: &Port| Name {
        host_name: port.host_name.clone(),
        project: port.project.clone(),
        ip: port.ip.expect("an address"),
        ip6: format!("fd00:86::{}", port.mac[5]).parse().ok(),
    };
    wanted.networks[0].names = ports.iter().map(name).collect();
    wanted.networks[0].domain = Some("default.internal".into());
    wanted
}

fn configured(node: &Node, n: u8) -> Guest {
    let guest = node.guest(&port(n));
    guest.configure(n);
    guest
}

/// The status of the gateway's response, and the data of its answers.
fn dig(guest: &Guest, arguments: &str) -> String {
    let mut command = guest.namespace.command("dig");
    command
        .args(["-r", "@10.86.0.1", "+noall", "+comments", "+answer", "+tries=1"])
        .args(arguments.split(' '));
    let output = String::from_utf8(command.output().expect("dig starts").stdout).expect("text");
    let Some((_, status)) = output.split_once("status: ") else { return output };
    let answers = output.lines().filter(|line| !line.starts_with(';'));
    let data = answers.flat_map(|line| line.split_whitespace().skip(4));
    status.split(',').take(1).chain(data).collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn resolves(guest: &Guest, arguments: &str, expected: &str) {
    wait_for(&format!("{arguments}: {expected}"), || format!("{arguments}: {}", dig(guest, arguments)));
}

#[test]
fn guests_of_three_nodes_resolve_the_vms_of_their_project() {
    if !is_possible("guests_of_three_nodes_resolve_the_vms_of_their_project", &["dig", "ping"]) {
        return;
    }
    let (mut nodes, _switch) = Node::connected(["192.0.2.1", "192.0.2.2", "192.0.2.3"]);
    let rival = Port { project: "rival".into(), host_name: "secret".into(), ..port(5) };
    let ports = [vec![port(2), rival], vec![port(3)], vec![port(4)]];
    let states = wanted(&nodes, &ports).map(|state| named(state, &ports.concat()));
    let dirs = [(); 3].map(|()| tempfile::tempdir().expect("a directory"));
    let mut daemons = [0, 1, 2].map(|n| Running::start(&mut nodes[n], dirs[n].path()));
    daemons.iter_mut().zip(&states).for_each(|(daemon, state)| daemon.follow(1, state));
    let guests = [(0, 2), (1, 3), (2, 4)].map(|(node, n)| configured(&nodes[node], n));
    for (guest, next) in guests.iter().zip([3, 4, 2]) {
        for protocol in ["+notcp", "+tcp"] {
            let check =
                |query: &str, expected: &str| resolves(guest, &format!("{protocol} {query}"), expected);
            let (address, pointer) =
                (format!("10.86.0.{next}"), format!("NOERROR vm{next}.default.internal."));
            check(&format!("vm{next}"), &format!("NOERROR {address}"));
            check(&format!("VM{next}.Default.Internal"), &format!("NOERROR {address}"));
            check(&format!("vm{next}.default.internal AAAA"), &format!("NOERROR fd00:86::{next}"));
            check(&format!("-x {address}"), &pointer);
            check(&format!("-x fd00:86::{next}"), &pointer);
            check(&format!("vm{next}.default.internal MX"), "NOERROR");
            check("secret.default.internal", "NXDOMAIN");
            check("-x 10.86.0.5", "NXDOMAIN");
        }
        assert!(guest.namespace.reaches(&format!("10.86.0.{next}")));
    }
    let rival = configured(&nodes[0], 5);
    resolves(&rival, "secret", "NOERROR 10.86.0.5");
    resolves(&rival, "vm2.default.internal", "NXDOMAIN");
}

#[test]
fn names_follow_changes_and_survive_a_restart_with_an_older_replica() {
    if !is_possible("names_follow_changes_and_survive_a_restart_with_an_older_replica", &["dig"]) {
        return;
    }
    let (mut node, dir) = (Node::new("192.0.2.1"), tempfile::tempdir().expect("a directory"));
    let _site = node.site();
    let mut daemon = Running::start(&mut node, dir.path());
    daemon.follow(1, &named(nat(vec![port(2)]), &[port(3)]));
    let guest = configured(&node, 2);
    resolves(&guest, "vm3", "NOERROR 10.86.0.3");
    daemon.follow(2, &named(nat(vec![port(2)]), &[Port { host_name: "db".into(), ..port(3) }]));
    resolves(&guest, "vm3.default.internal", "NXDOMAIN");
    drop(daemon);
    let mut daemon = Running::start(&mut node, dir.path());
    daemon.follow(0, &DesiredState::default());
    resolves(&guest, "db", "NOERROR 10.86.0.3");
    resolves(&guest, "+tcp db", "NOERROR 10.86.0.3");
}

#[test]
fn other_names_go_to_the_resolvers_of_the_network_or_the_host() {
    if !is_possible("other_names_go_to_the_resolvers_of_the_network_or_the_host", &["dig"]) {
        return;
    }
    let (mut node, dir) = (Node::new("192.0.2.1"), tempfile::tempdir().expect("a directory"));
    let site = node.site();
    site.sh("for n in 101 102 103; do ip address add 192.0.2.$n/24 dev eth0; done");
    let _resolvers =
        [(100, ResponseCode::NoError), (101, ResponseCode::NoError), (102, ResponseCode::Refused)]
            .map(|(n, code)| upstream(&site, [192, 0, 2, n].into(), code));
    let _silent = site.run(|| UdpSocket::bind("192.0.2.103:53").expect("a socket"));
    let mut state = named(nat(vec![port(2)]), &[port(2)]);
    let mut daemon = Running::start(&mut node, dir.path());
    daemon.follow(1, &state);
    let guest = configured(&node, 2);
    let is_forwarded = |name: &str, to: u8| {
        resolves(&guest, &format!("{name} TXT"), &format!("NOERROR \"{to} udp 192.0.2.1\""));
        resolves(&guest, &format!("+tcp {name} TXT"), &format!("NOERROR \"{to} tcp 192.0.2.1\""));
    };
    resolves(&guest, "example.org", "SERVFAIL");
    resolves(&guest, "vm2", "NOERROR 10.86.0.2");

    std::fs::write(dir.path().join("resolv.conf"), "nameserver 192.0.2.100\n").expect("write the file");
    is_forwarded("example.org", 100);
    resolves(&guest, "www.default.internal TXT", "NXDOMAIN");

    let network = &mut state.networks[0];
    network.resolvers = [103, 102, 101].map(|n| [192, 0, 2, n].into()).into();
    (network.domain, network.is_domain_shared) = (Some("example.org".into()), true);
    daemon.follow(2, &state);
    std::fs::remove_file(dir.path().join("resolv.conf")).expect("remove the file");
    is_forwarded("www.example.org", 101);
    resolves(&guest, "vm2.example.org", "NOERROR 10.86.0.2");
}

#[test]
fn guest_resolves_outside_names_while_the_daemon_is_down() {
    if !is_possible("guest_resolves_outside_names_while_the_daemon_is_down", &["dig", "nft", "ping"]) {
        return;
    }
    for (is_filtered, bridges_call_netfilter) in [(false, 0), (true, 0), (true, 1)] {
        let (mut node, dir) = (Node::new("192.0.2.1"), tempfile::tempdir().expect("a directory"));
        let site = node.site();
        node.namespace.succeeds(&format!(
            "echo {bridges_call_netfilter} > /proc/sys/net/bridge/bridge-nf-call-iptables"
        ));
        site.sh("ip address add 192.0.2.101/24 dev eth0");
        let _resolvers = [100, 101].map(|n| upstream(&site, [192, 0, 2, n].into(), ResponseCode::NoError));
        let conf = "nameserver 127.0.0.1\nnameserver 192.0.2.100\n";
        std::fs::write(dir.path().join("resolv.conf"), conf).expect("write the file");
        let mut state = named(nat(vec![port(2)]), &[port(2)]);
        if is_filtered {
            // A group without rules allows no connection.
            state.networks[0].ports[0].options.groups.insert(SecurityGroupId(uuid::Uuid::nil()));
            state.networks[0].resolvers = vec![[192, 0, 2, 101].into()];
        }
        let mut daemon = Running::start(&mut node, dir.path());
        daemon.follow(1, &state);
        let guest = configured(&node, 2);
        resolves(&guest, "vm2", "NOERROR 10.86.0.2");
        assert!(!is_filtered || guest.namespace.is_cut_off_from("192.0.2.100"));

        // As after a kill, the sockets close and nothing else changes.
        drop(daemon);
        let resolver = if is_filtered { 101 } else { 100 };
        resolves(&guest, "example.org TXT", &format!("NOERROR \"{resolver} udp 192.0.2.1\""));
        resolves(&guest, "+tcp example.org TXT", &format!("NOERROR \"{resolver} tcp 192.0.2.1\""));
        let unanswered = dig(&guest, "+timeout=1 vm2.default.internal");
        assert!(unanswered.contains("timed out"), "{unanswered}");
        assert!(node.namespace.sh("nft list ruleset").contains("socket transparent"));

        let mut daemon = Running::start(&mut node, dir.path());
        daemon.follow(1, &state);
        resolves(&guest, "vm2.default.internal", "NOERROR 10.86.0.2");
        resolves(&guest, "+tcp vm2.default.internal", "NOERROR 10.86.0.2");
        daemon.follow(2, &DesiredState::default());
        assert!(!node.namespace.sh("nft list tables").contains("_dns"));
    }
}

#[test]
fn guest_that_overloads_its_gateway_does_not_lock_out_its_neighbour() {
    if !is_possible("guest_that_overloads_its_gateway_does_not_lock_out_its_neighbour", &["dig"]) {
        return;
    }
    let (mut node, dir) = (Node::new("192.0.2.1"), tempfile::tempdir().expect("a directory"));
    let _site = node.site();
    let mut daemon = Running::start(&mut node, dir.path());
    daemon.follow(1, &named(nat(vec![port(2), port(3)]), &[port(2)]));
    let [noisy, neighbour] = [2, 3].map(|n| configured(&node, n));
    resolves(&noisy, "vm2", "NOERROR 10.86.0.2");
    let mut connections = noisy.namespace.run(|| {
        let socket = UdpSocket::bind("10.86.0.2:0").expect("a socket");
        for length in (0..2000).map(|n| n % 500) {
            let _ = socket.send_to(&[1; 500][..length], "10.86.0.1:53");
        }
        [(); 40].map(|()| TcpStream::connect("10.86.0.1:53").expect("a connection"))
    });
    resolves(&neighbour, "vm2", "NOERROR 10.86.0.2");
    resolves(&neighbour, "+tcp vm2", "NOERROR 10.86.0.2");
    // The first announces a query that is too long, and the last exceeds the guest's number of connections.
    let _ = connections[0].write_all(&[0xff, 0xff]);
    for at in [0, 39] {
        connections[at].set_read_timeout(Some(PATIENCE)).expect("a time limit");
        assert_eq!(connections[at].read(&mut [0]).expect("the gateway closes the connection"), 0);
    }
    drop(connections);
    resolves(&noisy, "+tcp vm2", "NOERROR 10.86.0.2");
}

#[test]
fn dhcp_announces_the_resolvers_and_the_domain() {
    if !is_possible("dhcp_announces_the_resolvers_and_the_domain", &["udhcpc"]) {
        return;
    }
    let on_lan = lan(vec![lan_port(2, true)], Some("192.0.2.0/24"));
    for (mut state, resolvers) in [(nat(vec![port(2)]), "10.86.0.1"), (on_lan, "192.0.2.53 192.0.2.54")] {
        let (mut node, dir) = (Node::new("192.0.2.1"), tempfile::tempdir().expect("a directory"));
        let _site = node.site();
        std::fs::write(dir.path().join("resolv.conf"), "nameserver 192.0.2.100\n").expect("write the file");
        state.networks[0].resolvers = [53, 54].map(|n| [192, 0, 2, n].into()).into();
        state.networks[0].domain = Some("shop.example.org".into());
        let mut daemon = Running::start(&mut node, dir.path());
        daemon.follow(1, &state);
        let script = dir.path().join("script").display().to_string();
        let settings = node.guest(&port(2)).namespace.sh(&format!(
            r#"printf '#!/bin/sh\n[ $1 != bound ] || echo "$dns, $domain, $search"\n' > {script}; chmod +x {script}
            udhcpc -i eth0 -f -q -n -t 30 -T 1 -O search -s {script}"#
        ));
        assert_eq!(settings.trim(), format!("{resolvers}, shop.example.org, shop.example.org"));
    }
}
