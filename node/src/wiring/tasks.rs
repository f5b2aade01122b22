//! Starts the tasks that the daemon cannot work without.

use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Runs a task without which the daemon would answer but not work: if it ends or panics, the process ends too, so that
/// the service manager starts a new one. Running VMs are not affected.
pub fn essential(
    tasks: &TaskTracker,
    stop: &CancellationToken,
    name: &'static str,
    task: impl Future<Output = ()> + Send + 'static,
) {
    let stop = stop.clone();
    tasks.spawn(async move { holm_raft::essential(name, || stop.is_cancelled(), task).await });
}

/// Runs an essential task that may end when its work is done.
pub fn essential_until_done(
    tasks: &TaskTracker,
    name: &'static str,
    task: impl Future<Output = ()> + Send + 'static,
) {
    tasks.spawn(holm_raft::essential(name, || true, task));
}
