//! Keeps DNS working while the daemon is down. If no socket listens at a gateway, the kernel redirects the queries of
//! guests to another resolver. That needs no action of the daemon, so it also works after a crash.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

use super::addresses::DESTINATION;
use super::matching::{ACCEPT, DROP, REGISTER, Rule, arrives_at, compare, load, rule};
use crate::desired::{DesiredState, Network, Protocol};
use crate::names::Scope;
use crate::nft::expression::{Expression, Header, Meta, Register};
use crate::nft::table::{Chain, Family, Hook, HookPoint, Table};

const PORT: [u8; 2] = 53_u16.to_be_bytes();
/// Offset of the first label's text in a UDP query: after the headers of UDP and DNS, and the label's length.
const NAME_AT: usize = 8 + 12 + 1;
/// One comparison covers at most 16 bytes. Two are enough to recognize a domain.
const COMPARISON_BYTES: usize = 16;
const COMPARISONS: usize = 2;

/// The table is separate from the others, so that networks also work on a kernel without `nft_socket`.
pub fn table_name(scope: Scope) -> String {
    format!("{}_dns", scope.table())
}

/// The table, if a network has a resolver that its guests can reach. `of_host` are those of the host.
pub fn table(scope: Scope, wanted: &DesiredState, of_host: &[Ipv4Addr]) -> Option<Table> {
    let served = wanted.nat_networks().filter(|network| !network.ports.is_empty());
    let rules: Vec<Rule> = served.filter_map(|network| rules(scope, network, of_host)).flatten().collect();
    let hook = Some(Hook { kind: "nat", point: HookPoint::Prerouting, priority: -101 });
    (!rules.is_empty()).then(|| Table {
        family: Family::Ipv4,
        name: table_name(scope),
        sets: Vec::new(),
        chains: vec![Chain { name: "without_daemon", hook, rules }],
    })
}

fn rules(scope: Scope, network: &Network, of_host: &[Ipv4Addr]) -> Option<Vec<Rule>> {
    let gateway = network.gateway()?;
    let resolver = match network.resolvers.is_empty() {
        true => of_host.iter().copied().find(|resolver| *resolver != gateway)?,
        false => network.resolvers.iter().find_map(|resolver| match resolver.to_canonical() {
            IpAddr::V4(ip) => Some(ip),
            IpAddr::V6(_) => None,
        })?,
    };
    let query = |protocol: Protocol| {
        rule([
            &arrives_at(&scope.bridge(network.number)),
            &[load(Header::Network, DESTINATION, 4), compare(&gateway.octets())],
            &[Expression::Meta { key: Meta::Protocol, to: REGISTER }, compare(&[protocol.number()])],
            &[load(Header::Transport, 2, 2), compare(&PORT)],
        ])
    };
    let redirect = [
        Expression::Constant { value: resolver.octets().into(), to: REGISTER },
        Expression::Constant { value: PORT.into(), to: Register(1) },
        Expression::SendTo { address: REGISTER, port: Register(1), is_ipv6: false },
    ];
    let queries = [Protocol::Udp, Protocol::Tcp].map(query);
    let has_listener = [Expression::IsSocketTransparent { to: REGISTER }, compare(&[0])];
    let mut rules: Vec<Rule> = queries.iter().map(|query| rule([query, &has_listener, &ACCEPT])).collect();
    // The other resolver would deny that a VM's name exists, and guests would cache that long after the daemon is back.
    // A guest repeats a query that is dropped.
    rules.extend(names_of_vms(network).iter().map(|name| rule([&queries[0], name, &DROP])));
    rules.extend(queries.iter().map(|query| rule([query, &redirect])));
    Some(rules)
}

/// Conditions for the UDP queries that can be for a VM: the domain follows a host name of a length that is in use.
fn names_of_vms(network: &Network) -> Vec<Rule> {
    let Some(domain) = &network.domain else { return Vec::new() };
    let labels = domain.split('.').chain([""]);
    let encoded: Vec<u8> =
        labels.flat_map(|label| [label.len() as u8].into_iter().chain(label.bytes())).collect();
    let lengths: BTreeSet<usize> = network.names.iter().map(|name| name.host_name.len()).collect();
    let domain_after = |length: usize| {
        let offsets = (NAME_AT + length..).step_by(COMPARISON_BYTES);
        let parts = encoded.chunks(COMPARISON_BYTES).take(COMPARISONS).zip(offsets);
        parts
            .flat_map(|(part, at)| [load(Header::Transport, at as u8, part.len() as u8), compare(part)])
            .collect()
    };
    lengths.into_iter().map(domain_after).collect()
}
