//! Records the flows of accepted packets, and limits how many a tap can add and for how long they are kept.

use std::time::Duration;

use super::flows::{ACK, FIN, Flows, Kind, RST, SYN, has_only, is_echo, tcp_flags};
use super::packet::{Field, Mark, Role, Side, VERSIONS, is_version, jump, load_key, protocol, types};
use crate::nft::expression::{Expression, SetChange};
use crate::nft::ruleset::Ruleset;
use crate::nft::table::Type;
use crate::rules::matching::{DROP, Rule, rule};

/// The idle time after which a flow is forgotten, unless it is an established TCP connection.
const BRIEF: SetChange = SetChange::Update(Duration::from_secs(120));
const ESTABLISHED: SetChange = SetChange::Update(Duration::from_secs(5 * 24 * 3600));
/// Records a connection that was not seen from its start, without shortening the life of a known one.
const ADOPTED: SetChange = SetChange::Add(Duration::from_secs(120));
/// The time after FIN or RST in which acknowledgements do not make a connection established again.
const CLOSING: SetChange = SetChange::Update(Duration::from_secs(10));
/// The time for which packets of a flow pass without being checked against unchanged rules.
const CACHED: SetChange = SetChange::Add(Duration::from_secs(2));
const FRAGMENTED: SetChange = SetChange::Update(Duration::from_secs(2));

/// The flows of one kind and IP version that a node can record. The kernel allocates only those in use.
const MANY: u32 = 1 << 20;
const FEW: u32 = 1 << 16;
/// The new flows of one tap. At this rate, its brief flows take a quarter of a set.
const NEW_FLOWS: SetChange = SetChange::Throttle { per_second: 2_000, burst: 10_000 };
const RATES: &str = "rates";
/// The taps for which a flow could not be recorded within the last minute.
pub const OVERFLOWS: &str = "overflows";
const OVERFLOWED: SetChange = SetChange::Update(Duration::from_secs(60));

fn change(key: &[Field], set: &str, change: SetChange) -> Rule {
    rule([&load_key(key), &[Expression::Change { set: set.to_owned(), change }]])
}

impl Flows {
    fn add_sets(self, table: &mut Ruleset) {
        let key = |kind| types(&self.key(kind, Role::Client, &self.headers()));
        for kind in Kind::ALL {
            table.add_dynamic_set(self.set(kind.name()), key(kind), MANY);
        }
        for kind in [Kind::Tcp, Kind::Udp] {
            table.add_dynamic_set(self.cache(kind), types(&self.cache_key()), FEW);
        }
        table.add_dynamic_set(self.set("closing"), key(Kind::Tcp), MANY);
        table.add_dynamic_set(self.chain("fragments"), types(&self.fragment_key()), MANY);
    }

    /// Records a packet that the rules have allowed.
    fn record(self, role: Role) -> Vec<Rule> {
        let key = |kind, role| self.key(kind, role, &self.headers());
        let is = |kind: Kind| kind.matches(self.version, &protocol());
        let flow = |kind: Kind, how| change(&key(kind, role), &self.set(kind.name()), how);
        let if_unknown = |action: &[Expression]| {
            Kind::ALL.map(|kind| {
                let is_ping =
                    if kind == Kind::Echo { is_echo(self.version, role).to_vec() } else { Rule::new() };
                let is_unknown = [Expression::Find { set: self.set(kind.name()), is_inverted: true }];
                rule([&is(kind), &is_ping, &load_key(&key(kind, role)), &is_unknown, action])
            })
        };
        let (tcp, closing) = (is(Kind::Tcp), self.set("closing"));
        let close = |how| change(&key(Kind::Tcp, role), &closing, how);
        let ends = tcp_flags().has_any(&[FIN | RST]);
        let mut rules = if_unknown(&rule([&change(&[self.side.tap()], RATES, NEW_FLOWS), &DROP])).to_vec();
        rules.extend([
            rule([&tcp, &ends, &flow(Kind::Tcp, BRIEF), &close(CLOSING)]),
            rule([&tcp, &has_only(ACK), &flow(Kind::Tcp, ADOPTED)]),
            rule([&is(Kind::Udp), &flow(Kind::Udp, BRIEF)]),
            rule([&is(Kind::Sctp), &flow(Kind::Sctp, BRIEF)]),
            rule([&is(Kind::Echo), &is_echo(self.version, role), &flow(Kind::Echo, BRIEF)]),
            rule([&is(Kind::Other), &flow(Kind::Other, BRIEF)]),
        ]);
        if role == Role::Client {
            let opposite = change(&key(Kind::Tcp, Role::Server), &self.set("tcp"), SetChange::Delete);
            rules.push(rule([
                &tcp,
                &has_only(SYN),
                &opposite,
                &close(SetChange::Delete),
                &flow(Kind::Tcp, BRIEF),
            ]));
        } else {
            // Only the server makes a connection established. The SYN-ACK of a guest does not, because a flood of SYNs
            // from forged addresses would then fill the set for days.
            let confirms = tcp_flags().masked(&[FIN | RST | ACK | self.side.pick(SYN, 0)], &[ACK]);
            let is_open = [Expression::Find { set: closing.clone(), is_inverted: true }];
            let key = load_key(&key(Kind::Tcp, role));
            rules.push(rule([&tcp, &confirms, &key, &is_open, &flow(Kind::Tcp, ESTABLISHED)]));
        }
        rules.extend(if_unknown(&change(&[self.side.tap()], OVERFLOWS, OVERFLOWED)));
        rules
    }

    /// Lets the next packets of the flow pass without the rules.
    fn cache_rules(self) -> [Rule; 2] {
        [(Kind::Tcp, &has_only(ACK)[..]), (Kind::Udp, &[])].map(|(kind, condition)| {
            let is_kind = kind.matches(self.version, &protocol());
            rule([&is_kind, condition, &change(&self.cache_key(), &self.cache(kind), CACHED)])
        })
    }
}

/// Adds the sets of one side, and returns the chain that records marked packets in them.
pub fn add(table: &mut Ruleset, side: Side, edition: u64) -> String {
    let mut rules = Vec::new();
    for set in [RATES, OVERFLOWS] {
        table.add_dynamic_set(set.to_owned(), vec![Type::Interface], FEW);
    }
    for version in VERSIONS {
        let (flows, matches) = (Flows { side, version, edition }, is_version(version));
        flows.add_sets(table);
        let fragment = change(&flows.fragment_key(), &flows.chain("fragments"), FRAGMENTED);
        rules.push(rule([&matches, &flows.is_first_fragment(), &fragment]));
        for role in Role::BOTH {
            let chain =
                table.add_chain(flows.chain(&format!("record_{}", role.name())), None, flows.record(role));
            rules.push(rule([&role.mark().is_set(), &matches, &jump(&chain)]));
            rules.extend(flows.cache_rules().map(|cache| rule([&role.mark().is_set(), &matches, &cache])));
        }
    }
    rules.push(Mark::clear().to_vec());
    table.add_chain(format!("{}_record", side.name()), None, rules)
}
