//! Begins, resumes and cancels rolling reboots. The leader's reboot controller carries them out.

pub mod plan;
pub mod render;
pub mod update;

use holm_api::{Code, Consistency, RebootCluster};
use holm_model::access::AccessRole;
use holm_model::command::{BeginReboot, CancelReboot, ResumeReboot};
use holm_model::host_update::UpdateOrder;
use holm_model::operation::DEFAULT_MAX_PAUSE_MS;
use holm_model::rebootable::check_updatable;
use holm_model::reply::Kind;
use holm_model::rolling_reboot::{RebootOptions, RebootResult, RollingReboot};
use holm_model::version::Feature;
use holm_model::{Command, Message, Reason, State, codes};
use holm_node_base::app::App;
use holm_node_base::host::clock;
use holm_sched::decide::reboot::{obstacles, obstacles_to_resuming};
use holm_wording::Worded;
use uuid::Uuid;

use crate::placement::trial_state::state_after;
use crate::vms::migrate::check_version;
use crate::{
    Accepted, Basis, Failure, Intent, Result, Snapshot, nodes, perform, require_feature, run_blocking,
};

/// Longer than the period of a node's health checks, so that a second report follows the first one after the boot.
const DEFAULT_SETTLE_S: u32 = 15;
pub(crate) const DEFAULT_TIMEOUT_S: u32 = 30 * 60;
const DEFAULT_OPTIONS: RebootOptions = RebootOptions {
    return_vms: false,
    timeout_s: DEFAULT_TIMEOUT_S,
    settle_s: DEFAULT_SETTLE_S,
    max_pause_ms: DEFAULT_MAX_PAUSE_MS,
    allows_restart: false,
};
/// Number of obstacles that a refusal names.
const OBSTACLES_MAX: usize = 10;

/// Begins or resumes a rolling reboot, unless an obstacle is known.
pub async fn begin(app: &App, intent: &Intent, body: &RebootCluster) -> Result<Accepted> {
    begin_with(app, intent, body, UpdateOrder::default()).await
}

/// As [`begin`], with the parts of an update that only the top can set.
pub(crate) async fn begin_with(
    app: &App,
    intent: &Intent,
    body: &RebootCluster,
    order: UpdateOrder,
) -> Result<Accepted> {
    let order = UpdateOrder { id: Uuid::new_v4(), ..order };
    let snapshot = read(app, intent).await?;
    // The reboot that an earlier attempt began is no obstacle to repeating the request.
    if intent.answered(snapshot.state())?.is_none() {
        check(&snapshot, intent, body).await?;
    }
    perform(&app.raft, intent, Basis::Fresh, |state| command(state, body, &order)).await
}

/// Returns the current state, and the state that [`begin`] would produce.
pub async fn simulate(app: &App, intent: &Intent, body: &RebootCluster) -> Result<(Snapshot, State)> {
    let snapshot = read(app, intent).await?;
    let after = check(&snapshot, intent, body).await?;
    Ok((snapshot, after))
}

/// Ends the rolling reboot at once.
pub async fn cancel(app: &App, intent: &Intent) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    let command = |state: &State| {
        let run = state.running_reboot().ok_or_else(|| refusal(codes::reboot_not_running()))?;
        Ok(Command::CancelReboot(CancelReboot { run: run.began }))
    };
    perform(&app.raft, intent, Basis::Fresh, command).await
}

/// The latest rolling reboot.
pub fn find(state: &State) -> Result<&RollingReboot> {
    state.reboot.as_deref().ok_or_else(|| {
        Failure::new(Code::NotFound, "the cluster has had no rolling reboot")
            .hint("to plan one, run `holm cluster reboot --dry-run`")
    })
}

async fn read(app: &App, intent: &Intent) -> Result<Snapshot> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    Snapshot::take(&app.raft, Consistency::Linearizable).await
}

/// Refuses the request with all obstacles, or returns the state after it. Apply finds only the first, and none about VMs.
async fn check(snapshot: &Snapshot, intent: &Intent, body: &RebootCluster) -> Result<State> {
    let (published, actor) = (snapshot.published(), intent.actor());
    let command = command(&published.state, body, &UpdateOrder::default())?;
    run_blocking(move || {
        let state = &published.state;
        if let Command::BeginReboot(begin) = &command
            && state.running_reboot().is_none()
            && state.node_about_to_reboot(clock::now()).is_none()
        {
            let nodes =
                begin.nodes.iter().filter_map(|id| state.nodes.get(id)).filter(|_| begin.update.is_some());
            let mut all = obstacles(state, &begin.nodes, begin.options);
            all.extend(nodes.filter_map(|node| check_updatable(node).err()));
            refuse_any(&all)?;
        }
        let (after, _) = state_after(state, actor, command)?;
        refuse_any(&obstacles_to_resuming(&after, find(&after)?))?;
        Ok(after)
    })
    .await?
}

