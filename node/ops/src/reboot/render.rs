//! A rolling reboot in the form that users see.

use holm_api::{self as api, OperationState, RebootNode, RebootSummary};
use holm_model::host_update::UpdateStage;
use holm_model::operation::DEFAULT_MAX_PAUSE_MS;
use holm_model::rolling_reboot::{RebootResult, RebootStep, RollingReboot, Turn};
use holm_model::{NodeId, State};
use holm_wording::Worded;

use super::{plan, update};
use crate::{node_name, timestamp};

pub fn rolling_reboot(state: &State, run: &RollingReboot) -> api::RollingReboot {
    let result = run.end.as_ref().map(|end| &end.result);
    api::RollingReboot {
        id: run.began.0,
        state: state_of(run),
        dry_run: false,
        nodes: nodes(state, run),
        message: message(state, run),
        message_code: match result {
            Some(RebootResult::Failed { reason }) => api::message::code(reason),
            _ => None,
        },
        next_step: result.filter(|result| **result != RebootResult::Succeeded).map(|_| next_step(state, run)),
        return_vms: run.options.return_vms,
        node_timeout_s: run.options.timeout_s,
        settle_s: run.options.settle_s,
        max_pause_ms: run.options.max_pause_ms,
        actor: run.actor.clone(),
        started_at: timestamp(run.started_at),
        ended_at: run.end.as_ref().map(|end| timestamp(end.at)),
        revision: run.revision.0,
        update: run.update.is_some(),
        allow_restart: run.options.allows_restart,
        downtimes: Vec::new(),
        warnings: run.update.as_ref().map(|it| update::omissions(state, it)).unwrap_or_default(),
    }
}

/// A rolling reboot that has just been requested.
pub fn with_plan(state: &State, run: &RollingReboot) -> api::RollingReboot {
    let mut warnings = plan::risks(state, run);
    warnings.extend(run.update.as_ref().map(|_| plan::ONLY_THE_KERNEL.to_owned()));
    api::RollingReboot { downtimes: plan::downtimes(state, run), warnings, ..rolling_reboot(state, run) }
}

/// The latest rolling reboot, unless it has succeeded. It names no VM, because callers of any project can read it.
pub fn summary(state: &State) -> Option<RebootSummary> {
    let run = state.reboot.as_deref().filter(|run| state_of(run) != OperationState::Succeeded)?;
    Some(RebootSummary {
        state: state_of(run),
        node: run.turn.as_ref().map(|turn| node_name(state, turn.node)),
        step: run.turn.as_ref().map(|turn| turn.step),
        nodes_done: run.done.len() as u64,
        nodes_total: (run.done.len() + usize::from(run.turn.is_some()) + state.reboot_order(run).len())
            as u64,
    })
}

fn state_of(run: &RollingReboot) -> OperationState {
    match run.end.as_ref().map(|end| &end.result) {
        None => OperationState::Running,
        Some(RebootResult::Succeeded) => OperationState::Succeeded,
        Some(RebootResult::Failed { .. }) => OperationState::Failed,
        Some(RebootResult::Cancelled { .. }) => OperationState::Cancelled,
    }
}

fn nodes(state: &State, run: &RollingReboot) -> Vec<RebootNode> {
    let node = |id: NodeId, done, step| RebootNode {
        name: node_name(state, id),
        done,
        step,
        vms: state.vms_on(id).count() as u64,
        update: run
            .update
            .as_ref()
            .and_then(|it| it.nodes.get(&id))
            .filter(|it| it.work.needs_turn || it.stage == UpdateStage::Passed)
            .map(|it| update::describe(&it.work)),
    };
    let done = run.done.iter().map(|id| node(*id, true, None));
    let turn = run.turn.iter().map(|turn| node(turn.node, false, Some(turn.step)));
    done.chain(turn).chain(state.reboot_order(run).into_iter().map(|it| node(it.id, false, None))).collect()
}

pub fn message(state: &State, run: &RollingReboot) -> String {
    if let Some(activity) = update::activity(state, run).filter(|_| run.is_running()) {
        return activity;
    }
    let place =
        run.turn.as_ref().map(|turn| format!(" at {}", node_name(state, turn.node))).unwrap_or_default();
    // The reason of a failed host already describes its state.
    let left = run
        .turn
        .as_ref()
        .filter(|turn| run.stage(turn.node) != Some(UpdateStage::Failed))
        .map(|turn| format!(". {}", node_state(state, run, turn)))
        .unwrap_or_default();
    match (run.end.as_ref().map(|end| &end.result), &run.turn) {
        (None, None) => "choosing the first node".to_owned(),
        (None, Some(turn)) => format!("{}: {}", node_name(state, turn.node), activity(state, run, turn)),
        (Some(RebootResult::Succeeded), _) => {
            let names: Vec<String> = run.done.iter().map(|id| node_name(state, *id)).collect();
            run.update
                .as_ref()
                .map_or_else(|| format!("rebooted {}", names.join(", ")), |it| update::result(state, it))
        }
        (Some(RebootResult::Failed { reason }), _) => {
            format!("the rolling reboot stopped{place}: {}{left}", reason.worded().trim_end_matches('.'))
        }
        (Some(RebootResult::Cancelled { by }), _) => {
            format!("{by} cancelled the rolling reboot{place}{left}")
        }
    }
}

