//! Keeps a host that forwards IPv6 only for Holm from becoming a router between its other interfaces.

use super::matching::{ACCEPT, DROP, Rule, arrives_at, is_published, leaves_at, leaves_through, rule};
use crate::names::{BRIDGES, Scope};
use crate::nft::table::{Chain, Family, Hook, HookPoint, Table};
use crate::observe::Interface;

/// The table that lets packets from the `closed` interfaces pass only to guests and to published ports.
pub fn table<'a>(scope: Scope, closed: impl Iterator<Item = &'a Interface>) -> Table {
    let mut rules: Vec<Rule> =
        vec![rule([&leaves_through(BRIDGES), &ACCEPT]), rule([&is_published(), &ACCEPT])];
    for interface in closed {
        let from = arrives_at(&interface.name);
        // With `br_netfilter`, the frames that cross a bridge come here too.
        rules.extend(interface.is_bridge.then(|| rule([&from, &leaves_at(&interface.name), &ACCEPT])));
        rules.push(rule([&from, &DROP]));
    }
    let hook = Some(Hook { kind: "filter", point: HookPoint::Forward, priority: 0 });
    let chains = vec![Chain { name: "forward", hook, rules }];
    Table { family: Family::Ipv6, name: scope.routing_table(), sets: Vec::new(), chains }
}
