//! Bandwidth limits: the kernel's configuration, and upper bounds for the traffic that passes.

use std::net::UdpSocket;
use std::time::{Duration, Instant};

use holm_model::port::PortOptions;
use holm_net::desired::{DesiredState, Port};
use holm_net::tap_name;

use crate::guest::Guest;
use crate::namespace::is_possible;
use crate::node::{Node, nat, port};
use crate::running::Running;

fn limited(ingress_bits_per_s: Option<u64>, egress_bits_per_s: Option<u64>) -> DesiredState {
    let options = PortOptions { ingress_bits_per_s, egress_bits_per_s, ..PortOptions::default() };
    nat(vec![Port { options, ..port(2) }, port(3)])
}

/// The names of the tap and the `ifb` interface of port 2.
fn interfaces(node: &Node) -> (String, String) {
    let tap = tap_name(node.host.scope, port(2).vm, 0);
    let ifb = format!("hi{}", &tap[2..]);
    (tap, ifb)
}

/// All token buckets, the redirections from the tap of port 2, and the `ifb` interfaces that are up.
fn configuration(node: &Node) -> String {
    let (tap, ifb) = interfaces(node);
    let text = node.namespace.sh(&format!(
        r"tc qdisc | sed -n 's/^qdisc tbf .* dev \([^ ]*\) .* rate \([^ ]*\) .*/\1=\2/p' | sort -r
        tc filter show dev {tap} ingress | sed -n 's/.*Redirect to device \(.*\)).*/to=\1/p'
        ip -br link show up type ifb | sed 's/ .*/=up/'"
    ));
    text.replace(&tap, "tap").replace(&ifb, "ifb").split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn limits_are_changed_repaired_and_removed() {
    if !is_possible("limits_are_changed_repaired_and_removed", &["tc"]) {
        return;
    }
    for is_multi_queue in [false, true] {
        let (mut node, dir) = (Node::new("192.0.2.1"), tempfile::tempdir().expect("a directory"));
        let _site = node.site();
        let mut daemon = Running::start(&mut node, dir.path());
        let (tap, ifb) = interfaces(&node);
        let mut apply = |ingress, egress| {
            let mut state = limited(ingress, egress);
            state.networks[0].ports[0].is_multi_queue = Some(is_multi_queue);
            daemon.follow(1, &state);
            configuration(&node)
        };
        assert_eq!(apply(None, None), "");
        assert_eq!(apply(Some(64_000), None), "tap=64Kbit");
        assert_eq!(apply(Some(400_000_000_000), Some(64_000)), "tap=400Gbit ifb=64Kbit to=ifb ifb=up");
        for damage in [
            "true".to_owned(),
            format!("tc qdisc del dev {tap} root; tc qdisc del dev {tap} ingress"),
            format!("tc qdisc replace dev {tap} root handle 1: tbf rate 1gbit burst 1m limit 1m"),
            format!("tc qdisc change dev {ifb} root tbf rate 1gbit burst 1m limit 1m"),
            format!("ip link set {ifb} down"),
            format!("ip link delete {ifb}"),
            format!("ip link delete {tap}"),
        ] {
            node.namespace.sh(&damage);
            assert_eq!(
                apply(Some(8_000_000), Some(2_000_000)),
                "tap=8Mbit ifb=2Mbit to=ifb ifb=up",
                "{damage}"
            );
        }
        assert_eq!(apply(None, None), "");

        node.namespace.sh(&format!(
            "tc qdisc add dev {tap} root handle 1: tbf rate 1gbit burst 1m limit 1m
            tc filter add dev {tap} ingress u32 match u32 0 0 action mirred egress redirect dev lo"
        ));
        assert_eq!(apply(None, None), "tap=1Gbit to=lo", "an administrator's settings stay");
        assert_eq!(apply(None, Some(2_000_000)), "tap=1Gbit ifb=2Mbit to=ifb to=lo ifb=up");
        daemon.follow(2, &DesiredState::default());
        assert_eq!(node.namespace.sh("ip -br link | cut -d@ -f1 | cut -d' ' -f1"), "lo\neth0\n");
    }
}

#[test]
fn limit_that_cannot_be_set_is_reported_and_the_guest_stays_connected() {
    if !is_possible("limit_that_cannot_be_set_is_reported_and_the_guest_stays_connected", &["ping", "tc"]) {
        return;
    }
    let (mut node, dir) = (Node::new("192.0.2.1"), tempfile::tempdir().expect("a directory"));
    let _site = node.site();
    let mut daemon = Running::start(&mut node, dir.path());
    daemon.follow(1, &limited(None, None));
    let (tap, _) = interfaces(&node);
    // The kernel refuses a filter whose priority is in use for another protocol.
    node.namespace.sh(&format!(
        "tc qdisc add dev {tap} ingress; tc filter add dev {tap} ingress prio 18509 protocol ip u32 match u32 0 0"
    ));
    let outcome = daemon.try_follow(2, &limited(None, Some(2_000_000)));
    let problems: Vec<String> = outcome.problems.iter().map(ToString::to_string).collect();
    assert!(
        matches!(&problems[..], [one] if one.starts_with("cannot apply the bandwidth limits")),
        "{problems:?}"
    );
    assert!(outcome.taps.contains_key(&tap));
    let guest = node.guest(&port(2));
    guest.configure(2);
    assert!(guest.namespace.reaches("10.86.0.1"));
}

/// Sends 4 MB. Returns the bytes that arrive, and the time from the first sent to the last received one.
fn transfer(from: &Guest, to: &Guest, address: &str) -> (u64, Duration) {
    let received = || {
        let bytes = to.namespace.sh("sed -n 's/^ *eth0: *\\([0-9]*\\).*/\\1/p' /proc/net/dev");
        bytes.trim().parse::<u64>().expect("a number")
    };
    let _sink = to.namespace.run(|| UdpSocket::bind((address, 9)).expect("a socket"));
    assert!(from.namespace.reaches(address));
    let (begun, before) = (Instant::now(), received());
    from.namespace.run(|| {
        let socket = UdpSocket::bind("0.0.0.0:0").expect("a socket");
        for _ in 0..200 {
            (0..20).for_each(|_| drop(socket.send_to(&[0; 1000], (address, 9))));
            // Paces the sender, so that the cable of the test does not drop the frames before the limit can.
            std::thread::sleep(Duration::from_millis(2));
        }
    });
    (received() - before, begun.elapsed())
}

#[test]
fn traffic_stays_below_the_limit_of_its_direction() {
    if !is_possible("traffic_stays_below_the_limit_of_its_direction", &["ping"]) {
        return;
    }
    let (mut node, dir) = (Node::new("192.0.2.1"), tempfile::tempdir().expect("a directory"));
    let _site = node.site();
    let mut daemon = Running::start(&mut node, dir.path());
    daemon.follow(1, &limited(None, None));
    let [guest, neighbour] = [2, 3].map(|n| node.guest(&port(n)));
    guest.configure(2);
    neighbour.configure(3);
    for (state, from, to, address) in [
        (limited(Some(400_000), None), &neighbour, &guest, "10.86.0.2"),
        (limited(None, Some(400_000)), &guest, &neighbour, "10.86.0.3"),
    ] {
        daemon.follow(1, &state);
        let (bytes, time) = transfer(from, to, address);
        // Twice the rate of 50 bytes per millisecond, and the burst.
        assert!(
            u128::from(bytes) < 100 * time.as_millis() + 20_000,
            "{bytes} bytes to {address} in {time:?}"
        );
    }
    // The frames of the guest still pass the rules of its tap.
    guest.namespace.sh("ip address add 10.86.0.9/16 dev eth0");
    neighbour.namespace.sh("ip neigh add 10.86.0.9 lladdr 52:54:00:00:00:02 dev eth0");
    assert!(guest.namespace.reaches("10.86.0.3") && neighbour.namespace.is_cut_off_from("10.86.0.9"));
    daemon.follow(1, &limited(None, None));
    assert!(guest.namespace.reaches("10.86.0.3"));
}