fn activity(state: &State, run: &RollingReboot, turn: &Turn) -> String {
    let leads = state.leadership.is_some_and(|leadership| leadership.node == turn.node);
    let leaving = state.migrations().into_iter().find(|(_, migration)| migration.from == turn.node);
    match (turn.step, leaving) {
        (RebootStep::Checking, _) => "checking the node and the quorum".to_owned(),
        (RebootStep::Draining, Some((operation, _))) => {
            format!("migrating VM {} to another node", operation.target.name)
        }
        (RebootStep::Draining, None) if turn.loses_quorum => "stopping the guests".to_owned(),
        (RebootStep::Draining, None) if leads => "handing over the leadership".to_owned(),
        (RebootStep::Draining, None) => "draining".to_owned(),
        (RebootStep::Requested, _) => "requesting the reboot".to_owned(),
        (RebootStep::Rebooting, _) => "rebooting".to_owned(),
        (RebootStep::Recovering, _) => "checking the node after its reboot".to_owned(),
        (RebootStep::Returning, _) if run.options.return_vms => "migrating its VMs back".to_owned(),
        (RebootStep::Returning, _) if !turn.guests.is_empty() => "checking its guests".to_owned(),
        (RebootStep::Returning, _) => "back in service".to_owned(),
    }
}

/// The present state of the node in whose turn the run ended.
fn node_state(state: &State, run: &RollingReboot, turn: &Turn) -> String {
    let Some(node) = state.nodes.get(&turn.node) else { return "The node is no longer a member".to_owned() };
    let has_kernel =
        run.update.as_ref().and_then(|it| it.nodes.get(&node.id)).is_some_and(|it| it.work.kernel.is_some());
    let pending = match run.stage(node.id).filter(|_| turn.accepted_by.is_some()) {
        Some(UpdateStage::Prepared) => Some("finishes its installation before it returns to service"),
        Some(
            UpdateStage::Installed
            | UpdateStage::Booted { is_on_trial: true }
            | UpdateStage::Approved
            | UpdateStage::Rejected,
        ) if has_kernel => Some(
            "reboots once more to leave a kernel on trial, which restarts the guests that cannot migrate",
        ),
        _ => None,
    };
    if let Some(pending) = pending {
        return format!("Node {} {pending}", node.name);
    }
    let boot = match turn.step {
        _ if turn.has_rebooted(node) => "has rebooted",
        RebootStep::Rebooting => "accepted the request to reboot, has not reported a new boot,",
        _ => "was not rebooted",
    };
    let service = match (node.maintenance.is_some(), node.enabled, node.up) {
        (true, ..) => "is in maintenance",
        (false, _, false) => "is down",
        (false, false, true) => "is cordoned",
        (false, true, true) => "is in service",
    };
    let is_away =
        |id| state.vms.get(id).and_then(|vm| vm.claim.as_ref()).is_some_and(|claim| claim.node != node.id);
    let away = match turn.vms.iter().filter(|id| is_away(*id)).count() {
        0 => String::new(),
        1 => ". 1 of its VMs is on another node".to_owned(),
        count => format!(". {count} of its VMs are on other nodes"),
    };
    format!("Node {} {boot} and {service}{away}", node.name)
}

fn next_step(state: &State, run: &RollingReboot) -> String {
    if run.update.is_some() {
        return "check `holm node updates`. To continue with the hosts that still have updates, \
                run `holm cluster reboot --resume`. A kernel that has failed also needs `--retry-kernel`"
            .to_owned();
    }
    let mut text =
        "to continue without rebooting finished nodes again, run `holm cluster reboot --resume`".to_owned();
    let Some(turn) = &run.turn else { return text };
    // The host may still go down, so no other node must begin its turn.
    let Some(node) = state.nodes.get(&turn.node).filter(|node| !turn.awaits_boot(node)) else { return text };
    let is_returning = turn.step == RebootStep::Returning && run.options.return_vms;
    if is_returning || turn.step == RebootStep::Draining {
        text += ". If a guest needs a longer pause, add `--max-pause DURATION`";
    }
    if is_returning {
        text += ". To stop returning VMs, add `--no-return-vms`";
    }
    let pending: Vec<&str> = state.reboot_order(run).into_iter().map(|node| node.name.as_str()).collect();
    let reopen =
        node.is_in_reboot_maintenance().then(|| format!("`holm node maintenance {} off`", node.name));
    let option = if run.options.return_vms { " --return-vms" } else { "" };
    let restart = if run.options.allows_restart { " --allow-restart" } else { "" };
    let pause = match run.options.max_pause_ms {
        DEFAULT_MAX_PAUSE_MS => String::new(),
        ms => format!(" --max-pause {ms}ms"),
    };
    let rest = (!pending.is_empty())
        .then(|| format!("`holm cluster reboot {}{option}{restart}{pause}`", pending.join(" ")));
    let commands: Vec<String> = reopen.into_iter().chain(rest).collect();
    if !commands.is_empty() {
        text += &format!(". To skip {}, run {}", node.name, commands.join(" and "));
    }
    text
}
