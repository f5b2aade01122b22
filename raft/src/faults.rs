//! Faults on demand. A test proves something only if it notices a store without fsync, or a node that goes on after a
//! panic; these switches cause exactly that. Compiled in with the feature `planted-faults` only, which no product crate
//! enables, and off even then.

use std::time::Duration;

use holm_model::version::CLUSTER_VERSION;
use openraft::async_runtime::WatchReceiver;

use crate::handle::Handle;
use crate::planted;
pub use crate::planted::{
    fail_next_sync, keep_values_whole, make_clusters_of_the_first_release, panic_in_a_task, panic_in_apply,
    skip_sync,
};
use crate::store::LogStore;
use crate::types::Data;

/// Sets whether the member of `handle` reports that it runs the first release.
pub fn claim_first_release(handle: &Handle, claims: bool) {
    let member = (handle.identity().cluster, handle.node_id());
    planted::claim_first_release(member, claims);
}

/// Changes the store of one node as a raise of its cluster's version does.
///
/// # Errors
/// If the disk does not allow it.
pub async fn leave_first_release(store: &LogStore) -> std::io::Result<()> {
    store.require(CLUSTER_VERSION).await
}

/// Delays the next lease granted in the cluster of `handle`: `work` runs after the quorum round and before the
/// grant.
pub fn hold_up_next_grant(handle: &Handle, work: impl FnOnce() + Send + 'static) {
    planted::hold_up_next_grant(handle.identity().cluster, Box::new(work));
}

/// Counts the passes of Raft's core within `time`. Passes in quick succession can count as one.
pub async fn count_passes(handle: &Handle, time: Duration) -> usize {
    let (mut metrics, mut passes) = (handle.core().raft.metrics(), 0);
    let end = tokio::time::Instant::now() + time;
    while matches!(tokio::time::timeout_at(end, metrics.changed()).await, Ok(Ok(()))) {
        passes += 1;
    }
    passes
}

/// Ends Raft's core by a panic.
pub async fn panic_in_core(handle: &Handle) {
    let broken = handle.core().raft.with_raft_state::<_, ()>(|_| panic!("planted in the core"));
    let _ = broken.await;
}

/// Commits an entry as a later version would write it.
pub async fn commit_entry_of_the_future(handle: &Handle) {
    let _ = handle.core().raft.client_write(Data::of_the_future()).await;
}

/// Stops without handing over leadership, and without recording how far the log is committed, as a crash would.
pub async fn stop_abruptly(handle: &Handle) {
    handle.end_tasks().await;
    handle.core().store.abandon().await;
}
