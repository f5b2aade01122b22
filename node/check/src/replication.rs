//! Findings about replicated VMs, and about nodes that cannot hold a copy. Pure.

use std::collections::BTreeMap;

use holm_api::check::{Finding, Level};
use holm_api::replication::{COPIES, state, transport};
use holm_api::sentences::unprotected_notice;
use holm_api::text::{self, count};
use holm_api::{Node, Replication, Vm};
use holm_model::alert::AlertKind;

use crate::lists::listed;
use crate::observations::Observations;
use crate::problems::of_kind;

pub fn all(observed: &Observations) -> Vec<Finding> {
    let (vms, nodes, policy) = (&observed.vms, &observed.nodes, observed.policy.as_ref());
    let replicated: Vec<(&Vm, &Replication)> = vms
        .iter()
        .filter_map(|vm| Some((vm, vm.replication.as_deref().filter(|of| of.state != state::REMOVING)?)))
        .collect();
    let mut findings: Vec<Finding> =
        replicated.iter().filter_map(|(vm, _)| in_transition(observed, vm)).collect();
    if !replicated.is_empty() && replicated.iter().all(|(_, of)| of.survives_failure) {
        let vms = count(replicated.len(), "replicated VM");
        findings.push(finding(Level::Ok, format!("{vms} would survive the failure of a node")));
    }
    findings.extend(replicated.iter().filter_map(|(vm, of)| differences(vm, of)));
    findings.extend(replicated.first().and_then(|(_, of)| plain_text(&of.transport)));
    let lacks_node = replicated.iter().any(|(_, of)| of.refusal.is_some() && !has_two_live_nodes(of));
    let needs_wireguard = policy
        .and_then(|policy| policy.replication.as_ref())
        .is_some_and(|of| of.transport == transport::WIREGUARD);
    findings.extend(prerequisites(nodes, lacks_node, needs_wireguard));
    findings
}

fn finding(level: Level, message: String) -> Finding {
    Finding::new("copies", level, message)
}

fn has_two_live_nodes(replication: &Replication) -> bool {
    replication.copies.iter().filter(|copy| copy.node_up).count() >= COPIES as usize
}

/// A VM that is not protected and has no listed problem, for example because a copy is catching up.
fn in_transition(observed: &Observations, vm: &Vm) -> Option<Finding> {
    let (cause, id) = (unprotected_notice(vm)?, vm.id.to_string());
    let mut problems =
        of_kind(observed, AlertKind::VmUnprotected).chain(of_kind(observed, AlertKind::FailoverImpaired));
    let message = format!("{cause}. `holm vm copies show {}` has the details", vm.name);
    problems.all(|it| it.subject_id != id).then(|| finding(Level::Note, message))
}

fn differences(vm: &Vm, replication: &Replication) -> Option<Finding> {
    let last = replication.verification.as_ref().filter(|last| last.differing_bytes > 0)?;
    let (name, bytes) = (&vm.name, text::bytes(last.differing_bytes));
    let (level, next) = match last.needs_repair {
        true => (Level::Wrong, "The repair has not finished".to_owned()),
        false => (
            Level::Note,
            format!("Holm has repaired them. Run `holm vm copies verify {name}` to compare them again"),
        ),
    };
    Some(finding(
        level,
        format!("the copies of VM {name} differed in {bytes} at their latest verification. {next}"),
    ))
}

fn plain_text(name: &str) -> Option<Finding> {
    let message = match name {
        transport::PLAIN => {
            "the disks of replicated VMs cross the network in plain text. To encrypt them, run `holm access close`"
        }
        transport::TRUSTED_LINK => "the disks of replicated VMs cross the trusted link in plain text",
        _ => return None,
    };
    Some(finding(Level::Note, message.to_owned()))
}

/// Missing software is a fault only on a node that has a copy, or while a VM `lacks_node` for its second copy.
fn prerequisites(nodes: &[Node], lacks_node: bool, needs_wireguard: bool) -> Vec<Finding> {
    let mut by_cause: BTreeMap<(bool, &str), Vec<&str>> = BTreeMap::new();
    for node in nodes {
        let Some(facts) = &node.replication else { continue };
        let is_needed = lacks_node || !facts.vms.is_empty();
        for cause in facts.no_drbd.iter().chain(facts.no_wireguard.iter().filter(|_| needs_wireguard)) {
            by_cause.entry((is_needed, cause.as_str())).or_default().push(&node.name);
        }
    }
    let line = |((is_needed, cause), names): ((bool, &str), Vec<&str>)| match is_needed {
        true => finding(Level::Wrong, format!("replicated VMs cannot use {}: {cause}", listed(&names))),
        false => {
            finding(Level::Note, format!("`--copies 2` is not available on {}: {cause}", listed(&names)))
                .into_tip()
        }
    };
    by_cause.into_iter().map(line).collect()
}
