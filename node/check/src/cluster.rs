//! The findings about the cluster as a whole.

use std::collections::BTreeMap;

use holm_api::check::{Finding, Level};
use holm_api::sentences::upgrade_state;
use holm_api::text::count;
use holm_api::{AccessMode, Health, Node, Role};
use holm_model::alert::AlertKind;
use holm_model::open_access::{CAPABILITY, OWNER_ONLY};

use crate::observations::Observations;
use crate::problems::{confirming, of_kind};

/// Clocks further apart than this make ages and time-outs wrong. `Date` has whole seconds.
const CLOCK_LIMIT_MS: i64 = 2_000;

/// Shown for a node that reports no leader. It is not a valid name of a node.
const NO_LEADER: &str = "no leader";

/// Asked nodes that the cluster removed.
pub fn membership(observed: &Observations) -> Vec<Finding> {
    let removed = observed.contacted.iter().filter(|health| health.removed);
    let finding = |health: &Health| {
        let message = format!(
            "{} was removed from the cluster. Use another node to check the cluster. To add this host \
             again, stop holmd on it, and then run `holmd reset` and `holmd join`. Leave it on as long as `holm node remove` \
             reports that it still votes",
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

pub fn quorum(observed: &Observations) -> Finding {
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
        return confirming(lost, of_kind(observed, AlertKind::NoQuorum).next());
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

pub fn leader(observed: &Observations) -> Finding {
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

pub fn versions(observed: &Observations) -> Finding {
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
    let own = observed.observer_version;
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

pub fn states(observed: &Observations) -> Finding {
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

pub fn clocks(observed: &Observations) -> Finding {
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

/// A cluster that an administrator has chosen to leave open is a note.
pub fn access(observed: &Observations) -> Option<Finding> {
    let access = observed.access.as_ref()?;
    if of_kind(observed, AlertKind::ClusterOpen).next().is_some() {
        return None;
    }
    let is_private = |node: &Node| node.capabilities.get(CAPABILITY).is_some_and(|it| it == OWNER_ONLY);
    let (level, message) = match access.mode {
        AccessMode::Closed => (Level::Ok, "connections are encrypted, and users need a token"),
        AccessMode::Switching => (
            Level::Note,
            "the cluster is still open, because closing it has not finished. Run `holm access close` to \
             finish",
        ),
        AccessMode::Open if !observed.nodes.is_empty() && observed.nodes.iter().all(is_private) => {
            (Level::Ok, "open, but only to its owner and root")
        }
        AccessMode::Open => (
            Level::Note,
            "the cluster is open. Anyone who can reach a node has full control, and connections are not \
             encrypted. To close it, run `holm access close`",
        ),
    };
    Some(Finding::new("access", level, message))
}
