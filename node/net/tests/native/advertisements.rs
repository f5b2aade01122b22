//! The kernel of a guest configures IPv6 from router advertisements.

use holm_net::desired::DesiredState;

use crate::guest::Guest;
use crate::namespace::is_possible;
use crate::node::{Node, nat, port};
use crate::running::{Running, wait_for};

fn with_prefix(prefix: Option<&str>) -> DesiredState {
    let mut state = nat(vec![port(2), port(3)]);
    state.networks[0].subnet6 = prefix.map(|prefix| prefix.parse().expect("a prefix"));
    state
}

/// The addresses that the guest uses for new connections, its router, and its MTU.
fn settings(guest: &Guest) -> String {
    let text =
        guest.namespace.sh("ip -o -6 address show dev eth0 scope global -deprecated | awk '{ print $4 }'
        ip -6 route show default | awk '{ print \"via\", $3 }'; cat /proc/sys/net/ipv6/conf/eth0/mtu");
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn guest_follows_the_prefix_of_its_network() {
    if !is_possible("guest_follows_the_prefix_of_its_network", &[]) {
        return;
    }
    let (mut node, dir) = (Node::new("192.0.2.1"), tempfile::tempdir().expect("a directory"));
    let _site = node.site();
    let mut daemon = Running::start(&mut node, dir.path());
    daemon.follow(1, &with_prefix(None));
    let guest = node.guest(&port(2));
    // This guest depends on advertisements that it did not solicit.
    guest.namespace.sh("echo 0 > /proc/sys/net/ipv6/conf/eth0/router_solicitations");
    let uses = |prefix: &str, mtu: u16| {
        wait_for(&format!("{prefix}::5054:ff:fe00:2/64 via fe80::48:4dff:fe00:1 {mtu}"), || settings(&guest));
    };
    daemon.follow(2, &with_prefix(Some("fd00:a::/64")));
    uses("fd00:a", 1450);
    daemon.follow(3, &with_prefix(Some("fd00:b::/64")));
    uses("fd00:b", 1450);

    node.namespace.sh("ip link set eth0 mtu 1400");
    daemon.follow(3, &with_prefix(Some("fd00:b::/64")));
    uses("fd00:b", 1350);

    // IPv6 needs an MTU of 1280, so this host cannot serve the prefix for a while.
    node.namespace.sh("ip link set eth0 mtu 1300");
    assert_eq!(daemon.try_follow(3, &with_prefix(Some("fd00:b::/64"))).problems.len(), 1);
    wait_for("1350", || settings(&guest));
    node.namespace.sh("ip link set eth0 mtu 1400");
    daemon.follow(3, &with_prefix(Some("fd00:b::/64")));
    uses("fd00:b", 1350);

    // The prefix is removed while the daemon is down.
    drop(daemon);
    let mut daemon = Running::start(&mut node, dir.path());
    daemon.follow(4, &with_prefix(None));
    wait_for("1350", || settings(&guest));
}

#[test]
fn starting_guest_solicits_its_advertisement() {
    if !is_possible("starting_guest_solicits_its_advertisement", &["nft", "ping"]) {
        return;
    }
    let (mut node, dir) = (Node::new("192.0.2.1"), tempfile::tempdir().expect("a directory"));
    let _site = node.site();
    let mut daemon = Running::start(&mut node, dir.path());
    daemon.follow(1, &with_prefix(Some("fd00:a::/64")));
    let guest = node.guest(&port(3));
    // Only advertisements that are addressed to this guest pass.
    guest.namespace.sh(
        "ip link set eth0 down; nft add table ip6 t; nft add chain ip6 t c '{ type filter hook input priority 0; }'
        nft add rule ip6 t c icmpv6 type nd-router-advert ip6 daddr ff02::1 drop; ip link set eth0 up",
    );
    wait_for("fd00:a::5054:ff:fe00:3/64 via fe80::48:4dff:fe00:1 1450", || settings(&guest));
    assert!(guest.namespace.reaches("fd00:a::1"));
}
