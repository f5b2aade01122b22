//! The alert of a daemon that cannot run. It needs neither Raft nor a writable disk.
//!
//! The service manager starts a failed daemon again and again. A file in the run directory lets all those processes send one
//! message to each target, and lets the first one that works resolve the alert.

use std::collections::BTreeSet;
use std::io;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures::future::join_all;
use holm_model::{NodeId, State, Timestamp};
use holm_raft::Published;
use holm_vmm::durable::{self, Sync};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::{Outgoing, Sent, notice};
use crate::diagnostics::error_chain::chain;
use crate::host::clock;

const FILE: &str = "failure-alert.json";
/// An attempt delays the next start.
const SEND_TIMEOUT: Duration = Duration::from_secs(15);
const RETRY_NS: u64 = 60_000_000_000;

/// This node and its state in memory, once Raft runs. A failed disk may refuse reads too.
pub static RUNNING: OnceLock<(NodeId, watch::Receiver<Arc<Published>>)> = OnceLock::new();

#[derive(Serialize, Deserialize)]
struct Failure {
    cause: String,
    since: Timestamp,
    /// The names of the targets at which the alert is firing.
    reached: BTreeSet<String>,
    /// The time since the boot before which there is no further attempt.
    retry_at_ns: u64,
}

/// Reports that the daemon did not start, to the targets that are stored in `data_dir`. Blocks, so call it outside a runtime.
pub fn report_start(data_dir: &Path, run_dir: &Path, cause: &str) {
    // A second daemon fails because the first one works.
    if UnixStream::connect(run_dir.join("api.sock")).is_err() {
        report(run_dir, cause, &|| holm_raft::stored_state(data_dir));
    }
}

/// Makes the next report reach all targets, even those that know of the failure.
pub fn rearm(run_dir: &Path) -> io::Result<()> {
    let file = run_dir.join(FILE);
    let Some(earlier) = durable::read_unsynced_json::<Failure>(&file)? else { return Ok(()) };
    durable::write_json(&file, &Failure { reached: BTreeSet::new(), retry_at_ns: 0, ..earlier }, Sync::No)
}

/// Makes a failed write of the log send the alert before it ends the process. `record` gets the cause first.
pub fn watch_store(
    data_dir: PathBuf,
    run_dir: PathBuf,
    record: impl Fn(&str) + Send + std::marker::Sync + 'static,
) {
    holm_raft::on_store_failure(move |error| {
        let cause =
            format!("the file system under {} accepts no writes: {}", data_dir.display(), chain(error));
        record(&cause);
        let in_memory = || RUNNING.get().map(|(node, states)| (*node, states.borrow().state.clone()));
        // Just after a start, the state in memory lacks the end of the log.
        report(&run_dir, &cause, &|| {
            in_memory()
                .filter(|(_, state)| state.alerts.is_enabled())
                .map_or_else(|| holm_raft::stored_state(&data_dir), Ok)
        });
    });
}

/// Makes one attempt, if one is due. `load` returns this node and its state. Blocks, so call it outside a runtime.
fn report(run_dir: &Path, cause: &str, load: &dyn Fn() -> io::Result<(NodeId, State)>) {
    let file = run_dir.join(FILE);
    let attempt = || -> io::Result<()> {
        let earlier = durable::read_unsynced_json::<Failure>(&file)?;
        if earlier.as_ref().is_some_and(|it| clock::boot_ns() < it.retry_at_ns) {
            return Ok(());
        }
        let (node, state) = load()?;
        let now = clock::now().max(state.recorded_time().unwrap_or_default());
        let (since, reached) = earlier.map_or((now, BTreeSet::new()), |it| (it.since, it.reached));
        let mut failure =
            Failure { cause: cause.to_owned(), since, reached, retry_at_ns: clock::boot_ns() + RETRY_NS };
        // Without this record, each start would send the message again.
        std::fs::create_dir_all(run_dir)?;
        durable::write_json(&file, &failure, Sync::No)?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build()?;
        runtime.block_on(failure.send(&state, node, None));
        durable::write_json(&file, &failure, Sync::No)
    };
    if let Err(error) = attempt() {
        tracing::warn!(%error, "cannot send an alert about the failure of this daemon");
    }
}

/// Makes one attempt to resolve the alert of an earlier process. False if a target has yet to receive that.
pub async fn resolve(run_dir: &Path, state: &State, node: NodeId, now: Timestamp) -> io::Result<bool> {
    let file = run_dir.join(FILE);
    let Some(mut failure) = durable::read_unsynced_json::<Failure>(&file)? else { return Ok(true) };
    failure.reached.retain(|name| state.alerts.targets.contains_key(name));
    failure.send(state, node, Some(now)).await;
    if failure.reached.is_empty() {
        return std::fs::remove_file(&file).map(|()| true);
    }
    durable::write_json(&file, &failure, Sync::No).map(|()| false)
}

impl Failure {
    /// Sends the alert to the targets that lack it, or its end to those that have it.
    async fn send(&mut self, state: &State, node: NodeId, ended_at: Option<Timestamp>) {
        let notice = notice::of_failure(state, node, &self.cause, self.since, ended_at);
        let mut attempts = Vec::new();
        for target in state.alerts.targets.values() {
            if self.reached.contains(&target.name) == ended_at.is_some() {
                let (name, channel) = (target.name.clone(), target.channel.clone());
                let outgoing = Outgoing::new(notice.clone());
                attempts.push(async move {
                    let sent = outgoing.send(&channel, SEND_TIMEOUT).await;
                    (name, sent, outgoing.has_reached_some())
                });
            }
        }
        for (name, sent, has_reached_some) in join_all(attempts).await {
            if let (Sent::Failed(problem), false) = (sent, has_reached_some) {
                tracing::warn!(target = name, problem, "cannot deliver an alert about this daemon");
            } else if ended_at.is_some() {
                self.reached.remove(&name);
            } else {
                self.reached.insert(name);
            }
        }
    }
}
