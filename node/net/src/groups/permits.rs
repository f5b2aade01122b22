//! The rules of the security groups, as chains that accept the packets of allowed connections.
//!
//! Replies are checked too, with their addresses and ports reversed. A connection therefore ends as soon as no rule
//! allows it, and no state has to be deleted.

use std::collections::{BTreeMap, BTreeSet};

use holm_model::SecurityGroupId;
use holm_model::firewall::{Members, Policy};
use holm_model::security_group::{self, Direction, Family, ICMP, Remote, TCP, UDP};
use ipnet::IpNet;

use super::packet::{Field, Role, Side, VERSIONS, find, is_in, is_version, jump, protocol};
use super::published::Forwarded;
use super::taps::{self, Filtered, Taps};
use crate::nft::ruleset::{Ruleset, hash};
use crate::nft::table::Type;
use crate::rules::addresses::{Version, in_subnet, octets};
use crate::rules::matching::{ACCEPT, Rule, rule};

const DNS_PORT: u16 = 53;
/// The average number of a group's rules in one chain. The kernel takes long to load a rule, and a change loads a whole
/// chain again.
const RULES_PER_CHAIN: u64 = 32;

/// Subnets as one set for each prefix length. Sets of ranges are slow to load, and cannot overlap.
#[derive(Hash)]
pub struct Subnets(Vec<(IpNet, String)>);

/// The sets by which rules recognise the members of a group.
#[derive(Hash)]
struct MemberSets {
    subnets: Subnets,
    /// The members' MACs, and the taps on which they count.
    macs: Option<[String; 2]>,
}

struct Compiler<'a> {
    /// The table that was loaded last.
    earlier: Option<&'a Ruleset>,
    members: BTreeMap<SecurityGroupId, MemberSets>,
}

/// The chain that accepts a packet on this side if the rules allow `role` to send it.
pub fn chain(side: Side, role: Role) -> String {
    format!("{}_{}", side.name(), role.name())
}

pub fn family(version: Version) -> Family {
    version.pick(Family::Ipv4, Family::Ipv6)
}

