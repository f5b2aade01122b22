//! Turns the responses of all nodes into findings, without I/O.

use std::collections::BTreeMap;

use holm_model::alert::AlertKind;
use holm_model::condition::{NO_SMART_DATA, problem_kind};

use super::observations::Observations;
use super::{Finding, Level, failover, recovery};
use crate::sentences::{guest_limits, upgrade_state};
use crate::text::count;
use crate::vm::Power;
use crate::{AccessMode, Health, HypervisorKind, Node, Role, Vm, VmStatus};

/// Clocks further apart than this make ages and time-outs wrong. `Date` has whole seconds.
const CLOCK_LIMIT_MS: i64 = 2_000;

/// Shown for a node that reports no leader. It is not a valid name of a node.
const NO_LEADER: &str = "no leader";

/// Evaluates every check.
pub fn all(observed: &Observations) -> Vec<Finding> {
    let mut findings = Vec::new();
    findings.extend(endpoints(observed));
    findings.extend(nodes(observed));
    findings.extend(membership(observed));
    findings.push(quorum(observed));
    findings.push(leader(observed));
    findings.push(versions(observed));
    findings.push(states(observed));
    findings.push(clocks(observed));
    findings.extend(hypervisors(observed));
    findings.extend(conditions(observed));
    let shutdown = observed.cluster.as_ref().and_then(|cluster| cluster.shutdown.clone());
    findings.extend(shutdown.map(|progress| Finding::new("shutdown", Level::Note, progress)));
    findings.extend(limits(observed));
    findings.extend(without_smart_data(observed));
    findings.extend(failover::all(observed));
    findings.extend(recovery::all(observed));
    findings.extend(super::replication::all(&observed.vms, &observed.nodes, observed.policy.as_ref()));
    findings.extend(super::disks::differences(observed));
    findings.extend(vms(observed));
    findings.extend(super::restores::unfinished(observed));
    findings.extend(super::alerts::failing_targets(observed));
    findings.extend(super::backups::all(observed));
    findings.extend(super::snapshots::failing_schedules(observed));
    findings.extend(access(observed));
    findings.extend(cells(observed));
    findings.extend(
        observed.warnings.iter().map(|warning| Finding::new("scheduler", Level::Note, warning.clone())),
    );
    for (check, cause) in &observed.unread {
        findings.retain(|it| it.check != *check || it.level != Level::Ok);
        findings.push(Finding::unknown(
            check,
            Level::Wrong,
            format!("could not find out: {cause}. Repeat the check"),
        ));
    }
    super::merge::with_problems(findings, observed.problems.as_ref())
}

/// One `ok` for all, or one finding for each fault.
fn each_or_ok(check: &'static str, wrong: Vec<Finding>, ok: String) -> Vec<Finding> {
    if wrong.is_empty() { vec![Finding::new(check, Level::Ok, ok)] } else { wrong }
}

