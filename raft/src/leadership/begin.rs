//! Rule 4 of FENCING.md: a process that becomes leader proposes `BeginLeadership`, and does nothing that only a leader
//! may do until it has applied that entry itself. The very first leader proposes `InitCluster` before it. From then on
//! the leader keeps the clock of the log at the time of most members' clocks (see [`crate::wall_clocks`]).

use std::sync::Arc;
use std::time::Duration;

use holm_model::command::BeginLeadership;
use holm_model::{Actor, Command, Proposal};
use openraft::async_runtime::WatchReceiver;
use tokio::time::Instant;

use crate::cadence;
use crate::core::Core;
use crate::peers::rpc::ProposalResult;

/// Longest wait for one attempt.
const TRY: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(20);
/// How often a leader checks its wall clock.
const LOOK: Duration = Duration::from_secs(1);

/// Begins the leadership each time this process becomes leader.
pub(crate) async fn run(core: Arc<Core>) {
    // Unlike Raft's other metrics, these do not change with every entry.
    let mut metrics = core.raft.server_metrics();
    loop {
        let (leads, term) = {
            let metrics = metrics.borrow_watched();
            (metrics.state.is_leader(), metrics.vote.leader_id.term)
        };
        if leads && !core.has_begun(term) {
            begin(&core, term).await;
            tokio::time::sleep(PAUSE).await;
            continue;
        }
        if leads {
            core.keep_clock().await;
        }
        tokio::select! {
            changed = metrics.changed() => if changed.is_err() { return core.await_the_end().await },
            () = cadence::tick(LOOK), if leads => {}
        }
    }
}

/// One attempt to begin; if the lease of the old leader or a newer leader refuses it, it is repeated while this process
/// still leads.
async fn begin(core: &Core, term: u64) {
    // Once an entry of this term is applied, so are all entries of earlier leaders: later entries continue their clock.
    if !commit(core, None).await {
        return;
    }
    if let Some(init) = core.identity.bootstrap.clone()
        && core.state().state.cluster.is_none()
        && !commit(core, Some(Command::InitCluster(init))).await
    {
        return;
    }
    let mut last = None;
    while let Some(step) = core.next_step_to_close() {
        if last.as_ref() == Some(&step) {
            tracing::error!(
                command = step.name(),
                "cannot initialise the new cluster, because it cannot be closed"
            );
            return tokio::time::sleep(LOOK).await;
        }
        if !commit(core, Some(step.clone())).await {
            return;
        }
        last = Some(step);
    }
    let begin = BeginLeadership { node: core.node(), term, incarnation: core.incarnation };
    if commit(core, Some(Command::BeginLeadership(begin))).await {
        tracing::info!(node = %core.node(), term, "this node is now the leader");
    }
}

/// Commits and applies `command`, or an empty entry.
async fn commit(core: &Core, command: Option<Command>) -> bool {
    let deadline = Instant::now() + TRY;
    let Some(command) = command else {
        return matches!(tokio::time::timeout_at(deadline, core.raft.write_blank()).await, Ok(Ok(_)));
    };
    match core.commit(proposal(core, command), deadline).await {
        ProposalResult::Committed { .. } => true,
        outcome => {
            tracing::debug!(?outcome, "the start of this leadership is not committed yet");
            false
        }
    }
}

fn proposal(core: &Core, command: Command) -> Proposal {
    let actor = Actor { name: format!("node/{}", core.node()), project: String::new() };
    Proposal { key: None, seen: core.state().state.revision, actor, command }
}
