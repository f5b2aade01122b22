//! An upgrade in the form that users see.

use holm_api::OperationState;
use holm_api::release::{ReleaseUpgrade, UpgradeNode};
use holm_model::State;
use holm_model::node::Node;
use holm_model::upgrade::{NodeStage, Upgrade, UpgradePhase, UpgradeStop};
use holm_wording::Worded;

use crate::{node_name, timestamp};

pub fn upgrade(state: &State, run: &Upgrade) -> ReleaseUpgrade {
    let node = |node: &Node| UpgradeNode {
        name: node.name.clone(),
        up: node.up,
        release: node.release().map(str::to_owned),
        stage: run.stage(node.id),
        reason: run.nodes.get(&node.id).and_then(|it| it.reason.as_ref()).map(Worded::worded),
    };
    let options = run.order.options;
    ReleaseUpgrade {
        id: run.id,
        release: run.order.release.clone(),
        state: state_of(run),
        phase: run.phase,
        message: message(state, run),
        next_step: (!run.is_running() && run.stop.is_some() && !state.runs_release(&run.order.release))
            .then(|| next_step(run)),
        nodes: state.nodes.values().map(node).collect(),
        node_timeout_s: options.timeout_s,
        settle_s: options.settle_s,
        soak_s: options.soak_s,
        rollout: run.order.ticket.map(|ticket| ticket.rollout),
        actor: run.actor.clone(),
        started_at: timestamp(run.started_at),
        ended_at: run.ended_at.map(timestamp),
        revision: run.revision.0,
    }
}

/// The line for the status of the cluster. It names no VM, because callers of any project can read it.
pub fn summary(state: &State) -> Option<String> {
    let run = state.running_upgrade().or(state.upgrade_failure().map(|(run, _)| run))?;
    let status = if run.is_running() { run.phase.as_str() } else { "failed" };
    Some(format!("to {}: {status}. See `holm cluster upgrade --status`", run.order.release))
}

fn state_of(run: &Upgrade) -> OperationState {
    match &run.stop {
        _ if run.is_running() => OperationState::Running,
        None => OperationState::Succeeded,
        Some(UpgradeStop::Failed(_)) => OperationState::Failed,
        Some(UpgradeStop::Cancelled(_)) => OperationState::Cancelled,
    }
}

fn names(state: &State, run: &Upgrade, is_wanted: fn(NodeStage) -> bool) -> String {
    let nodes = state.nodes.values().filter(|node| is_wanted(run.stage(node.id)));
    Vec::from_iter(nodes.map(|node| node.name.as_str())).join(", ")
}

/// The text depends only on the state, because a top stores each change of it.
pub fn message(state: &State, run: &Upgrade) -> String {
    let release = &run.order.release;
    let cause = match &run.stop {
        None if run.is_running() => return activity(state, run) + &absences(state, run),
        None if !state.runs_release(release) => {
            return format!(
                "release {release} was installed, but not all nodes run it now. Run `holm check`"
            );
        }
        None if run.has_switched() => return format!("all nodes run release {release}"),
        None => return format!("all nodes already ran release {release}, so no program was changed"),
        Some(UpgradeStop::Failed(reason)) => {
            format!("the upgrade to {release} has failed: {}", reason.worded())
        }
        Some(UpgradeStop::Cancelled(by)) => format!("`{by}` has cancelled the upgrade to {release}"),
    };
    let unconfirmed = names(state, run, |stage| stage.is_on_trial() || stage == NodeStage::Unconfirmed);
    let result = match run.phase {
        _ if !run.has_switched() => "No node was changed".to_owned(),
        UpgradePhase::Committing | UpgradePhase::Finishing => {
            format!(
                "The new release is permanent on: {}",
                names(state, run, |stage| stage == NodeStage::Committed)
            )
        }
        _ if run.is_running() => "The nodes are returning to their old release".to_owned(),
        _ if unconfirmed.is_empty() => "All nodes run their old release again".to_owned(),
        _ => format!(
            "These nodes return to their old release by themselves, but have not confirmed it: {unconfirmed}"
        ),
    };
    format!("{cause}. {result}")
}

fn activity(state: &State, run: &Upgrade) -> String {
    let release = &run.order.release;
    match (run.phase, run.turn) {
        (UpgradePhase::Staging, _) => {
            format!(
                "unpacking and checking {release} on {}",
                names(state, run, |stage| stage == NodeStage::Pending)
            )
        }
        (UpgradePhase::Waiting, _) => format!("{release} is unpacked, and waits for {}", awaited(state, run)),
        (UpgradePhase::Trying, Some(node)) if run.stage(node) == NodeStage::Trying => {
            format!("{}: starting {release} on trial", node_name(state, node))
        }
        (UpgradePhase::Trying, Some(node)) => {
            format!("{}: watching {release} for problems", node_name(state, node))
        }
        (UpgradePhase::Trying, None) => {
            "waiting until all nodes are healthy, and the next one has no migrations".to_owned()
        }
        (UpgradePhase::Soaking, _) => {
            format!("all nodes run {release} on trial for {} s", run.order.options.soak_s)
        }
        (UpgradePhase::Committing, _) => format!("making {release} permanent"),
        (UpgradePhase::Finishing, _) => "finishing the upgrade".to_owned(),
        (UpgradePhase::Returning, _) => "the nodes are returning to their old release".to_owned(),
    }
}

fn absences(state: &State, run: &Upgrade) -> String {
    let down = state.nodes.values().filter(|node| !node.up && run.turn != Some(node.id));
    down.map(|node| format!(". Node {} is down, and the upgrade fails unless it returns in time", node.name))
        .collect()
}

fn awaited(state: &State, run: &Upgrade) -> &'static str {
    match &run.order.window {
        _ if run.order.is_held => "its rollout to be resumed",
        _ if state.holding_shutdown().is_some() => "the end of the shutdown",
        _ if state.running_reboot().is_some() => "the end of the rolling reboot",
        Some(_) => "its window",
        None => "its first trial",
    }
}

fn next_step(run: &Upgrade) -> String {
    match run.order.ticket {
        Some(ticket) => format!("remove the cause, and resume rollout {} on the top", ticket.rollout),
        None if matches!(run.stop, Some(UpgradeStop::Cancelled(_))) => {
            "to begin again, run `holm cluster upgrade --to FILE`".to_owned()
        }
        None => "remove the cause, and run `holm cluster upgrade --to FILE` again".to_owned(),
    }
}
