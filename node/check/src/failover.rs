//! Findings about obstacles to failover: fences, freezes and missing watchdogs. Pure.

use holm_api::check::{Finding, Level};
use holm_api::sentences::freeze_state;
use holm_api::text::{self, count};
use holm_api::{Availability, Node};

use crate::lists::listed;
use crate::observations::Observations;

/// Time for an election and a decision, after the time at which a node should be fenced.
const SLACK_MS: i64 = 10_000;
/// The capability that a node reports when its watchdog resets it in time.
const WATCHDOG: &str = "watchdog";

pub fn all(observed: &Observations) -> Vec<Finding> {
    let mut findings: Vec<Finding> =
        observed.nodes.iter().filter_map(|node| fenced(observed, node)).collect();
    findings.extend(silent(observed));
    findings.extend(frozen(observed));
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

/// The list of problems has a node that is down, and one whose fence does not end.
fn fenced(observed: &Observations, node: &Node) -> Option<Finding> {
    let fence = node.fence.as_ref()?;
    let since = observed.now.age(&fence.since);
    let lost = count(fence.lost.len(), "VM");
    Some(finding(
        Level::Note,
        format!("{} has been fenced for {since}. It lost {lost} to failover", node.name),
    ))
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
