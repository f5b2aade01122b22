//! Starts the tasks that the daemon cannot work without.

use futures::FutureExt;
use futures::future::BoxFuture;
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
    start(tasks, name, Box::new(move || stop.is_cancelled()), task.boxed());
}

/// Runs an essential task that may end when its work is done.
pub fn essential_until_done(
    tasks: &TaskTracker,
    name: &'static str,
    task: impl Future<Output = ()> + Send + 'static,
) {
    start(tasks, name, Box::new(|| true), task.boxed());
}

/// Not generic, so that all tasks share one copy of tokio's task code.
fn start(
    tasks: &TaskTracker,
    name: &'static str,
    may_end: Box<dyn Fn() -> bool + Send>,
    task: BoxFuture<'static, ()>,
) {
    tasks.spawn(holm_raft::essential(name, may_end, task));
}
