//! Rule 4 of FENCING.md: a process that becomes leader proposes `BeginLeadership`, and does nothing that only a leader
//! may do until it has applied that entry itself. The very first leader proposes `InitCluster` before it. From then on
//! the leader keeps the clock of the log at the time of most members' clocks (see [`crate::log_clock`]).

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use holm_model::command::{BeginLeadership, SetClock};
use holm_model::{Actor, Command, Proposal, Timestamp};
use openraft::async_runtime::WatchReceiver;
use tokio::time::Instant;

use crate::core::Core;
use crate::log_clock::{right_time, wall};
use crate::peers::Lane;
use crate::peers::rpc::Proposed;

/// Longest wait for one attempt.
const TRY: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(20);
/// How often a leader checks its wall clock.
const LOOK: Duration = Duration::from_secs(1);
/// How often a leader compares its wall clock with the other members' clocks if nothing seems wrong.
const COMPARE: Duration = Duration::from_secs(60);

/// Begins the leadership each time this process becomes leader.
pub(crate) async fn run(core: Arc<Core>) {
    // Unlike Raft's other metrics, these do not change with every entry.
    let mut metrics = core.raft.server_metrics();
    let mut compared = None;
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
            keep_clock(&core, &mut compared).await;
        }
        let changed = tokio::time::timeout(LOOK, metrics.changed()).await;
        if matches!(changed, Ok(Err(_))) {
            return core.await_the_end().await;
        }
    }
}

/// Moves the clock of the log to the time of most members' wall clocks, if they differ too much.
async fn keep_clock(core: &Core, compared: &mut Option<Instant>) {
    let is_due = compared.is_none_or(|at| at.elapsed() >= COMPARE);
    if core.log_clock.apart_ms(wall()).is_none() && !is_due {
        return;
    }
    let asked_at = Instant::now();
    *compared = Some(asked_at);
    let Some(right) = right_time(core.wall_clocks().await) else { return };
    let since = || u64::try_from(asked_at.elapsed().as_millis()).unwrap_or(u64::MAX);
    let apart_ms = || core.log_clock.apart_ms(Timestamp(right.0.saturating_add(since())));
    if apart_ms().is_none() {
        return;
    }
    // Entries stamped before are applied before, and no entry is stamped until the clock is set.
    let Ok(_alone) = tokio::time::timeout(LOOK, core.stamping.write()).await else { return };
    let Some(by_ms) = apart_ms() else { return };
    let leadership = core.state().state.leadership;
    let Some(leadership) = leadership.filter(|leadership| leadership.incarnation == core.incarnation) else {
        return;
    };
    tracing::info!(by_ms, "the clock of the log is set: it differed from the wall clocks");
    let set = Command::SetClock(SetClock { leadership: leadership.revision, by_ms });
    let outcome = core.stamp_and_commit(proposal(core, set), Instant::now() + TRY).await;
    if !matches!(outcome, Proposed::Committed { .. }) {
        tracing::debug!(?outcome, "the clock is not set yet");
    }
}

impl Core {
    /// The wall clocks of all members that answer, converted to the moment of this call.
    async fn wall_clocks(&self) -> Vec<Timestamp> {
        let begun = Instant::now();
        let here = wall();
        let published = self.state();
        // Members of the first release do not know the call.
        let knows = published.state.version() >= 2;
        let others = published.state.nodes.keys().copied().filter(|node| knows && *node != self.node());
        let asked = others.map(|node| async move {
            let clock = self.peers.call(node, Lane::Calls, LOOK, |client, context, caller| async move {
                client.wall_clock(context, caller).await
            });
            let clock = clock.await.ok()?;
            let half_way = u64::try_from(begun.elapsed().as_millis() / 2).unwrap_or(0);
            Some(Timestamp(clock.saturating_sub(half_way)))
        });
        join_all(asked).await.into_iter().flatten().chain([here]).collect()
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
            tracing::error!(command = step.name(), "the new cluster cannot be closed, so it does not begin");
            return tokio::time::sleep(LOOK).await;
        }
        if !commit(core, Some(step.clone())).await {
            return;
        }
        last = Some(step);
    }
    let begin = BeginLeadership { node: core.node(), term, incarnation: core.incarnation };
    if commit(core, Some(Command::BeginLeadership(begin))).await {
        tracing::info!(node = %core.node(), term, "leads the cluster");
    }
}

/// Commits and applies `command`, or an empty entry.
async fn commit(core: &Core, command: Option<Command>) -> bool {
    let deadline = Instant::now() + TRY;
    let Some(command) = command else {
        return matches!(tokio::time::timeout_at(deadline, core.raft.write_blank()).await, Ok(Ok(_)));
    };
    match core.commit(proposal(core, command), deadline).await {
        Proposed::Committed { .. } => true,
        outcome => {
            tracing::debug!(?outcome, "leadership is not begun yet");
            false
        }
    }
}

fn proposal(core: &Core, command: Command) -> Proposal {
    let actor = Actor { name: format!("node/{}", core.node()), project: String::new() };
    Proposal { key: None, seen: core.state().state.revision, actor, command }
}
