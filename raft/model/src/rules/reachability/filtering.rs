//! The decision of an interface's security groups about the first packet of a connection.

use super::route::Crossing;
use super::steps::{Stage, Step, Verdict};
use crate::records::security_group::{Direction, Remote, Rule, has_ports, protocol_name};
use crate::rules::firewall::{self, Members};
use crate::state::replicated::State;
use crate::values::codes;

pub fn check(state: &State, direction: Direction, crossing: &Crossing<'_>, protocol: u8) -> Step {
    let stage = if direction == Direction::Egress { Stage::Egress } else { Stage::Ingress };
    if crossing.is_hidden {
        return Step::new(stage, Verdict::Unknown, codes::filter_of_other_project());
    }
    let vm = &crossing.interface.vm.name;
    let groups = crossing.interface.port.options.groups.iter();
    let groups: Vec<_> = groups.filter_map(|id| state.security_groups.get(id)).collect();
    if groups.is_empty() {
        return Step::new(stage, Verdict::Allowed, codes::filter_no_groups(vm));
    }
    let members = firewall::members(state, &mut groups.iter().flat_map(|group| group.rules.values()));
    let rules = groups.iter().flat_map(|group| group.rules.iter().map(move |(n, rule)| (*group, *n, rule)));
    let judged = rules
        .filter(|(.., rule)| rule.direction == direction && fits(rule, crossing, protocol))
        .map(|(group, number, rule)| {
            let verdict = match rule.remote {
                Remote::Any => Verdict::Allowed,
                Remote::Subnet(subnet) if subnet.prefix_len() == 0 => Verdict::Allowed,
                Remote::Subnet(subnet) => {
                    crossing.peer.map_or(Verdict::Unknown, |ip| of(subnet.contains(&ip)))
                }
                Remote::Group(id) => of(members.get(&id).is_some_and(|members| is_member(members, crossing))),
            };
            (verdict, group, number)
        });
    match judged.min_by_key(|(verdict, ..)| *verdict).filter(|(verdict, ..)| *verdict != Verdict::Blocked) {
        Some((verdict, group, number)) => {
            let code =
                if verdict == Verdict::Allowed { codes::filter_allows } else { codes::filter_may_allow };
            Step { stage, verdict, message: code(&number, &group.name, vm), rule: Some((group.id, number)) }
        }
        None => {
            let names: Vec<&str> = groups.iter().map(|group| group.name.as_str()).collect();
            let traffic = match has_ports(protocol) {
                true => codes::traffic_to_port(&protocol_name(protocol), &crossing.port),
                false => codes::traffic_of_protocol(&protocol_name(protocol)),
            };
            let peer = crossing.peer.map_or_else(codes::unknown_address, |ip| ip.to_string().into());
            let code =
                if stage == Stage::Egress { codes::filter_no_egress } else { codes::filter_no_ingress };
            Step::new(stage, Verdict::Blocked, code(vm, &names, &traffic, &peer))
        }
    }
}

fn of(is_allowed: bool) -> Verdict {
    if is_allowed { Verdict::Allowed } else { Verdict::Blocked }
}

/// Whether the rule covers the packet, whatever its other end.
fn fits(rule: &Rule, crossing: &Crossing<'_>, protocol: u8) -> bool {
    let family = crossing.family;
    let sent = Rule { protocol: Some(protocol), ..Rule::default() }.protocol_in(family);
    rule.covers(family)
        && rule.protocol_in(family).is_none_or(|wanted| Some(wanted) == sent)
        && rule.ports.is_none_or(|(first, last)| (first..=last).contains(&crossing.port))
}

fn is_member(members: &Members, crossing: &Crossing<'_>) -> bool {
    crossing.peer_mac.is_some_and(|mac| members.macs.contains(&mac))
        || crossing.peer.is_some_and(|ip| members.subnets.iter().any(|subnet| subnet.contains(&ip)))
}
