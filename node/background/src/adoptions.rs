//! On the leader, records the end of each adoption.

use std::time::Duration;

use holm_model::Command;
use holm_model::command::AdoptionChange;
use holm_node_base::app::Shared;
use holm_node_base::consensus::propose::propose;
use holm_node_ops::spares::verdict::{self, Verdict};
use tokio_util::sync::CancellationToken;

const PERIOD: Duration = Duration::from_millis(500);

/// Runs until cancelled.
pub async fn run(app: Shared, stop: CancellationToken) {
    while stop.run_until_cancelled(Box::pin(step(&app))).await.is_some() {}
}

async fn step(app: &Shared) {
    app.raft.until_state(|state| !state.workflows.adoptions().is_empty()).await;
    tokio::time::sleep(PERIOD).await;
    let published = app.raft.state();
    let state = &published.state;
    if !app.caught_up() || state.leadership.is_none_or(|it| it.node != app.raft.node_id()) {
        return;
    }
    for (workflow, adoption) in state.workflows.adoptions() {
        if let Verdict::Ended(ending, vms) =
            verdict::current(state, adoption, workflow.started_at, app.raft.now_in(state)).await
        {
            // The next step repeats a proposal that is lost.
            let end = AdoptionChange::End { began: workflow.began, ending, vms };
            propose(&app.raft, Command::ChangeAdoption(end)).await;
        }
    }
}
