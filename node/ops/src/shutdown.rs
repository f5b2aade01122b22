//! Begins, cancels and describes the shutdown of the cluster. The leader's controller carries it out.

use holm_api::shutdown::{self as api, ShutDownCluster};
use holm_api::text::{count, name_among_all};
use holm_api::{Code, Consistency};
use holm_model::access::AccessRole;
use holm_model::command::ShutdownChange;
use holm_model::node::Node;
use holm_model::power::{Status, Supply, has_pending_cycle};
use holm_model::shutdown::{CYCLE_FAILED, DEFAULT_LIMIT_S, POWER_OFF_FAILED, Shutdown, ShutdownPhase};
use holm_model::vm::Vm;
use holm_model::{Command, State};
use holm_node_base::app::App;
use holm_sched::controllers::shutdown::by_start_order;
use holm_wording::Worded;

use crate::placement::trial_state::state_after;
use crate::reboot::update::refuse_during_installation;
use crate::{Accepted, Basis, Failure, Intent, Result, Snapshot, perform, timestamp};

pub async fn begin(app: &App, intent: &Intent, body: &ShutDownCluster) -> Result<Accepted> {
    check(intent)?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        refuse_during_installation(state, app.raft.now_in(state)).map(|()| command(body))
    })
    .await
}

/// Returns the current state, and the shutdown that [`begin`] would start.
pub async fn simulate(
    app: &App,
    intent: &Intent,
    body: &ShutDownCluster,
) -> Result<(Snapshot, api::Shutdown)> {
    check(intent)?;
    let snapshot = Snapshot::take(&app.raft, Consistency::Linearizable).await?;
    refuse_during_installation(snapshot.state(), app.raft.now_in(snapshot.state()))?;
    let (after, _) = state_after(snapshot.state(), intent.actor(), command(body))?;
    let message = "this is only a plan".to_owned();
    Ok((snapshot, api::Shutdown { dry_run: true, message, ..shown(&after)? }))
}

pub async fn cancel(app: &App, intent: &Intent) -> Result<Accepted> {
    check(intent)?;
    perform(&app.raft, intent, Basis::Fresh, |state| match state.holding_shutdown() {
        Some(_) if is_power_failing(state, app.raft.now_in(state)) => {
            let detail = "no VM can start while a battery is low, or while a UPS is about to switch off";
            Err(Failure::new(Code::WrongState, detail).hint(
                "wait for the power. If the UPS is wrong, remove `[ups]` from holmd.toml, and restart holmd",
            ))
        }
        Some(_) => Ok(Command::ChangeShutdown(ShutdownChange::Cancel)),
        // The command would raise the cluster's version only to be refused.
        None => {
            Err(holm_model::Reason::WrongState { message: holm_model::codes::shutdown_not_running() }.into())
        }
    })
    .await
}

fn is_power_failing(state: &State, now: holm_model::Timestamp) -> bool {
    has_pending_cycle(state, now)
        || state.nodes.values().any(|node| node.up && Status::of(node).supply == Some(Supply::Low))
}

fn check(intent: &Intent) -> Result<()> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()
}

fn command(body: &ShutDownCluster) -> Command {
    let limit_s = body.timeout_s.unwrap_or(DEFAULT_LIMIT_S);
    Command::ChangeShutdown(ShutdownChange::Begin { limit_s, powers_off: !body.keep_hosts_on })
}

