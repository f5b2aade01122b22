//! Confines the inner addresses of the WireGuard mesh to its interface.

use ipnet::Ipv4Net;

use super::addresses::{DESTINATION, SOURCE, in_subnet, is_ipv4};
use super::matching::{ACCEPT, DROP, comes_through, leaves_through, rule};
use crate::names::{MESHES, Scope};
use crate::nft::table::{Chain, Family, Hook, HookPoint, Table};

/// The name with its terminator, so that no longer name matches.
const LOOPBACK: &str = "lo\0";

/// The table that guards `subnet`. It also drops the packets of guests, which this host would route into the tunnel.
pub fn table(scope: Scope, subnet: Ipv4Net) -> Table {
    let [from_inside, to_inside] = [SOURCE, DESTINATION].map(|offset| in_subnet(offset, subnet, true));
    let arriving = vec![
        rule([&comes_through(MESHES), &is_ipv4(), &to_inside, &ACCEPT]),
        rule([&comes_through(MESHES), &DROP]),
        rule([&comes_through(LOOPBACK), &ACCEPT]),
        rule([&is_ipv4(), &to_inside, &DROP]),
        rule([&is_ipv4(), &from_inside, &DROP]),
    ];
    let leaving = vec![
        rule([&leaves_through(MESHES), &ACCEPT]),
        rule([&leaves_through(LOOPBACK), &ACCEPT]),
        rule([&is_ipv4(), &to_inside, &DROP]),
    ];
    let chain = |name, point, priority, rules| Chain {
        name,
        hook: Some(Hook { kind: "filter", point, priority }),
        rules,
    };
    let chains = vec![
        chain("arriving", HookPoint::Prerouting, -300, arriving),
        chain("leaving", HookPoint::Postrouting, 300, leaving),
    ];
    Table { family: Family::Inet, name: scope.mesh_table(), sets: Vec::new(), chains }
}
