//! A guest that opens very many connections.

use std::net::UdpSocket;
use std::time::Instant;

use holm_model::security_group::UDP;
use holm_net::Problem;

use super::calls::Result::Allowed;
use super::calls::check;
use super::records::Records;
use super::site::Site;
use super::table::{calls, shop};
use crate::namespace::{is_possible, until};

/// Sends one datagram to each of so many ports of the test's client.
fn open_flows(site: &Site, from: &str, count: u16) {
    let socket = site.host(from).run(|| UdpSocket::bind("0.0.0.0:0")).expect("a socket");
    for port in 1000..1000 + count {
        socket.send_to(&[0], ("192.0.2.100", port)).expect("it is sent");
    }
}

#[test]
fn one_guest_can_add_flows_only_at_a_limited_rate() {
    if !is_possible("one_guest_can_add_flows_only_at_a_limited_rate", &["nft", "ping"]) {
        return;
    }
    let site = Site::new(shop(), 0);
    site.host("pc1").sh("ip link set eth0 txqueuelen 30000; ping -c 1 -W 30 192.0.2.100");
    site.host("client").sh("nft 'add table ip t; add chain ip t c { type filter hook input priority 0; }
              add rule ip t c udp dport 1000-65000 counter drop'");
    let begun = Instant::now();
    open_flows(&site, "pc1", 30_000);
    assert!(site.host("pc1").reaches("192.0.2.100"), "the guest's queue is empty");
    let rules = site.host("client").sh("nft list table ip t");
    let arrived = rules.split("packets ").nth(1).and_then(|rest| rest.split(' ').next()?.parse::<f64>().ok());
    let (arrived, limit) = (arrived.expect("a counter"), 12_000.0 + 2_000.0 * begun.elapsed().as_secs_f64());
    assert!((9_000.0..limit).contains(&arrived), "{arrived} flows were opened, with a limit of {limit}");
    check(&site, &calls(&[("db", "client", UDP, 123, Allowed, Allowed)]), "for another guest of the node");
}

#[test]
fn full_set_of_flows_is_reported() {
    if !is_possible("full_set_of_flows_is_reported", &["nft", "ping"]) {
        return;
    }
    let mut site = Site::new(Records::new(), 0);
    // The node keeps an existing set, so this one can be smaller than the real one.
    let table = format!("bridge {}_groups", site.nodes[0].host.scope.table());
    site.host("node1").sh(&format!(
        "nft 'add table {table}; add set {table} ipv4_udp {{ flags dynamic, timeout; size 10;
              type iface_index . ipv4_addr . ipv4_addr . inet_service . inet_service; }}'"
    ));
    site.records = shop();
    site.follow();
    assert!(site.host("pc1").reaches("192.0.2.100"));
    open_flows(&site, "pc1", 20);
    until("the problem is reported", || site.look(0).problems == [Problem::TooManyFlows].into());
}