fn refuse_any(obstacles: &[Message]) -> Result<()> {
    let [first, others @ ..] = obstacles else { return Ok(()) };
    let mut failure = refusal(first.clone());
    if !others.is_empty() {
        let lines: Vec<String> = obstacles.iter().take(OBSTACLES_MAX).map(Worded::worded).collect();
        let shown = if lines.len() < obstacles.len() {
            format!(". The first {} are", lines.len())
        } else {
            String::new()
        };
        failure.detail =
            format!("the rolling reboot has {} obstacles{shown}:\n  {}", obstacles.len(), lines.join("\n  "));
    }
    Err(failure)
}

fn refusal(message: Message) -> Failure {
    Reason::WrongState { message }.into()
}

fn command(state: &State, body: &RebootCluster, order: &UpdateOrder) -> Result<Command> {
    check_version(state)?;
    if body.update || body.allow_restart {
        require_feature(
            state,
            Feature::HostUpdates,
            if body.update { "--update" } else { "--allow-restart" },
        )?;
    }
    let resumed = state.reboot.as_deref().filter(|_| body.resume).and_then(|run| run.update.as_ref());
    if resumed.is_none() && (body.resume && body.update || body.retry_kernel && !body.update) {
        let field = if body.update { "update" } else { "retry_kernel" };
        return Err(Failure::invalid(field, "needs a rolling reboot that is begun with updates"));
    }
    let order = UpdateOrder { retries_kernel: body.retry_kernel, ..order.clone() };
    let options = |usual: RebootOptions| RebootOptions {
        return_vms: body.return_vms.unwrap_or(usual.return_vms),
        timeout_s: body.node_timeout_s.unwrap_or(usual.timeout_s),
        settle_s: body.settle_s.unwrap_or(usual.settle_s),
        max_pause_ms: body.max_pause_ms.unwrap_or(usual.max_pause_ms),
        allows_restart: body.allow_restart || usual.allows_restart,
    };
    if body.resume {
        if body.nodes.is_some() {
            return Err(Failure::invalid("nodes", "cannot be chosen when a rolling reboot is resumed"));
        }
        let run = state.reboot.as_deref().ok_or_else(|| refusal(codes::reboot_not_stopped()))?;
        if let Some(earlier) =
            resumed.filter(|_| run.end.as_ref().is_some_and(|end| end.result != RebootResult::Succeeded))
        {
            // A host makes one attempt for each update, so this is a new one.
            let nodes = run.turn.iter().map(|turn| turn.node).chain(run.pending.iter().copied());
            let nodes = nodes.filter(|id| state.nodes.contains_key(id)).collect();
            let update = Some(Box::new(UpdateOrder {
                proved: earlier.order.proved.clone(),
                failed_kernels: earlier.order.failed_kernels.clone(),
                ..order
            }));
            return Ok(Command::BeginReboot(BeginReboot { nodes, options: options(run.options), update }));
        }
        return Ok(Command::ResumeReboot(ResumeReboot { run: run.began, options: options(run.options) }));
    }
    let id = |name: &String| {
        nodes::find(state, name)
            .map(|node| node.id)
            .map_err(|_| Failure::unknown_reference("nodes", Kind::Node, name))
    };
    let nodes = match &body.nodes {
        Some(names) => names.iter().map(id).collect::<Result<_>>()?,
        None => state.nodes.keys().copied().collect(),
    };
    // Only guests that return can prove a kernel.
    let options = options(RebootOptions { return_vms: body.update, ..DEFAULT_OPTIONS });
    Ok(Command::BeginReboot(BeginReboot { nodes, options, update: body.update.then(|| Box::new(order)) }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn older_cluster_is_told_to_upgrade() {
        let refusal =
            command(&State::default(), &RebootCluster::default(), &UpdateOrder::default()).unwrap_err();
        assert!(refusal.detail.contains("needs cluster version 6"), "{}", refusal.detail);
    }
}
