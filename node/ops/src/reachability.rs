//! Answers whether a connection would pass. The model decides that; this module resolves the names and words the result.

use std::net::{IpAddr, Ipv4Addr};

use holm_api::{Reachability, ReachabilityQuery, ReachabilityStep, ReachabilityVerdict};
use holm_model::network::NetworkKind;
use holm_model::reachability::{self, Endpoint, Question, Stage, Step, Verdict};
use holm_model::security_group::{Family, TCP, has_ports, protocol_name};
use holm_model::{NetworkId, State as Model};
use holm_wording::Worded;
use ipnet::IpNet;

use super::security_groups::request::read_protocol;
use super::{Failure, Project, Result, networks};

pub fn explain(state: &Model, project: &Project, query: &ReachabilityQuery) -> Result<Reachability> {
    let protocol = query.protocol.as_deref().map_or(Ok(TCP), read_protocol)?;
    match (has_ports(protocol), query.port) {
        (true, None | Some(0)) => return Err(Failure::invalid_query("port", "must be between 1 and 65535")),
        (false, Some(_)) => {
            return Err(Failure::invalid_query("port", "requires the protocol tcp, udp or sctp"));
        }
        _ => {}
    }
    let literal = [&query.from, &query.to].into_iter().find_map(|text| text.parse::<IpAddr>().ok());
    let preferred = query.family.or(literal.map(Family::of));
    let to = endpoint(state, project, "to", &query.to, preferred)?;
    let gateway = own_gateway(state, &query.from, to, preferred)
        .filter(|_| project.find_vm(state, &query.from).is_err());
    let from = gateway.map_or_else(|| endpoint(state, project, "from", &query.from, preferred), Ok)?;
    let question = Question {
        from,
        to,
        protocol,
        port: query.port.unwrap_or_default(),
        family: family(query.family, [("from", from), ("to", to)])?,
        network: query
            .network
            .as_deref()
            .map(|name| network(state, project, name, [from, to]))
            .transpose()?,
        project: project.is_only().then(|| project.name().to_owned()),
    };
    let explanation = reachability::explain(state, &question);
    Ok(Reachability {
        verdict: verdict(explanation.verdict()),
        reason: explanation.deciding().message.worded(),
        family: question.family,
        protocol: protocol_name(protocol),
        port: query.port,
        steps: explanation.steps.iter().map(|step| shown(state, step)).collect(),
    })
}

fn endpoint(
    state: &Model,
    project: &Project,
    field: &str,
    text: &str,
    family: Option<Family>,
) -> Result<Endpoint> {
    if let Ok(address) = text.parse::<IpAddr>().map(|address| address.to_canonical()) {
        if address.is_multicast() || address == Ipv4Addr::BROADCAST {
            let message =
                "must be the address of one machine. For multicast or broadcast, name one of the receivers";
            return Err(Failure::invalid_query(field, message));
        }
        return Ok(Endpoint::Address(address));
    }
    if text.parse::<IpNet>().is_ok() {
        return Err(Failure::invalid_query(field, "must be one address, not a subnet"));
    }
    let no_vm = match project.find_vm(state, text) {
        Ok(vm) => return Ok(Endpoint::Vm(vm.id)),
        Err(failure) => failure,
    };
    let Some(node) = state.find_node(text) else { return Err(no_vm) };
    let mut addresses = reachability::addresses_of(node);
    let address = addresses.find(|address| family.is_none_or(|family| family == Family::of(*address)));
    address.map(Endpoint::Address).ok_or_else(|| {
        let (name, family) =
            (&node.name, family.map_or_else(|| "IP".to_owned(), |family| family.to_string()));
        Failure::invalid_query(
            field,
            format!("names node `{name}`, for which the cluster knows no {family} address"),
        )
        .hint("name the client's address and the VM instead, or check the node's network configuration")
    })
}

/// The gateway from which the node `name` calls the VM `to`, if it runs that VM on a `nat` network.
fn own_gateway(state: &Model, name: &str, to: Endpoint, family: Option<Family>) -> Option<Endpoint> {
    let Endpoint::Vm(vm) = to else { return None };
    let (node, holder) = (state.find_node(name)?, state.vms.get(&vm)?.claim.as_ref()?.node);
    let network = state.networks.get(&state.ports_of(vm).first()?.network)?;
    let gateway = match family {
        Some(Family::Ipv6) => IpAddr::V6(network.gateway6()?),
        _ => IpAddr::V4(network.gateway()?),
    };
    (node.id == holder && matches!(network.kind, NetworkKind::Nat { .. }))
        .then_some(Endpoint::Address(gateway))
}

fn family(mut chosen: Option<Family>, ends: [(&str, Endpoint); 2]) -> Result<Family> {
    for (field, end) in ends {
        let Endpoint::Address(address) = end else { continue };
        let wanted = *chosen.get_or_insert(Family::of(address));
        if wanted != Family::of(address) {
            return Err(Failure::invalid_query(
                field,
                format!("must have an {wanted} address, but has {address}"),
            ));
        }
    }
    Ok(chosen.unwrap_or(Family::Ipv4))
}

fn network(state: &Model, project: &Project, name: &str, ends: [Endpoint; 2]) -> Result<NetworkId> {
    let id = networks::find_usable(state, project, name)?;
    let is_on =
        |end| matches!(end, Endpoint::Vm(vm) if state.ports_of(vm).iter().any(|port| port.network == id));
    match ends.into_iter().any(is_on) {
        true => Ok(id),
        false => Err(Failure::invalid_query("network", "must be a network of one of the named VMs")),
    }
}

fn shown(state: &Model, step: &Step) -> ReachabilityStep {
    let stage = match step.stage {
        Stage::Route => "route",
        Stage::Egress => "egress",
        Stage::Ingress => "ingress",
        Stage::Condition => "condition",
    };
    let group = step.rule.and_then(|(group, _)| state.security_groups.get(&group));
    ReachabilityStep {
        stage: stage.to_owned(),
        verdict: verdict(step.verdict),
        message: step.message.worded(),
        message_code: holm_api::message::code(&step.message),
        security_group: group.map(|group| group.name.clone()),
        rule: step.rule.map(|(_, number)| number),
    }
}

fn verdict(verdict: Verdict) -> ReachabilityVerdict {
    match verdict {
        Verdict::Allowed => ReachabilityVerdict::Allowed,
        Verdict::Unknown => ReachabilityVerdict::Unknown,
        Verdict::Blocked => ReachabilityVerdict::Blocked,
    }
}
