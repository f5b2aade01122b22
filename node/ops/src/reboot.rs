//! Begins, resumes and cancels rolling reboots. The leader's reboot controller carries them out.

pub mod render;

use holm_api::{Code, Consistency, RebootCluster};
use holm_model::access::AccessRole;
use holm_model::command::{BeginReboot, CancelReboot, ResumeReboot};
use holm_model::operation::DEFAULT_MAX_PAUSE_MS;
use holm_model::reply::Kind;
use holm_model::rolling_reboot::{RebootOptions, RollingReboot};
use holm_model::{Command, Message, Reason, State, codes};
use holm_node_base::app::App;
use holm_node_base::host::clock;
use holm_sched::decide::reboot::{obstacles, obstacles_to_resuming};
use holm_wording::Worded;

use crate::placement::dry_run::state_after;
use crate::vms::migrate::check_version;
use crate::{Accepted, Basis, Failure, Intent, Result, Snapshot, nodes, perform, run_blocking};

/// Longer than the period of a node's health checks, so that a second report follows the first one after the boot.
const DEFAULT_SETTLE_S: u32 = 15;
const DEFAULT_OPTIONS: RebootOptions = RebootOptions {
    return_vms: false,
    timeout_s: 30 * 60,
    settle_s: DEFAULT_SETTLE_S,
    max_pause_ms: DEFAULT_MAX_PAUSE_MS,
};
/// Number of obstacles that a refusal names.
const OBSTACLES_MAX: usize = 10;

/// Begins or resumes a rolling reboot, unless an obstacle is known.
pub async fn begin(app: &App, intent: &Intent, body: &RebootCluster) -> Result<Accepted> {
    let snapshot = read(app, intent).await?;
    // The reboot that an earlier attempt began is no obstacle to repeating the request.
    if intent.answered(snapshot.state())?.is_none() {
        check(&snapshot, intent, body).await?;
    }
    perform(&app.raft, intent, Basis::Fresh, |state| command(state, body)).await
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
    let command = command(&published.state, body)?;
    run_blocking(move || {
        let state = &published.state;
        if let Command::BeginReboot(begin) = &command
            && state.running_reboot().is_none()
            && state.node_about_to_reboot(clock::now()).is_none()
        {
            refuse_any(&obstacles(state, &begin.nodes, begin.options))?;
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

fn command(state: &State, body: &RebootCluster) -> Result<Command> {
    check_version(state)?;
    let options = |usual: RebootOptions| RebootOptions {
        return_vms: body.return_vms.unwrap_or(usual.return_vms),
        timeout_s: body.node_timeout_s.unwrap_or(usual.timeout_s),
        settle_s: body.settle_s.unwrap_or(usual.settle_s),
        max_pause_ms: body.max_pause_ms.unwrap_or(usual.max_pause_ms),
    };
    if body.resume {
        if body.nodes.is_some() {
            return Err(Failure::invalid("nodes", "cannot be chosen when a rolling reboot is resumed"));
        }
        let run = state.reboot.as_deref().ok_or_else(|| refusal(codes::reboot_not_stopped()))?;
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
    Ok(Command::BeginReboot(BeginReboot { nodes, options: options(DEFAULT_OPTIONS) }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn older_cluster_is_told_to_upgrade() {
        let refusal = command(&State::default(), &RebootCluster::default()).unwrap_err();
        assert!(refusal.detail.contains("needs cluster version 6"), "{}", refusal.detail);
    }
}
