//! `reachability::explain` agrees with real packets, for random rules, groups and connections.
//!
//! `HOLM_GROUPS_SEEDS=100..400` tries other seeds than the usual ones.

use std::ops::Range;

use holm_model::reachability::{self, Endpoint, Question, Verdict};
use holm_model::security_group::{Direction, Family, ICMP, Remote, Rule, SCTP, TCP, UDP, has_ports};
use holm_testing::is_full_run;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use super::calls::{Call, Result, TCP_PORTS, UDP_PORTS, check};
use super::records::{PUBLISHED, Records, VMS, all_egress, group, is_on_lan, number, subnet};
use super::site::{Site, address, node_index};
use crate::namespace::is_possible;
use crate::node::port;

const GROUPS: u8 = 4;
const CALLS: usize = 100;
const NODES: [&str; 3] = ["node1", "node2", "node3"];
const SUBNETS: [&str; 13] = [
    "0.0.0.0/0",
    "10.86.0.0/16",
    "10.86.0.1/32",
    "10.86.0.2/31",
    "10.86.0.4/30",
    "192.0.2.0/30",
    "192.0.2.20/31",
    "192.0.2.96/27",
    "::/0",
    "fd00:86::/64",
    "fd00:86::5054:ff:fe00:2/127",
    "2001:db8::/126",
    "2001:db8::100/128",
];
const RANGES: [(u16, u16); 8] =
    [(22, 22), (80, 80), (514, 514), (23, 80), (81, 513), (123, 5432), (5140, 8080), (1, 65535)];

fn pick<T: Copy>(random: &mut StdRng, choices: &[T]) -> T {
    *choices.choose(random).expect("there are choices")
}

fn rule(random: &mut StdRng) -> Rule {
    let protocol = pick(random, &[None, Some(TCP), Some(TCP), Some(UDP), Some(UDP), Some(ICMP), Some(SCTP)]);
    let remotes =
        [Remote::Any, subnet(pick(random, &SUBNETS)), Remote::Group(group(random.random_range(1..=GROUPS)))];
    Rule {
        direction: pick(random, &[Direction::Ingress, Direction::Ingress, Direction::Egress]),
        family: pick(random, &[None, None, None, Some(Family::Ipv4), Some(Family::Ipv6)]),
        protocol,
        ports: (protocol.is_some_and(has_ports) && random.random_bool(0.7)).then(|| pick(random, &RANGES)),
        remote: pick(random, &remotes),
        description: String::new(),
        spelling: None,
    }
}

fn shuffle(random: &mut StdRng, records: &mut Records) {
    for group in 1..=GROUPS {
        let mut rules: Vec<Rule> = (0..random.random_range(0..8)).map(|_| rule(random)).collect();
        rules.extend(random.random_bool(0.4).then(all_egress));
        records.set_rules(group, rules);
    }
    for (vm, ..) in VMS {
        let groups: Vec<u8> = (1..=GROUPS).filter(|_| random.random_bool(0.4)).collect();
        records.set_groups(vm, &groups);
    }
}

fn call(random: &mut StdRng) -> Call {
    let guests = VMS.map(|(name, ..)| name);
    let (from, is_ipv6) = (pick(random, &[&guests[..], &NODES, &["client"]].concat()), random.random());
    let (to, protocol, port) = match random.random_range(0..4) {
        0 => {
            let protocol = random.random_range(0..2);
            (pick(random, &NODES), [TCP, UDP][protocol], PUBLISHED[protocol].node_port)
        }
        kind => {
            let services = [(TCP, pick(random, &TCP_PORTS)), (UDP, pick(random, &UDP_PORTS)), (ICMP, 0)];
            (pick(random, &[&guests[..], &["client"]].concat()), services[kind - 1].0, services[kind - 1].1)
        }
    };
    Call { from, to, protocol, port, is_ipv6 }
}

/// The result that `explain` predicts, unless it depends on an address that the cluster does not know.
fn explained(records: &Records, call: Call) -> Option<Result> {
    let is_vm = |name: &str| VMS.iter().any(|(vm, ..)| *vm == name);
    let endpoint = |name: &str| match is_vm(name) {
        true => Endpoint::Vm(port(number(name)).vm),
        false => Endpoint::Address(address(name, call.is_ipv6)),
    };
    let is_own_guest = is_vm(call.to)
        && !is_on_lan(number(call.to))
        && node_index(call.from) == Some(records.node_of(number(call.to)));
    // A node calls its own guests from the address of their gateway.
    let gateway = if call.is_ipv6 { "fd00:86::1" } else { "10.86.0.1" };
    let question = Question {
        from: if is_own_guest { Endpoint::Address(gateway.parse().unwrap()) } else { endpoint(call.from) },
        to: endpoint(call.to),
        protocol: call.protocol,
        port: call.port,
        family: if call.is_ipv6 { Family::Ipv6 } else { Family::Ipv4 },
        network: None,
        project: None,
    };
    match reachability::explain(&records.state, &question).verdict() {
        Verdict::Allowed => Some(Result::Allowed),
        Verdict::Blocked => Some(Result::Refused),
        Verdict::Unknown => None,
    }
}

/// Whether a node translates the call, and its packets then return to that node through the second cable. With
/// `br_netfilter` the node tracks them twice and may change their ports after the tap's rules, so replies can be lost.
fn crosses_a_node_twice(records: &Records, call: &Call) -> bool {
    let guest = |name: &str| {
        VMS.iter().find(|(vm, ..)| *vm == name).map(|(_, n, _)| (is_on_lan(*n), records.node_of(*n)))
    };
    match (guest(call.from), guest(call.to)) {
        (Some((true, node)), None) => node_index(call.to) == Some(node),
        (Some((false, node)), Some((true, other))) => node == other,
        _ => false,
    }
}

fn seeds() -> Range<u64> {
    let Ok(text) = std::env::var("HOLM_GROUPS_SEEDS") else {
        return if is_full_run() { 0..20 } else { 0..6 };
    };
    let (first, end) = text.split_once("..").expect("a range such as 100..400");
    first.parse().expect("a number")..end.parse().expect("a number")
}

#[test]
fn explain_agrees_with_real_packets() {
    if !is_possible("explain_agrees_with_real_packets", &[]) {
        return;
    }
    let (mut allowed, mut all) = (0, 0);
    for filters_bridges in [0, 1] {
        let mut site = Site::new(Records::new(), filters_bridges);
        for seed in seeds().filter(|seed| seed % 2 == u64::from(filters_bridges)) {
            let mut random = StdRng::seed_from_u64(seed);
            shuffle(&mut random, &mut site.records);
            site.follow();
            let calls = std::iter::repeat_with(|| call(&mut random))
                .filter(|call| call.from != call.to || call.to.starts_with("node"))
                .filter(|call| filters_bridges == 0 || !crosses_a_node_twice(&site.records, call));
            let table: Vec<_> =
                calls.filter_map(|call| Some((call, explained(&site.records, call)?))).take(CALLS).collect();
            let groups: Vec<_> = site
                .records
                .state
                .ports
                .values()
                .flatten()
                .map(|port| (port.ip, &port.options.groups))
                .collect();
            let rules: Vec<_> =
                site.records.state.security_groups.values().map(|it| (it.id, &it.rules)).collect();
            check(&site, &table, &format!("seed {seed}, with {groups:?} and {rules:?}"));
            allowed += table.iter().filter(|(_, result)| *result == Result::Allowed).count();
            all += table.len();
        }
    }
    println!("{allowed} of {all} connections were allowed");
    assert!((all / 10..all * 9 / 10).contains(&allowed), "both results are common");
}
