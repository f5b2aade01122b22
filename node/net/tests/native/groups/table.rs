//! The connections that a shop's rules allow and refuse. Run with `--nocapture` to see the table.

use holm_model::security_group::{Family, ICMP, Remote, Rule, TCP, UDP};

use super::calls::Result::{self, Allowed, Refused};
use super::calls::{Call, check};
use super::records::{Records, all_egress, egress, group, ingress, subnet};
use super::site::Site;
use crate::namespace::is_possible;

pub const DATABASE: u8 = 1;
pub const TILLS: u8 = 2;
pub const STORAGE: u8 = 3;
pub const OFFICE: u8 = 4;

/// The caller, the callee, the protocol and the port, and the results for IPv4 and IPv6.
pub type Row = (&'static str, &'static str, u8, u16, Result, Result);

/// `db`, `till1`, `nas` and `pc1` are on node 1, `till2` and `pc2` on node 2, and `kiosk` on node 3.
pub const TABLE: [Row; 33] = [
    // The nat network.
    ("till1", "db", TCP, 5432, Allowed, Allowed),
    ("till2", "db", TCP, 5432, Allowed, Allowed),
    ("kiosk", "db", TCP, 5432, Refused, Refused),
    ("till1", "db", TCP, 22, Refused, Refused),
    ("till2", "db", UDP, 123, Refused, Refused),
    ("kiosk", "db", ICMP, 0, Allowed, Refused),
    ("kiosk", "till2", ICMP, 0, Refused, Refused),
    ("till1", "till2", TCP, 5432, Refused, Refused),
    ("db", "till1", TCP, 22, Refused, Refused),
    ("db", "kiosk", TCP, 22, Refused, Refused),
    ("till2", "kiosk", UDP, 123, Allowed, Allowed),
    ("db", "client", UDP, 123, Allowed, Allowed),
    ("db", "client", TCP, 80, Refused, Refused),
    ("kiosk", "client", TCP, 80, Allowed, Allowed),
    // The published ports of `db`.
    ("client", "node1", TCP, 8080, Allowed, Allowed),
    ("client", "node3", TCP, 8080, Allowed, Allowed),
    ("pc2", "node1", TCP, 8080, Refused, Refused),
    ("pc2", "node3", TCP, 8080, Refused, Refused),
    ("node2", "node1", TCP, 8080, Refused, Refused),
    ("kiosk", "node1", TCP, 8080, Refused, Refused),
    ("client", "node2", UDP, 5140, Refused, Refused),
    ("till1", "node1", UDP, 5140, Allowed, Allowed),
    ("till1", "node2", UDP, 5140, Allowed, Allowed),
    ("till2", "node3", UDP, 5140, Allowed, Allowed),
    ("kiosk", "node3", UDP, 5140, Refused, Refused),
    // The bridge network.
    ("pc1", "nas", TCP, 22, Allowed, Allowed),
    ("pc2", "nas", TCP, 22, Allowed, Allowed),
    ("pc1", "nas", TCP, 80, Refused, Refused),
    ("client", "nas", TCP, 22, Refused, Refused),
    ("client", "nas", UDP, 514, Refused, Allowed),
    ("node1", "nas", TCP, 22, Refused, Refused),
    ("nas", "pc1", ICMP, 0, Refused, Refused),
    ("pc2", "client", ICMP, 0, Allowed, Allowed),
];

pub fn database_rules() -> Vec<Rule> {
    vec![
        ingress(TCP, Some(5432), Remote::Group(group(TILLS))),
        ingress(UDP, Some(514), Remote::Group(group(TILLS))),
        ingress(TCP, Some(80), subnet("192.0.2.96/28")),
        ingress(TCP, Some(80), subnet("2001:db8::100/128")),
        Rule { family: Some(Family::Ipv4), ..ingress(ICMP, None, Remote::Any) },
        egress(UDP, Some(123), Remote::Any),
    ]
}

pub fn shop() -> Records {
    let mut records = Records::new();
    records.set_rules(DATABASE, database_rules());
    records.set_rules(TILLS, vec![all_egress()]);
    let syslog = Rule { ports: Some((500, 600)), ..ingress(UDP, None, subnet("2001:db8::/64")) };
    records.set_rules(STORAGE, vec![ingress(TCP, Some(22), Remote::Group(group(OFFICE))), syslog]);
    records.set_rules(OFFICE, vec![all_egress()]);
    let members = [
        ("db", DATABASE),
        ("till1", TILLS),
        ("till2", TILLS),
        ("nas", STORAGE),
        ("pc1", OFFICE),
        ("pc2", OFFICE),
    ];
    members.into_iter().for_each(|(vm, group)| records.set_groups(vm, &[group]));
    records
}

pub fn calls(rows: &[Row]) -> Vec<(Call, Result)> {
    let both = |&(from, to, protocol, port, ipv4, ipv6): &Row| {
        [(false, ipv4), (true, ipv6)]
            .map(|(is_ipv6, result)| (Call { from, to, protocol, port, is_ipv6 }, result))
    };
    rows.iter().flat_map(both).collect()
}

#[test]
fn rules_decide_which_connections_pass() {
    if !is_possible("rules_decide_which_connections_pass", &[]) {
        return;
    }
    for filters_bridges in [0, 1] {
        let site = Site::new(shop(), filters_bridges);
        check(&site, &calls(&TABLE), &format!("with br_netfilter set to {filters_bridges}"));
    }
    calls(&TABLE).iter().for_each(|(call, result)| println!("{call}  {result:?}"));
}

#[test]
fn rules_follow_a_migration_and_a_failover() {
    if !is_possible("rules_follow_a_migration_and_a_failover", &["ping"]) {
        return;
    }
    let mut site = Site::new(shop(), 0);
    site.migrate("db", 1);
    check(&site, &calls(&TABLE), "after a live migration");
    site.records.migrated = None;
    site.records.place("db", 2);
    site.records.place("nas", 2);
    site.follow();
    site.boot("db");
    site.boot("nas");
    // A guest that boots announces itself to the LAN's switches.
    site.host("nas").succeeds("ping -c 1 -W 0.01 192.0.2.100");
    check(&site, &calls(&TABLE), "after a failover");
}

#[test]
fn host_needs_a_rule_like_any_other_caller() {
    if !is_possible("host_needs_a_rule_like_any_other_caller", &[]) {
        return;
    }
    let mut site = Site::new(shop(), 0);
    let from_host =
        |ipv4| calls(&[("node1", "db", TCP, 22, ipv4, Refused), ("node1", "db", TCP, 80, ipv4, Refused)]);
    check(&site, &from_host(Refused), "without a rule");
    site.records.set_rules(DATABASE, vec![ingress(TCP, None, subnet("10.86.0.1/32"))]);
    site.follow();
    check(&site, &from_host(Allowed), "with a rule for the gateway");
}

#[test]
fn node_without_groups_has_no_tables_for_them() {
    if !is_possible("node_without_groups_has_no_tables_for_them", &["nft"]) {
        return;
    }
    let mut site = Site::new(shop(), 0);
    assert!(site.host("node1").sh("nft list ruleset").contains("_groups"));
    site.records = Records::new();
    site.follow();
    assert!(!site.host("node1").sh("nft list ruleset").contains("_groups"));
    let all_allowed: Vec<_> = calls(&TABLE).into_iter().map(|(call, _)| (call, Allowed)).collect();
    check(&site, &all_allowed, "without groups");
}
