//! Findings about obstacles to failover: fences, freezes, too few nodes, and VMs that do not fit on another node. Pure.

use holm_api::check::{Finding, Level};
use holm_api::sentences::freeze_state;
use holm_api::text::{self, count};
use holm_api::{Availability, Node, VmStatus};

use crate::lists::listed;
use crate::observations::Observations;

/// Time for an election and a decision, after the time at which a node should be fenced.
const SLACK_MS: i64 = 10_000;
/// A node that answers reports within this time which VMs run there, and its fence ends.
const LIFTED_MS: i64 = 60_000;
/// The capability that a node reports when its watchdog resets it in time.
const WATCHDOG: &str = "watchdog";
/// Fencing needs a majority, also after the loss of any one node.
const NODES_MIN: usize = 3;

pub fn all(observed: &Observations) -> Vec<Finding> {
    let mut findings: Vec<Finding> =
        observed.nodes.iter().filter_map(|node| fenced(observed, node)).collect();
    findings.extend(silent(observed));
    findings.extend(frozen(observed));
    findings.extend(too_few(observed));
    findings.extend(waiting(observed));
    findings.extend(unguarded(observed));
    if findings.is_empty() {
        findings.push(finding(Level::Ok, "no node is fenced, and no VM is waiting to fail over"));
    }
    findings
}

fn finding(level: Level, message: impl Into<String>) -> Finding {
    Finding::new("failover", level, message)
}

fn since_ms(observed: &Observations, at: &holm_api::Timestamp) -> i64 {
    text::unix_ms(at).map_or(0, |at| observed.now.0 - at)
}

/// A fence of a silent node is only a note, since the silence is reported already. A fence of a node that answers
/// should end soon.
fn fenced(observed: &Observations, node: &Node) -> Option<Finding> {
    let fence = node.fence.as_ref()?;
    let since = observed.now.age(&fence.since);
    let lost = count(fence.lost.len(), "VM");
    Some(match node.up && since_ms(observed, &node.up_changed_at) > LIFTED_MS {
        true => finding(
            Level::Wrong,
            format!(
                "{} responds, but has been fenced for {since}. It has not confirmed that its former \
                 failover VMs are off",
                node.name
            ),
        ),
        false => finding(
            Level::Note,
            format!("{} has been fenced for {since}. It lost {lost} to failover", node.name),
        ),
    })
}

/// When many nodes fall silent together, the network is the likelier cause: an operator must decide the rest.
fn silent(observed: &Observations) -> Option<Finding> {
    let policy = observed.policy.as_ref().filter(|policy| policy.failover_possible)?;
    if observed.quorum.is_err() || frozen(observed).is_some() {
        return None;
    }
    let fence_after_ms = i64::try_from(policy.fence_after_ms).unwrap_or(i64::MAX).saturating_add(SLACK_MS);
    let names: Vec<&str> = observed
        .nodes
        .iter()
        .filter(|node| !node.up && node.fence.is_none() && node.maintenance.is_none())
        .filter(|node| holds_failover(observed, node))
        .filter(|node| since_ms(observed, &node.up_changed_at) > fence_after_ms)
        .map(|node| node.name.as_str())
        .collect();
    if names.is_empty() {
        return None;
    }
    let message = format!(
        "no response from {} for more than {} s, but Holm fences at most {} at a time. Check the network. \
         If the machines are off, run `holm vm evacuate NAME --confirm-node-off`",
        listed(&names),
        policy.fence_after_ms / 1000,
        policy.fences_at_once
    );
    Some(finding(Level::Wrong, message))
}

fn frozen(observed: &Observations) -> Option<Finding> {
    let freeze = observed.cluster.as_ref()?.freeze.as_ref()?;
    let reason = freeze.reason.as_ref().map(|reason| format!(" ({reason})")).unwrap_or_default();
    let state = freeze_state(freeze, observed.now);
    Some(finding(Level::Note, format!("the failover freeze{reason} is {state}")))
}

fn too_few(observed: &Observations) -> Option<Finding> {
    let failover = observed.vms.iter().filter(|vm| vm.availability == Availability::Failover).count();
    if failover == 0 || observed.nodes.is_empty() || observed.nodes.len() >= NODES_MIN {
        return None;
    }
    let (vms, nodes) = (count(failover, "failover VM"), count(observed.nodes.len(), "node"));
    Some(finding(
        Level::Wrong,
        format!("the cluster has {vms} but only {nodes}. Failover needs at least {NODES_MIN} nodes"),
    ))
}

/// Shim and daemon enforce leases. If somebody stops both, or a VMM is stuck in the kernel, only a watchdog ends it in
/// time.
fn unguarded(observed: &Observations) -> Option<Finding> {
    let guarded = |node: &&Node| node.capabilities.contains_key(WATCHDOG);
    let runs_failover = |node: &&Node| holds_failover(observed, node);
    // Operators without any watchdog have decided so; those with some may have forgotten other nodes.
    observed.nodes.iter().find(guarded)?;
    let names: Vec<&str> = observed
        .nodes
        .iter()
        .filter(|node| !guarded(node) && runs_failover(node))
        .map(|node| node.name.as_str())
        .collect();
    (!names.is_empty()).then(|| {
        let message = format!(
            "no watchdog is enabled on {}. A failover VM there can outlive its lease if both holmd and its \
             shim are suspended. Run `holmd watchdog --enable` there",
            listed(&names)
        );
        finding(Level::Note, message)
    })
}

fn holds_failover(observed: &Observations, node: &Node) -> bool {
    observed
        .vms
        .iter()
        .any(|vm| vm.node_id == Some(node.id) && vm.availability_in_force == Some(Availability::Failover))
}

fn waiting(observed: &Observations) -> Vec<Finding> {
    let waiting = |refused: bool| {
        let which = observed.vms.iter().filter(move |vm| {
            vm.status == VmStatus::Build
                && vm.node.is_none()
                && vm.recovery.failing_over
                && vm.refusals.is_empty() != refused
        });
        which.map(|vm| vm.name.as_str()).collect::<Vec<_>>()
    };
    let mut findings = Vec::new();
    let nowhere = waiting(true);
    if !nowhere.is_empty() {
        let message = format!(
            "{} could not fail over, because no other node fits: {}. Run `holm vm explain NAME` to see why",
            count(nowhere.len(), "VM"),
            listed(&nowhere)
        );
        findings.push(finding(Level::Wrong, message));
    }
    let placed_soon = waiting(false);
    if !placed_soon.is_empty() {
        let message = format!("these VMs are failing over to another node: {}", listed(&placed_soon));
        findings.push(finding(Level::Note, message));
    }
    findings
}
