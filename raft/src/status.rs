//! Publishes this member's role in Raft, and checks that the member still works. After a panic of Raft's core the
//! metrics would go on saying "leader": so core and state machine are probed from time to time, and a member that
//! failed ends its process.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use holm_model::NodeId;
use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::Fatal;
use tokio::time::{Instant, sleep_until, timeout};

use crate::cadence;
use crate::core::Core;
use crate::host::fatal::{stop_for_outside_cause, stop_process};
use crate::leadership::stall::STALLED;
use crate::published::RaftStatus;
use crate::types::{TypeConfig, node_id};

/// Shortest pause between two publications while the log grows.
const PACE: Duration = Duration::from_millis(20);
/// Longest pause between two publications: members may grow silent without any event.
const REFRESH: Duration = Duration::from_millis(500);
/// Pause between two probes.
const PROBE: Duration = Duration::from_secs(1);
/// A probe that takes longer is reported as a warning.
const SLOW: Duration = Duration::from_secs(10);

/// Keeps [`RaftStatus`] up to date.
pub(crate) async fn publish(core: Arc<Core>) {
    let mut metrics = core.raft.metrics();
    let mut role = core.raft.server_metrics();
    let mut published = core.published.clone();
    loop {
        let (told, now) = (standing(&core), status(&core));
        let has_advanced = position(&core.status.borrow()) != position(&now);
        core.status.send_if_modified(|known| {
            let before = std::mem::replace(known, now);
            roles(&before) != roles(known)
        });
        // Raft's metrics change several times with every entry, so they are ignored for a moment while the log grows.
        let due = Instant::now() + if has_advanced { PACE } else { REFRESH };
        loop {
            tokio::select! {
                changed = metrics.changed(), if !has_advanced => if changed.is_err() { return core.await_the_end().await },
                changed = role.changed() => if changed.is_err() { return core.await_the_end().await },
                changed = published.changed() => if changed.is_err() { return core.await_the_end().await },
                () = sleep_until(due) => break,
            }
            if !has_advanced || standing(&core) != told {
                break;
            }
        }
    }
}

fn position(status: &RaftStatus) -> (u64, u64) {
    (status.last_log_index, status.applied_index)
}

/// The part of the status whose changes wake its listeners.
fn roles(status: &RaftStatus) -> (u64, Option<NodeId>, [bool; 2], [&[NodeId]; 2]) {
    let members = [status.voters.as_slice(), status.learners.as_slice()];
    (status.term, status.leader, [status.leading, status.removed], members)
}

/// Changes that are published at once: term, leader, whether this process leads, members, removed or not.
fn standing(core: &Core) -> impl PartialEq + use<> {
    let (term, members) = {
        let metrics = core.raft.metrics();
        let metrics = metrics.borrow_watched();
        (metrics.current_term, *metrics.membership_config.log_id())
    };
    let leading = core.is_leader() && core.has_begun(term);
    (term, core.leader(), leading, members, core.peers.told_removed())
}

fn status(core: &Core) -> RaftStatus {
    let metrics = core.metrics();
    let membership = metrics.membership_config.membership();
    // While the membership changes, voters are the members that vote in both configurations.
    let voters = membership
        .voter_ids()
        .filter(|id| membership.get_joint_config().iter().all(|config| config.contains(id)));
    let index = |log_id: Option<crate::types::LogId>| log_id.map_or(0, |log_id| log_id.index);
    let others = |id: &u64| *id != metrics.id;
    RaftStatus {
        term: metrics.current_term,
        leader: core.leader(),
        leading: core.is_leader() && core.has_begun(metrics.current_term),
        voters: voters.map(node_id).collect(),
        learners: membership.learner_ids().map(node_id).collect(),
        last_log_index: metrics.last_log_index.unwrap_or(0),
        applied_index: core.published.borrow().log_index,
        snapshot_index: index(metrics.snapshot),
        purged_index: index(metrics.purged),
        silent_ms: metrics
            .heartbeat
            .iter()
            .flatten()
            .filter(|(id, _)| others(id))
            .filter_map(|(id, heard)| Some((node_id(*id), heard.as_ref()?.elapsed())))
            .map(|(id, silent)| (id, u64::try_from(silent.as_millis()).unwrap_or(u64::MAX)))
            .collect(),
        matched: metrics
            .replication
            .iter()
            .flatten()
            .filter(|(id, _)| others(id))
            .map(|(id, matched)| (node_id(*id), index(*matched)))
            .collect(),
        removed: core.peers.told_removed(),
        snapshot_problem: core.snapshot_problem.lock().clone(),
        disk_stalled_ms: stalled_ms(core.store.busy_for()),
    }
}

fn stalled_ms(busy: Duration) -> u64 {
    if busy < STALLED { 0 } else { u64::try_from(busy.as_millis()).unwrap_or(u64::MAX) }
}

/// Ends the process if this member has failed.
pub(crate) async fn watch(core: Arc<Core>) {
    let metrics = core.raft.metrics();
    loop {
        let running = metrics.borrow_watched().running_state.clone();
        if let Err(fatal) = running {
            return fail(&core, &fatal);
        }
        cadence::tick(PROBE).await;
        match timeout(SLOW, probe(&core)).await {
            Ok(Ok(())) => {}
            Ok(Err(fatal)) => return fail(&core, &fatal),
            Err(_) => tracing::warn!(
                "Raft has not responded for {} s. Check whether the disk is slow",
                SLOW.as_secs()
            ),
        }
    }
}

/// Checks that Raft's core and the state machine answer.
async fn probe(core: &Core) -> Result<(), Fatal<TypeConfig>> {
    core.raft.with_raft_state(|_| ()).await?;
    core.raft.with_state_machine(|_| async {}.boxed()).await
}

fn fail(core: &Core, fatal: &Fatal<TypeConfig>) {
    if !core.is_stopping() {
        let stop =
            if matches!(fatal, Fatal::StorageError(_)) { stop_for_outside_cause } else { stop_process };
        stop(&format!("Raft has failed: {fatal}"));
    }
}