/// Adds the four chains of [`chain`], and those of the groups.
pub fn add(
    table: &mut Ruleset,
    earlier: Option<&Ruleset>,
    policy: &Policy,
    filtered: &[Filtered<'_>],
    taps: &Taps,
    forwarded: &Forwarded,
) {
    let members =
        policy.members.iter().map(|(id, members)| (*id, MemberSets::add(table, members, taps))).collect();
    let compiler = Compiler { earlier, members };
    let mut users: BTreeMap<SecurityGroupId, Vec<&Filtered<'_>>> = BTreeMap::new();
    for interface in filtered {
        interface.port.options.groups.iter().for_each(|id| users.entry(*id).or_default().push(interface));
    }
    let groups: Vec<_> = users
        .into_iter()
        .filter_map(|(id, users)| {
            Some((id, policy.rules.get(&id)?, taps::add_set(table, "taps", users.into_iter())))
        })
        .collect();
    for (side, role) in Side::BOTH.into_iter().flat_map(|side| Role::BOTH.map(|role| (side, role))) {
        let is_ingress = (side == Side::ToGuest) == (role == Role::Client);
        let direction = if is_ingress { Direction::Ingress } else { Direction::Egress };
        let mut rules = vec![role.mark().set().to_vec()];
        rules.extend(if is_ingress { forwarded.permits(side, role, taps) } else { dns(side, role, taps) });
        for (id, of_group, users) in &groups {
            let own: Vec<_> = of_group.iter().filter(|rule| rule.direction == direction).collect();
            if !own.is_empty() {
                let name = compiler.add_group(
                    table,
                    format!("{}_{}", chain(side, role), id.0.simple()),
                    &own,
                    side,
                    role,
                );
                rules.push(rule([&is_in(&[side.tap()], users), &jump(&name)]));
            }
        }
        table.add_chain(chain(side, role), None, rules);
    }
}

fn dns(side: Side, role: Role, taps: &Taps) -> Vec<Rule> {
    let is_dns = role.server_port().is(&DNS_PORT.to_be_bytes());
    let of_version = |version| {
        let to_gateway = rule([&is_version(version), &taps.is_gateway(side, version)]);
        [UDP, TCP].map(|number| rule([&protocol().is(&[number]), &is_dns, &to_gateway, &ACCEPT]))
    };
    VERSIONS.into_iter().flat_map(of_version).collect()
}

impl Subnets {
    pub fn add(table: &mut Ruleset, subnets: impl Iterator<Item = IpNet>) -> Self {
        let mut by_length: BTreeMap<(bool, u8), BTreeSet<IpNet>> = BTreeMap::new();
        for subnet in subnets {
            by_length.entry((subnet.addr().is_ipv6(), subnet.prefix_len())).or_default().insert(subnet);
        }
        let sets = by_length.into_values().filter_map(|subnets| {
            let (sample, elements) =
                (*subnets.first()?, subnets.iter().map(|subnet| octets(subnet.network())));
            Some((sample, table.add_set("addresses", &[Version::of(sample.addr()).kind()], elements)))
        });
        Self(sets.collect())
    }

    /// Conditions of which one holds if `address` is in one of the subnets.
    pub fn contain(&self, version: Version, address: &Field) -> Vec<Rule> {
        let sets = self.0.iter().filter(|(sample, _)| Version::of(sample.addr()) == version);
        sets.map(|(sample, set)| rule([&address.bits(&octets(sample.netmask())), &find(set)])).collect()
    }
}

impl MemberSets {
    fn add(table: &mut Ruleset, members: &Members, taps: &Taps) -> Self {
        let macs = members.macs.iter().map(|mac| mac.0.to_vec());
        Self {
            macs: (!members.macs.is_empty())
                .then(|| [table.add_set("macs", &[Type::Mac], macs), taps.on_lan.clone()]),
            subnets: Subnets::add(table, members.subnets.iter().copied()),
        }
    }
}

impl Compiler<'_> {
    /// Adds the chain of one group. Many rules are divided among further chains at places that depend only on the rules
    /// themselves, so a new or a removed rule leaves the other chains as they are.
    fn add_group(
        &self,
        table: &mut Ruleset,
        name: String,
        rules: &[&security_group::Rule],
        side: Side,
        role: Role,
    ) -> String {
        let digests: Vec<_> = rules.iter().map(|rule| (*rule, self.digest(rule))).collect();
        let parts: Vec<_> =
            digests.split_inclusive(|(_, digest)| digest.is_multiple_of(RULES_PER_CHAIN)).collect();
        let mut add = |name: &dyn Fn(u64) -> String, part: &[(&security_group::Rule, u64)]| {
            let digest = hash(&Vec::from_iter(part.iter().map(|(_, digest)| digest)));
            let compile = || part.iter().flat_map(|(rule, _)| self.compile(rule, side, role)).collect();
            table.derive_chain(name(digest), digest, self.earlier, compile)
        };
        if rules.len() as u64 <= RULES_PER_CHAIN {
            return add(&|_| name.clone(), &digests);
        }
        let jumps = parts
            .iter()
            .map(|part| jump(&add(&|digest| format!("{name}_{digest:016x}"), part)).to_vec())
            .collect();
        table.add_chain(name, None, jumps)
    }

    /// A hash of everything that the compiled rule depends on.
    fn digest(&self, rule: &security_group::Rule) -> u64 {
        let remote = match rule.remote {
            Remote::Any => (None, None),
            Remote::Subnet(subnet) => (Some(subnet), None),
            Remote::Group(id) => (None, Some(self.members.get(&id))),
        };
        hash(&(rule.family, rule.protocol, rule.ports, remote))
    }

    fn compile(&self, source: &security_group::Rule, side: Side, role: Role) -> Vec<Rule> {
        let ports = source
            .ports
            .map(|(first, last)| role.server_port().is_between(&first.to_be_bytes(), &last.to_be_bytes()));
        let service = |version| {
            let protocol = source.protocol_in(family(version)).map(|number| protocol().is(&[number]));
            protocol.iter().chain(&ports).flatten().cloned().collect::<Rule>()
        };
        if source.family.is_none() && source.remote == Remote::Any && source.protocol != Some(ICMP) {
            return vec![rule([&service(Version::V4), &ACCEPT])];
        }
        let mut rules = Vec::new();
        for version in VERSIONS.into_iter().filter(|version| source.covers(family(*version))) {
            for peer in self.peers(source.remote, side, version) {
                rules.push(rule([&is_version(version), &service(version), &peer, &ACCEPT]));
            }
        }
        rules
    }

    /// Conditions of which one holds if the other end is `remote`.
    fn peers(&self, remote: Remote, side: Side, version: Version) -> Vec<Rule> {
        match remote {
            Remote::Any => vec![Rule::new()],
            Remote::Subnet(subnet) => vec![in_subnet(side.peer_offset(version), subnet, true).to_vec()],
            Remote::Group(id) => {
                let Some(members) = self.members.get(&id) else { return Vec::new() };
                let by_mac = members.macs.iter().map(|[macs, on_lan]| {
                    rule([&is_in(&[side.peer_mac()], macs), &is_in(&[side.tap()], on_lan)])
                });
                members.subnets.contain(version, &side.peer(version)).into_iter().chain(by_mac).collect()
            }
        }
    }
}
