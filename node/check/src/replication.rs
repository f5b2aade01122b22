//! Findings about replicated VMs, and about nodes that cannot hold a copy. Pure.

use std::collections::BTreeMap;

use holm_api::check::{Finding, Level};
use holm_api::replication::{COPIES, state, transport};
use holm_api::sentences::unprotected_notice;
use holm_api::text::{self, count};
use holm_api::{ClusterPolicy, Node, Replication, Vm};
use holm_model::alert::AlertKind;

use crate::lists::listed;

pub fn all(vms: &[Vm], nodes: &[Node], policy: Option<&ClusterPolicy>) -> Vec<Finding> {
    let replicated: Vec<(&Vm, &Replication)> = vms
        .iter()
        .filter_map(|vm| Some((vm, vm.replication.as_deref().filter(|of| of.state != state::REMOVING)?)))
        .collect();
    let mut findings: Vec<Finding> = replicated.iter().filter_map(|(vm, of)| unprotected(vm, of)).collect();
    if findings.is_empty() && !replicated.is_empty() {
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

/// A resynchronisation ends without an operator, so it is only a note.
fn unprotected(vm: &Vm, replication: &Replication) -> Option<Finding> {
    let level = if replication.state == state::RESYNCHRONISING { Level::Note } else { Level::Wrong };
    let (cause, next) = (unprotected_notice(vm)?, next_step(replication));
    Some(
        finding(level, format!("{cause}. {next}`holm vm copies show {}` has the details", vm.name))
            .about(AlertKind::VmUnprotected, &vm.name)
            .about(AlertKind::FailoverImpaired, &vm.name),
    )
}

/// The next step as a sentence, with a space after it. In the other states, the reason contains the next step.
fn next_step(replication: &Replication) -> &'static str {
    let copies = &replication.copies;
    match () {
        () if replication.state != state::DEGRADED => "",
        () if copies.iter().any(|copy| !copy.node_up) => {
            "Start that node or repair its network link. Replace it if it is permanently lost. "
        }
        () if copies.iter().any(|copy| copy.problem.is_some()) => {
            "Fix that, and Holm then repairs the copy. "
        }
        () if replication.refusal.is_some() => "Fix that on one node, or add a node. ",
        () => "",
    }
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
