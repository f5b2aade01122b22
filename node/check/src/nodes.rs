//! The findings about single nodes.

use std::collections::BTreeMap;

use holm_api::check::{Finding, Level};
use holm_api::sentences::guest_limits;
use holm_api::text::count;
use holm_api::{HypervisorKind, Node};
use holm_model::alert::AlertKind;
use holm_model::condition::{NO_SMART_DATA, problem_kind};

use crate::lists::{each_or_ok, listed};
use crate::observations::Observations;
use crate::problems::{confirming, of_kind};

pub fn endpoints(observed: &Observations) -> Vec<Finding> {
    if observed.endpoints.is_empty() {
        return Vec::new();
    }
    let wrong = observed.endpoints.iter().filter_map(|(endpoint, answer)| {
        let why = answer.as_ref().err()?;
        // A node that does not answer is reported once, below.
        let of_node = observed.nodes.iter().zip(&observed.responses).find(|(node, (_, answer))| {
            let address = endpoint.split_once("://").map(|(_, address)| address);
            answer.is_err() && address == Some(node.api_addr.as_str())
        });
        let level = if of_node.is_some() { Level::Note } else { Level::Wrong };
        Some(Finding::new("endpoints", level, format!("{endpoint}: {why}")))
    });
    each_or_ok("endpoints", wrong.collect(), format!("{0} of {0} respond", observed.endpoints.len()))
}

pub fn nodes(observed: &Observations) -> Vec<Finding> {
    let mut wrong = Vec::new();
    for (node, (name, answer)) in observed.nodes.iter().zip(&observed.responses) {
        let down = of_kind(observed, AlertKind::NodeDown).find(|it| it.subject_id == node.id.to_string());
        let message = match answer {
            Err(why) if node.maintenance.is_some() => {
                let message =
                    format!("{name} is in maintenance, and does not respond at {}: {why}", node.api_addr);
                wrong.push(confirming(Finding::new("nodes", Level::Note, message), down));
                continue;
            }
            Err(why) => format!("{name} does not respond at {}: {why}", node.api_addr),
            Ok(_) if !node.up && observed.quorum.is_ok() => {
                format!("{name} responds to {}, but not to the leader", observed.observer)
            }
            Ok(answer) if answer.health.node != *name => {
                format!("{name} is expected at {}, but {} responds there", node.api_addr, answer.health.node)
            }
            Ok(answer) if !answer.health.ready => {
                let why = answer.health.reason.as_deref().unwrap_or("no reason was reported");
                let message = format!("{name} is not ready: {why}");
                // Without a quorum no node is ready, which is reported below.
                let level = if observed.quorum.is_ok() { Level::Wrong } else { Level::Note };
                wrong.push(Finding::new("nodes", level, message));
                continue;
            }
            Ok(_) => {
                wrong.extend(closed(node));
                continue;
            }
        };
        wrong.push(confirming(Finding::new("nodes", Level::Wrong, message), down));
    }
    if observed.nodes.is_empty() {
        wrong.push(Finding::unknown("nodes", Level::Wrong, "cannot read the list of nodes"));
    }
    each_or_ok("nodes", wrong, format!("{0} of {0} up", observed.nodes.len()))
}

/// A node that an operator cordoned or is draining.
fn closed(node: &Node) -> Option<Finding> {
    let why = || node.disabled_reason.as_deref().unwrap_or("no reason given");
    let message = match &node.drain {
        Some(drain) if !drain.done => {
            let left = drain.left_failover.len() + drain.left_pinned.len();
            format!("is being drained, with {} left", count(left, "VM"))
        }
        Some(_) => "is drained".to_owned(),
        None if node.enabled => return None,
        None => format!("is cordoned: {}", why()),
    };
    Some(Finding::new("nodes", Level::Note, format!("{} {message}", node.name)))
}

pub fn hypervisors(observed: &Observations) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut simulated: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    let mut working: BTreeMap<&str, Vec<&holm_api::Node>> = BTreeMap::new();
    for node in observed.nodes.iter().filter(|node| !node.witness) {
        match &node.hypervisor {
            None => {
                let message = format!("{} has not reported its hypervisor yet", node.name);
                findings.push(Finding::unknown("hypervisors", Level::Wrong, message));
            }
            Some(found) if found.kind == HypervisorKind::Simulated => {
                simulated.entry(&found.reason).or_default().push(&node.name);
            }
            Some(found) if !found.reason.is_empty() => {
                let message = format!("Cloud Hypervisor cannot run on {}: {}", node.name, found.reason);
                // The node's condition `KvmMissing` is the problem.
                findings.push(Finding::new("hypervisors", Level::Note, message));
            }
            Some(found) => {
                working.entry(&found.version).or_default().push(node);
            }
        }
    }
    for (reason, nodes) in simulated {
        let message = format!("VMs on {} are simulated and run no guests: {reason}", nodes.join(", "));
        findings.push(Finding::new("hypervisors", Level::Note, message));
    }
    let differences = crate::hypervisor_builds::differences(&working);
    findings.extend(differences.into_iter().map(|message| Finding::new("hypervisors", Level::Note, message)));
    let versions = working.into_keys().collect::<Vec<_>>().join(", ");
    each_or_ok("hypervisors", findings, format!("cloud-hypervisor {versions}"))
}

/// The conditions that are not problems: harmless ones, and the outdated ones of nodes that are down.
pub fn conditions(observed: &Observations) -> Vec<Finding> {
    let notes = observed.nodes.iter().flat_map(|node| {
        let conditions = node.conditions.iter().filter(|(name, _)| !node.up || problem_kind(name).is_none());
        conditions.map(|(name, condition)| {
            Finding::new("conditions", Level::Note, format!("{}: {name}: {}", node.name, condition.message))
        })
    });
    each_or_ok("conditions", notes.collect(), "none".into())
}

pub fn without_smart_data(observed: &Observations) -> Vec<Finding> {
    let mut by_cause: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for node in &observed.nodes {
        if let Some(cause) = node.capabilities.get(NO_SMART_DATA) {
            by_cause.entry(cause).or_default().push(&node.name);
        }
    }
    by_cause
        .iter()
        .map(|(cause, nodes)| Finding::unknown("smart", Level::Note, format!("{}: {cause}", listed(nodes))))
        .collect()
}

/// Features that guests lack, each once for all nodes concerned.
pub fn limits(observed: &Observations) -> Vec<Finding> {
    let mut by_limit: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for node in observed.nodes.iter().filter(|node| !node.witness) {
        guest_limits(node).into_iter().for_each(|limit| by_limit.entry(limit).or_default().push(&node.name));
    }
    let finding = |(limit, nodes): (String, Vec<&str>)| {
        Finding::new("guests", Level::Note, format!("{}: {limit}", listed(&nodes)))
    };
    by_limit.into_iter().map(finding).collect()
}
