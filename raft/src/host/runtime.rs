//! The runtime on which a member was started. Its connections, and the proposals and reads of clients, run there whichever runtime
//! asks for them: the many small steps of a write then wake no other thread.

use std::panic::{AssertUnwindSafe, resume_unwind};

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::sync::{mpsc, oneshot};

/// The queue of tasks for that runtime.
#[derive(Clone, Debug)]
pub(crate) struct Runtime(mpsc::UnboundedSender<BoxFuture<'static, ()>>);

impl Runtime {
    pub(crate) fn current() -> Self {
        let (tasks, mut queue) = mpsc::unbounded_channel();
        // Tokio takes tasks of other threads one at a time, so each proposal would be a batch of its own. This task starts all that
        // wait, up to Tokio's budget of 128 a turn: a flood of requests leaves Raft's own tasks their turns.
        tokio::spawn(async move {
            while let Some(task) = queue.recv().await {
                tokio::spawn(task);
            }
        });
        Self(tasks)
    }

    /// Runs `work` on this runtime. It begins when the result is awaited, ends at its next wait after that is dropped, and its panic
    /// is the caller's.
    pub(crate) fn run<T: Send + 'static>(&self, work: BoxFuture<'static, T>) -> BoxFuture<'_, T> {
        Box::pin(async {
            let (mut caller, result) = oneshot::channel();
            self.spawn(async move {
                tokio::select! {
                    biased;
                    () = caller.closed() => {}
                    result = AssertUnwindSafe(work).catch_unwind() => drop(caller.send(result)),
                }
            });
            match result.await {
                Ok(result) => result.unwrap_or_else(|panic| resume_unwind(panic)),
                Err(_) => std::future::pending().await,
            }
        })
    }

    /// Runs `task` until it ends by itself.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        // The runtime ends only with its process.
        let _ = self.0.send(task.boxed());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn work_ends_when_its_caller_stops_waiting() {
        let (held, released) = oneshot::channel::<()>();
        let endless = async move {
            std::future::pending::<()>().await;
            drop(held);
        };
        assert_eq!(Runtime::current().run(endless.boxed()).now_or_never(), None);
        assert!(released.await.is_err());
    }

    #[tokio::test]
    async fn panic_of_the_work_reaches_its_caller() {
        let runtime = Runtime::current();
        let work = runtime.run::<()>(async { panic!("a defect") }.boxed());
        let panic = AssertUnwindSafe(work).catch_unwind().await.unwrap_err();
        assert_eq!(panic.downcast_ref(), Some(&"a defect"));
    }
}
