//! On the leader, makes the steps of workflows that apply cannot decide: the end of a drain that leaves VMs on its node, and the
//! moment at which a VM can return, or can make its move of a rebalancing.

use std::time::Duration;

use holm_model::command::WorkflowChange;
use holm_model::replication::{ProtectionState, protection};
use holm_model::workflow::{MoveStage, Task, Workflow};
use holm_model::{Command, State};
use holm_node_base::app::Shared;
use holm_node_base::tasks::{Backoff, Retry, Setback};
use holm_node_ops::run_blocking;
use holm_sched::Policy;
use holm_sched::migrating_drain::is_done;
use holm_sched::rebalance::{self, Move, Plan};
use tokio_util::sync::CancellationToken;

const ACTOR: &str = "controller/workflows";
/// A blocked drain can last for days, so one look serves all writes of this period.
const BURST: Duration = Duration::from_millis(100);

/// Runs until cancelled.
pub async fn run(app: Shared, stop: CancellationToken) {
    stop.run_until_cancelled(Box::pin(drive(&app))).await;
}

async fn drive(app: &Shared) {
    let mut states =
        app.raft.watch_part(|a, b| a.workflows.running.is_empty() && b.workflows.running.is_empty());
    let mut retry =
        Retry::new(&app.tasks, "the supervision of drains and returns".to_owned(), Backoff::STANDARD);
    loop {
        let attempt = step(app).await;
        let is_idle = attempt.is_ok();
        retry.pause_after(attempt).await;
        // Each proposal changes the state, and so does a new leader.
        if is_idle && states.changed().await.is_err() {
            return std::future::pending().await;
        }
    }
}

async fn step(app: &Shared) -> Result<(), Setback> {
    let published = app.raft.state();
    if published.state.leadership.is_none_or(|leadership| leadership.node != app.raft.node_id()) {
        return Ok(());
    }
    let due = run_blocking(move || {
        published.state.workflows.running.values().find_map(|it| next(&published.state, it))
    });
    let Some(change) = due.await? else {
        tokio::time::sleep(BURST).await;
        return Ok(());
    };
    let proposed = app.raft.propose_here(Command::ChangeWorkflow(change), ACTOR).await;
    proposed.map(drop).map_err(|error| Setback::Waiting(error.to_string()))
}

fn next(state: &State, workflow: &Workflow) -> Option<WorkflowChange> {
    let began = workflow.began;
    match workflow.task {
        Task::Drain(node) => {
            let node = state.nodes.get(&node)?;
            is_done(state, node, node.drain?)
                .then_some(WorkflowChange::FinishDrain { began, seen: workflow.revision })
        }
        Task::Return(_) => {
            let queued = workflow.vms.iter().filter(|it| it.stage == MoveStage::Queued);
            let ready = queued.filter_map(|it| state.vms.get(&it.vm)).find(|vm| {
                protection(state, vm).is_none_or(|it| it.state != ProtectionState::Resynchronising)
            })?;
            Some(WorkflowChange::ReturnVm { began, vm: ready.id })
        }
        Task::Rebalance { migrates: true, .. } => continue_rebalance(state, workflow),
        _ => None,
    }
}

fn continue_rebalance(state: &State, workflow: &Workflow) -> Option<WorkflowChange> {
    let began = workflow.began;
    let attempt = |vm| WorkflowChange::ContinueRebalance { began, vm, admitted: state.revision };
    let mut plan = Plan::default();
    for moved in &workflow.vms {
        let MoveStage::Planned { epoch, to, options } = moved.stage else { continue };
        let Some(vm) = state.vms.get(&moved.vm).filter(|vm| state.migration_of(vm).is_none()) else {
            continue;
        };
        // Apply records why an outdated move is refused.
        let Some(claim) = vm.claim.as_ref().filter(|claim| claim.epoch == epoch) else {
            return Some(attempt(vm.id));
        };
        plan.moves.push(Move {
            vm: vm.id,
            name: vm.name.clone(),
            from: claim.node,
            to,
            gain: 0,
            cold: options.cold,
        });
    }
    if plan.moves.is_empty() {
        return None;
    }
    if let Some(first) = rebalance::due(state, &Policy::of(&state.scheduler), &plan).first() {
        return Some(attempt(first.vm));
    }
    // Any migration may still free the capacity or the server group.
    state
        .migrations()
        .is_empty()
        .then_some(WorkflowChange::AbandonRebalance { began, seen: workflow.revision })
}