/// The latest shutdown.
pub fn shown(state: &State) -> Result<api::Shutdown> {
    let shutdown = state.shutdown.as_deref().ok_or_else(|| {
        Failure::new(Code::NotFound, "the cluster has had no shutdown")
            .hint("to plan one, run `holm cluster shutdown --dry-run`")
    })?;
    let name = |vm: &Vm| name_among_all(&vm.project, &vm.name);
    let groups = by_start_order(to_stop(state, shutdown)).into_values().rev();
    let nodes = |powers_off: bool| {
        let nodes = state
            .nodes
            .values()
            .filter(|node| shutdown.boots.contains_key(&node.id) && goes_off(shutdown, node) == powers_off);
        nodes.map(|node| node.name.clone()).collect()
    };
    Ok(api::Shutdown {
        id: shutdown.began.0,
        phase: shutdown.phase,
        message: progress(state, shutdown),
        for_battery: shutdown.is_for_battery,
        started_at: timestamp(shutdown.started_at),
        actor: shutdown.actor.clone(),
        deadline: timestamp(shutdown.deadline),
        to_stop: groups.map(|vms| vms.into_iter().map(name).collect()).collect(),
        to_start: by_start_order(shutdown.stopped.keys().filter_map(|id| state.vms.get(id)))
            .into_values()
            .flatten()
            .map(name)
            .collect(),
        powers_off: nodes(true),
        stays_on: nodes(false),
        problems: problems(state, shutdown),
        dry_run: false,
    })
}

/// For a battery, only the hosts whose own UPS is low go off.
fn goes_off(shutdown: &Shutdown, node: &Node) -> bool {
    let status = Status::of(node);
    let is_hit =
        matches!(status.supply, None | Some(Supply::Low)) || !node.up || !shutdown.is_same_boot(node);
    status.is_powering_off || shutdown.powers_off(node) && (is_hit || !shutdown.is_for_battery)
}

fn problems(state: &State, shutdown: &Shutdown) -> Vec<String> {
    let mut problems: Vec<String> = shutdown.problems.iter().map(Worded::worded).collect();
    let has_battery = shutdown.is_for_battery || !shutdown.on_battery.is_empty();
    for node in state.nodes.values() {
        let failures = node
            .conditions()
            .filter(|(name, _)| *name == POWER_OFF_FAILED || has_battery && *name == CYCLE_FAILED);
        problems.extend(failures.map(|(_, it)| format!("node `{}`: {}", node.name, it.message.worded())));
    }
    problems.extend(state.vms.values().filter_map(|vm| {
        let cause = shutdown.fault_at_return(vm)?.worded();
        Some(format!("VM `{}` has returned in ERROR: {cause}", name_among_all(&vm.project, &vm.name)))
    }));
    problems
}

/// The progress of a shutdown that has not ended.
pub fn summary(state: &State) -> Option<String> {
    state.shutdown.as_deref().filter(|it| it.phase != ShutdownPhase::Ended).map(|it| progress(state, it))
}

fn to_stop<'a>(state: &'a State, shutdown: &'a Shutdown) -> impl Iterator<Item = &'a Vm> {
    state.vms.values().filter(|vm| shutdown.holds_guests() && (vm.is_on() || vm.is_powering_off()))
}

fn progress(state: &State, shutdown: &Shutdown) -> String {
    let cause = if shutdown.is_for_battery { " because of a low battery" } else { "" };
    let stopped = count(shutdown.stopped.len(), "VM");
    match (shutdown.phase, to_stop(state, shutdown).count()) {
        (ShutdownPhase::Stopping, 0) => {
            format!("the cluster is shutting down{cause}, and waits for the copies of its disks")
        }
        (ShutdownPhase::Stopping, left) => {
            format!("the cluster is shutting down{cause}, with {} still to stop", count(left, "VM"))
        }
        (ShutdownPhase::Off | ShutdownPhase::Starting, _)
            if has_pending_cycle(state, holm_node_base::host::clock::now()) =>
        {
            format!(
                "the cluster is shut down{cause}. {stopped} will start again when the UPS has switched off and on"
            )
        }
        (ShutdownPhase::Off, _) if shutdown.is_for_battery => {
            format!("the cluster is shut down{cause}. {stopped} will start again when the power returns")
        }
        (ShutdownPhase::Off, _) => format!(
            "the cluster is shut down{cause}. {stopped} will start again when the hosts have booted, or when you run `holm cluster shutdown --cancel`"
        ),
        (ShutdownPhase::Starting, _) if shutdown.stopped.is_empty() => {
            "the last VMs are starting after a shutdown".to_owned()
        }
        (ShutdownPhase::Starting, _) => {
            format!("the VMs are starting after a shutdown, with {stopped} still waiting")
        }
        (ShutdownPhase::Ended, _) => "the shutdown has ended".to_owned(),
    }
}
