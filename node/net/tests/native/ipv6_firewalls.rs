//! Firewalls of other programs that block the IPv6 traffic of guests are reported with commands that open them.

use holm_net::desired::{Protocol, PublishedElsewhere};

use crate::dual_stack::{guest, listen, nodes, seen_as, wanted};
use crate::namespace::is_possible;
use crate::node::port;
use crate::trouble::problems;

/// Starts a firewall on the first node, and follows the advice. `run` prepares a script for the node's shell.
fn follow_advice(run: impl Fn(&str) -> String, start: &str) -> String {
    let (nodes, site) = nodes(0);
    let [mut wanted, ..] = wanted(&nodes, &[vec![port(2)], vec![], vec![]]);
    let (node, holder) = (&nodes[0], "2001:db8::2".parse().expect("an address"));
    wanted.published_elsewhere =
        vec![PublishedElsewhere { protocol: Protocol::Tcp, node_port: 8080, node: holder }];
    node.namespace.sh(&run(start));
    let advice = problems(node, &wanted).join("\n");
    for problem in advice.lines() {
        node.namespace.sh(&run(problem.split('`').nth(1).expect("commands")));
    }
    assert_eq!(problems(node, &wanted), [""; 0], "after {advice}");

    node.settle(&wanted, "behind a firewall");
    assert_eq!(seen_as(&guest(node, 2).namespace, "[2001:db8::100]:80", &listen(&site, 80)), "2001:db8::1");
    assert_eq!(seen_as(&site, "[2001:db8::1]:8080", &listen(&nodes[1].namespace, 8080)), "2001:db8::1");
    advice
}

#[test]
fn advice_opens_nftables_for_ipv6() {
    if is_possible("advice_opens_nftables_for_ipv6", &["nft"]) {
        let closed = "nft -f - <<END
            table ip6 closed {
                chain input { type filter hook input priority 0; policy drop; iifname eth0 accept; }
                chain forward { type filter hook forward priority 0; policy drop; }
            }\nEND";
        assert!(follow_advice(str::to_owned, closed).contains("meta l4proto ipv6-icmp"));
    }
}

#[test]
fn advice_opens_ip6tables() {
    if is_possible("advice_opens_ip6tables", &["ip6tables"]) {
        let closed =
            "ip6tables -P FORWARD DROP; ip6tables -P INPUT DROP; ip6tables -A INPUT -i eth0 -j ACCEPT";
        assert!(follow_advice(str::to_owned, closed).contains("-p ipv6-icmp"));
    }
}

#[test]
fn advice_opens_ufw_for_ipv6() {
    if !is_possible("advice_opens_ufw_for_ipv6", &["ufw"]) {
        return;
    }
    let dir = tempfile::tempdir().expect("a directory");
    let advice =
        follow_advice(crate::firewalls::with_own_ufw(dir.path()), "ufw logging off; ufw --force enable");
    assert!(
        advice.contains("before6.rules") && !advice.contains("ipv6-icmp"),
        "ufw admits neighbour discovery: {advice}"
    );
}
