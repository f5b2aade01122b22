//! Problems of a host are reported, with their remedies.

use holm_net::Problem;
use holm_net::desired::{DesiredState, Port, Protocol, Publish, RemotePort};
use nix::libc;

use crate::namespace::is_possible;
use crate::node::{Node, nat, port};

/// The problems that a daemon on this host reports.
pub fn problems(node: &Node, wanted: &DesiredState) -> Vec<String> {
    let run_dir = tempfile::tempdir().expect("a directory");
    node.namespace.run(|| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let _in = runtime.enter();
        let mut networks = node.networks(run_dir.path());
        let outcome = networks.follow(1, wanted.clone());
        networks.follow(2, DesiredState::default());
        outcome.problems.iter().map(ToString::to_string).collect()
    })
}

#[test]
fn a_subnet_that_the_host_is_in_is_left_to_the_host() {
    if !is_possible("a_subnet_that_the_host_is_in_is_left_to_the_host", &["ping"]) {
        return;
    }
    let node = Node::new("192.0.2.1");
    let site = node.site();
    node.namespace.sh("ip address add 10.86.7.1/24 dev eth0");
    site.sh("ip address add 10.86.7.2/24 dev eth0");
    let found = problems(&node, &nat(vec![port(2)]));
    assert!(found.len() == 1 && found[0].contains("overlaps 10.86.7.1/24 on eth0"), "{found:?}");
    assert!(node.namespace.reaches("10.86.7.2"));
}

#[test]
fn a_published_port_that_is_taken_is_named() {
    if !is_possible("a_published_port_that_is_taken_is_named", &[]) {
        return;
    }
    let node = Node::new("192.0.2.1");
    let _program =
        node.namespace.run(|| std::net::TcpListener::bind("0.0.0.0:22").expect("a program of the host"));
    let publish = Publish { protocol: Protocol::Tcp, node_port: 22, guest_port: 22 };
    let found = problems(&node, &nat(vec![Port { publish: vec![publish], ..port(2) }]));
    assert!(found.len() == 1 && found[0].starts_with("published port 22/tcp"), "{found:?}");
}

#[test]
fn a_daemon_that_may_not_make_networks_says_so() {
    if !is_possible("a_daemon_that_may_not_make_networks_says_so", &[]) {
        return;
    }
    let node = Node::new("192.0.2.1");
    let found = node.namespace.run(|| {
        // Changes this thread alone, unlike the function of the C library, which changes the whole process.
        // SAFETY: a plain system call.
        let became = unsafe { libc::syscall(libc::SYS_setresuid, -1, 65534, -1) };
        assert_eq!(became, 0);
        node.networks("/nowhere".as_ref()).follow(1, nat(vec![port(2)])).problems
    });
    assert_eq!(found, [Problem::NoPermission].into());
}

#[test]
fn a_program_that_has_the_port_of_tunnels_is_named() {
    if !is_possible("a_program_that_has_the_port_of_tunnels_is_named", &[]) {
        return;
    }
    let node = Node::new("192.0.2.1");
    let _site = node.site();
    let _program = node.namespace.run(|| std::net::UdpSocket::bind("0.0.0.0:4789").expect("it is free"));
    let mut wanted = nat(vec![port(2)]);
    let far = port(3);
    wanted.networks[0].remote = vec![RemotePort { mac: far.mac, ip: far.ip, node: [192, 0, 2, 2].into() }];
    assert_eq!(problems(&node, &wanted), [Problem::TunnelPortTaken.to_string()]);
}