fn endpoints(observed: &Observations) -> Vec<Finding> {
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

fn nodes(observed: &Observations) -> Vec<Finding> {
    let mut wrong = Vec::new();
    for (node, (name, answer)) in observed.nodes.iter().zip(&observed.responses) {
        let message = match answer {
            Err(why) if node.maintenance.is_some() => {
                let message =
                    format!("{name} is in maintenance, and does not respond at {}: {why}", node.api_addr);
                wrong.push(Finding::new("nodes", Level::Note, message).about(AlertKind::NodeDown, name));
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
        wrong.push(Finding::new("nodes", Level::Wrong, message).about(AlertKind::NodeDown, name));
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

/// Asked nodes that the cluster removed.
fn membership(observed: &Observations) -> Vec<Finding> {
    let removed = observed.contacted.iter().filter(|health| health.removed);
    let finding = |health: &Health| {
        let message = format!(
            "{} was removed from the cluster. Use another node to check the cluster. To add this host \
             again, stop holmd on it, and then run `holmd reset` and `holmd join`",
            health.node
        );
        Finding::new("membership", Level::Wrong, message)
    };
    removed.map(finding).collect()
}

/// What to do for a quorum while these voters do not answer.
fn quorum_advice(observed: &Observations, silent: &[&str]) -> String {
    let moved = observed.contacted.iter().find_map(|health| Some((health, health.moved_from.as_ref()?)));
    match moved {
        Some((health, from)) => format!(
            "The addresses of the nodes have changed, but they still use the old ones ({} was at {from}). \
             On each node, run `holmd set-address --member NAME=HOST:PORT` with the new address of one \
             member, and then `systemctl restart holmd`. VMs keep running",
            health.node
        ),
        None => format!(
            "Start holmd on {}. If these nodes are running with new addresses, run `holmd set-address` on \
             each node. If they are permanently lost, run `holmd recover` on a node that responds",
            silent.join(", ")
        ),
    }
}

fn quorum(observed: &Observations) -> Finding {
    if observed.quorum.is_err() && observed.contacted.iter().any(|health| health.removed) {
        return Finding::unknown(
            "quorum",
            Level::Note,
            "unknown, because a removed node receives no updates from the cluster",
        );
    }
    let Some(cluster) = &observed.cluster else {
        return Finding::unknown("quorum", Level::Wrong, "cannot read the cluster state");
    };
    let voters: Vec<_> =
        cluster.members.iter().filter(|m| matches!(m.role, Role::Leader | Role::Voter)).collect();
    let responses =
        |name: &str| observed.responses.iter().any(|(node, answer)| node == name && answer.is_ok());
    let silent: Vec<_> =
        voters.iter().map(|voter| voter.name.as_str()).filter(|name| !responses(name)).collect();
    let up = voters.len() - silent.len();
    let majority = voters.len() / 2 + 1;
    if let Err(why) = &observed.quorum {
        let next = if up < majority { quorum_advice(observed, &silent) } else { why.clone() };
        let message =
            format!("{up} of {} voters respond, but a quorum needs {majority}. {next}", voters.len());
        let lost = Finding::new("quorum", Level::Wrong, message);
        return cluster.members.iter().fold(lost, |lost, it| lost.about(AlertKind::NoQuorum, &it.name));
    }
    let loss = match up.saturating_sub(majority) {
        0 => "The cluster stops accepting changes if one more fails".to_owned(),
        spare => format!("The cluster can tolerate the loss of {spare} more"),
    };
    let learners =
        cluster.members.iter().filter(|member| member.role == Role::Learner && responses(&member.name));
    let loss = match learners.count() {
        0 => loss,
        n => format!(
            "{loss}. After 3 minutes, a failed voter is replaced by a learner ({} available)",
            count(n, "node")
        ),
    };
    let message = format!("{up} of {} voters respond. {loss}", voters.len());
    match () {
        // The fault lies with the nodes that do not answer, which the findings about nodes name.
        () if up < voters.len() || voters.len() < 3 => Finding::new("quorum", Level::Note, message),
        () => Finding::new("quorum", Level::Ok, message),
    }
}

fn leader(observed: &Observations) -> Finding {
    if observed.quorum.is_err() {
        return Finding::unknown("leader", Level::Note, "unknown, because the cluster has no quorum");
    }
    let mut by_leader: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (name, answer) in &observed.responses {
        if let Ok(answer) = answer {
            by_leader.entry(answer.health.leader.as_deref().unwrap_or(NO_LEADER)).or_default().push(name);
        }
    }
    match by_leader.keys().collect::<Vec<_>>()[..] {
        [] => Finding::new("leader", Level::Wrong, "no node responds"),
        [&NO_LEADER] => Finding::new("leader", Level::Wrong, "no node reports a leader"),
        [leader] => {
            Finding::new("leader", Level::Ok, format!("{leader}, confirmed by every node that responds"))
        }
        _ => {
            let views =
                by_leader.iter().map(|(leader, nodes)| format!("{leader} according to {}", nodes.join(", ")));
            let views = views.collect::<Vec<_>>().join(", but ");
            Finding::new("leader", Level::Wrong, format!("the nodes disagree about the leader: {views}"))
        }
    }
}

fn versions(observed: &Observations) -> Finding {
    let mut by_version: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (name, answer) in &observed.responses {
        if let Ok(answer) = answer {
            by_version.entry(&answer.health.version).or_default().push(name);
        }
    }
    if by_version.len() > 1 {
        let listed = by_version.iter().map(|(version, nodes)| format!("{version} on {}", nodes.join(", ")));
        return Finding::new("versions", Level::Wrong, listed.collect::<Vec<_>>().join("; "));
    }
    let version = by_version.keys().next().copied().unwrap_or("unknown");
    let own = env!("CARGO_PKG_VERSION");
    if version != own && version != "unknown" {
        return Finding::new(
            "versions",
            Level::Note,
            format!("the nodes run {version}, but this `holm` is {own}"),
        );
    }
    if let Some((cluster, next)) =
        observed.cluster.as_ref().and_then(|cluster| Some((cluster, cluster.upgrade.as_ref()?)))
    {
        let message = format!("the cluster version is {}. {}", cluster.version, upgrade_state(next));
        return Finding::new("versions", Level::Note, message);
    }
    Finding::new("versions", Level::Ok, version)
}

fn states(observed: &Observations) -> Finding {
    let mut hashes: BTreeMap<u64, BTreeMap<&str, Vec<&str>>> = BTreeMap::new();
    for checkpoint in &observed.checkpoints {
        let at = hashes.entry(checkpoint.log_index).or_default();
        at.entry(&checkpoint.state_hash).or_default().push(&checkpoint.node);
    }
    if let Some((index, differing)) = hashes.iter().find(|(_, by_hash)| by_hash.len() > 1) {
        let sides: Vec<_> = differing.values().map(|nodes| nodes.join(", ")).collect();
        let message = format!(
            "the cluster state at log index {index} differs between {}. Stop holmd on these nodes, and do \
             not delete their data",
            sides.join(" and ")
        );
        return Finding::new("states", Level::Wrong, message);
    }
    match hashes.iter().next() {
        Some((index, _)) if hashes.len() == 1 => {
            let message = format!("equal on {} at index {index}", count(observed.checkpoints.len(), "node"));
            Finding::new("states", Level::Ok, message)
        }
        Some(_) => {
            let at: Vec<_> =
                observed.checkpoints.iter().map(|c| format!("{} at {}", c.node, c.log_index)).collect();
            Finding::unknown(
                "states",
                Level::Note,
                format!("not compared, because the log keeps growing: {}", at.join(", ")),
            )
        }
        None => Finding::unknown("states", Level::Wrong, "no node reports its state"),
    }
}

fn clocks(observed: &Observations) -> Finding {
    let ahead: Vec<_> = observed
        .responses
        .iter()
        .filter_map(|(name, answer)| Some((name, answer.as_ref().ok()?.clock_ahead_ms?)))
        .collect();
    let (least, most) = (ahead.iter().min_by_key(|(_, ms)| *ms), ahead.iter().max_by_key(|(_, ms)| *ms));
    let (Some(least), Some(most)) = (least, most) else {
        return Finding::unknown("clocks", Level::Note, "no node reports its time");
    };
    let apart = most.1 - least.1;
    if apart > CLOCK_LIMIT_MS {
        let message =
            format!("{} is {} s ahead of {}. Set up time synchronisation", most.0, apart / 1000, least.0);
        return Finding::new("clocks", Level::Wrong, message);
    }
    if least.1.abs().max(most.1.abs()) > CLOCK_LIMIT_MS {
        let message = format!(
            "the clocks of the nodes agree, but this machine's clock differs by {} s",
            least.1.abs().max(most.1.abs()) / 1000
        );
        return Finding::new("clocks", Level::Note, message);
    }
    Finding::new("clocks", Level::Ok, "within 2 s of each other")
}

fn hypervisors(observed: &Observations) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut simulated: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    let mut working: BTreeMap<&str, Vec<&crate::Node>> = BTreeMap::new();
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
                // The repair in the firmware needs the node to be off.
                let level = if node.up { Level::Wrong } else { Level::Note };
                findings.push(
                    Finding::new("hypervisors", level, message).about(AlertKind::NodeUnusable, &node.name),
                );
            }
            Some(found) => {
                working.entry(&found.version).or_default().push(node);
            }
        }
    }
    for (reason, nodes) in simulated {
        let message = format!("VMs on {} are simulated and run no guests: {reason}", nodes.join(", "));
        // An older daemon simulates the real VMs of a host that has lost its hypervisor, and reports no problem.
        let is_fallback =
            observed.problems.is_none() && !working.is_empty() && reason != "selected in the configuration";
        let has_vms =
            observed.vms.iter().filter_map(|vm| vm.node.as_deref()).any(|node| nodes.contains(&node));
        findings.push(Finding::new(
            "hypervisors",
            if is_fallback && has_vms { Level::Wrong } else { Level::Note },
            message,
        ));
    }
    let differences = super::hypervisor_builds::differences(&working);
    findings.extend(differences.into_iter().map(|message| Finding::new("hypervisors", Level::Note, message)));
    let versions = working.into_keys().collect::<Vec<_>>().join(", ");
    each_or_ok("hypervisors", findings, format!("cloud-hypervisor {versions}"))
}

fn conditions(observed: &Observations) -> Vec<Finding> {
    let wrong = observed.nodes.iter().flat_map(|node| {
        // A hypervisor that cannot work is reported above.
        let conditions = node.conditions.iter().filter(|(name, _)| *name != "KvmMissing");
        conditions.map(|(name, condition)| {
            let message = format!("{}: {name}: {}", node.name, condition.message);
            let Some(kind) = problem_kind(name) else {
                return Finding::new("conditions", Level::Note, message);
            };
            // The report of a node that is down is outdated, and its absence is reported above.
            let level = if kind.severity().fails_check() && node.up { Level::Wrong } else { Level::Note };
            Finding::new("conditions", level, message).about(kind, &node.name)
        })
    });
    each_or_ok("conditions", wrong.collect(), "none".into())
}

fn without_smart_data(observed: &Observations) -> Vec<Finding> {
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
fn limits(observed: &Observations) -> Vec<Finding> {
    let mut by_limit: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for node in observed.nodes.iter().filter(|node| !node.witness) {
        guest_limits(node).into_iter().for_each(|limit| by_limit.entry(limit).or_default().push(&node.name));
    }
    let finding = |(limit, nodes): (String, Vec<&str>)| {
        Finding::new("guests", Level::Note, format!("{}: {limit}", listed(&nodes))).into_tip()
    };
    by_limit.into_iter().map(finding).collect()
}

fn vms(observed: &Observations) -> Vec<Finding> {
    if observed.quorum.is_err() && observed.nodes.is_empty() {
        return vec![Finding::unknown(
            "vms",
            Level::Note,
            "unknown, because no responding node has the cluster state",
        )];
    }
    let named = |which: &dyn Fn(&Vm) -> bool| {
        let names: Vec<_> = observed.vms.iter().filter(|vm| which(vm)).map(|vm| vm.name.as_str()).collect();
        (!names.is_empty()).then(|| (names.len(), listed(&names)))
    };
    let mut findings = Vec::new();
    if let Some((of, names)) = named(&|vm| vm.status == VmStatus::Error) {
        let message = format!("{of} in ERROR: {names}. Run `holm vm explain NAME` to see why");
        findings.push(Finding::new("vms", Level::Wrong, message).summing_up(AlertKind::VmFailed));
    }
    if let Some((of, names)) = named(&Vm::fits_nowhere) {
        let message =
            format!("{of} waiting, because no node fits: {names}. Run `holm vm explain NAME` to see why");
        findings.push(Finding::new("vms", Level::Wrong, message).summing_up(AlertKind::VmStuck));
    }
    // Without a quorum no node is reported as down; that it does not answer has to do.
    let silent = |vm: &Vm| {
        let silent =
            |(node, answer): &(String, Result<_, _>)| vm.node.as_ref() == Some(node) && answer.is_err();
        observed.quorum.is_err() && observed.responses.iter().any(silent)
    };
    if let Some((of, names)) = named(&|vm| vm.node_up == Some(false) || silent(vm)) {
        // The fault lies with the VMs' nodes, which are reported above.
        let message = format!("{of} UNREACHABLE, on nodes that do not respond: {names}");
        findings.push(Finding::new("vms", Level::Note, message));
    }
    // Such a node is only a note, and an older daemon has no list of problems.
    let is_in_maintenance =
        |vm: &Vm| observed.nodes.iter().any(|node| vm.node_id == Some(node.id) && node.maintenance.is_some());
    if let Some((of, names)) =
        named(&|vm| vm.power == Power::On && vm.node_up == Some(false) && is_in_maintenance(vm))
    {
        let message =
            format!("{of} should run on nodes that are off for maintenance: {names}. Switch the nodes on");
        findings.push(Finding::new("vms", Level::Wrong, message).summing_up(AlertKind::VmStuck));
    }
    if let Some((of, names)) = named(&|vm| vm.recovery.overdue) {
        let message =
            format!("{of} overdue: {names}. Run `holm vm show NAME` to see the step that is taking too long");
        findings.push(Finding::new("vms", Level::Wrong, message));
    }
    each_or_ok("vms", findings, "none in ERROR, UNREACHABLE or overdue".into())
}

/// Cells that do not answer. A cluster without cells has no such line.
fn cells(observed: &Observations) -> Vec<Finding> {
    let away = observed.cells.iter().filter(|cell| !cell.up).map(|cell| {
        let (name, since) = (&cell.name, observed.now.age(&cell.up_changed_at));
        let message = format!(
            "{name} has been disconnected for {since}. Its VMs keep running, and it reconnects \
             automatically. If it is permanently lost, run `holm cell remove {name}`"
        );
        Finding::new("cells", Level::Wrong, message).about(AlertKind::CellDown, name)
    });
    let silent: Vec<_> = observed
        .cells
        .iter()
        .filter(|it| it.up && it.problems.is_none())
        .map(|it| it.name.as_str())
        .collect();
    let message = format!("the problems in {} are unknown. Upgrade the top and its cells", listed(&silent));
    let away = away.chain((!silent.is_empty()).then(|| Finding::unknown("cells", Level::Note, message)));
    match observed.cells.len() {
        0 => Vec::new(),
        all => each_or_ok("cells", away.collect(), format!("{} connected", count(all, "cell"))),
    }
}

/// An open cluster works as configured, so it is a note.
fn access(observed: &Observations) -> Option<Finding> {
    let access = observed.access.as_ref()?;
    let is_here = |node: &Node| node.api_addr.starts_with("127.") || node.api_addr.starts_with("[::1]");
    let (level, message) = match access.mode {
        AccessMode::Closed => (Level::Ok, "connections are encrypted, and users need a token"),
        AccessMode::Switching => (
            Level::Note,
            "the cluster is still open, because closing it has not finished. Run `holm access close` to \
             finish",
        ),
        AccessMode::Open if observed.nodes.iter().all(is_here) => {
            (Level::Ok, "open, but reachable only from this machine")
        }
        AccessMode::Open => (
            Level::Note,
            "the cluster is open. Anyone who can reach a node has full control, and connections are not \
             encrypted. To close it, run `holm access close`",
        ),
    };
    Some(Finding::new("access", level, message))
}

/// The first few of many names.
pub fn listed(names: &[&str]) -> String {
    /// Greatest number of names; more would hide the other lines.
    const NAMED: usize = 8;
    let more = if names.len() > NAMED { ", …" } else { "" };
    names[..names.len().min(NAMED)].join(", ") + more
}
