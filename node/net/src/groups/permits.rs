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
use crate::nft::ruleset::Ruleset;
use crate::nft::table::Type;
use crate::rules::addresses::{Version, in_subnet, octets};
use crate::rules::matching::{ACCEPT, Rule, rule};

const DNS_PORT: u16 = 53;

/// Subnets as one set for each prefix length. Sets of ranges are slow to load, and cannot overlap.
pub struct Subnets(Vec<(IpNet, String)>);

/// The sets by which rules recognise the members of a group.
struct MemberSets {
    subnets: Subnets,
    macs: Option<String>,
}

struct Compiler<'a> {
    taps: &'a Taps,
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
    policy: &Policy,
    filtered: &[Filtered<'_>],
    taps: &Taps,
    forwarded: &Forwarded,
) {
    let members = policy.members.iter().map(|(id, members)| (*id, MemberSets::add(table, members))).collect();
    let compiler = Compiler { taps, members };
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
            let own = of_group.iter().filter(|rule| rule.direction == direction);
            let permits: Vec<Rule> = own.flat_map(|rule| compiler.compile(rule, side, role)).collect();
            if !permits.is_empty() {
                let name = table.add_chain(format!("{}_{}", chain(side, role), id.0.simple()), None, permits);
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
    fn add(table: &mut Ruleset, members: &Members) -> Self {
        let macs = members.macs.iter().map(|mac| mac.0.to_vec());
        Self {
            macs: (!members.macs.is_empty()).then(|| table.add_set("macs", &[Type::Mac], macs)),
            subnets: Subnets::add(table, members.subnets.iter().copied()),
        }
    }
}

impl Compiler<'_> {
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
                let on_lan = is_in(&[side.tap()], &self.taps.on_lan);
                let by_mac =
                    members.macs.iter().map(|macs| rule([&is_in(&[side.peer_mac()], macs), &on_lan]));
                members.subnets.contain(version, &side.peer(version)).into_iter().chain(by_mac).collect()
            }
        }
    }
}
