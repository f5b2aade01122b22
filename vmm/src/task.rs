//! Starts tokio tasks. Tokio's task code is generic, and the compiler copies it for every closure and future. These functions
//! box the work, so that all callers share one copy.

use std::any::Any;
use std::future::poll_fn;
use std::marker::PhantomData;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::Semaphore;
use tokio::task::{JoinError, JoinHandle};

type Output = Box<dyn Any + Send>;

/// The result of a task. As with tokio's `JoinHandle`, the task continues if this is dropped.
#[derive(Debug)]
pub struct Task<T>(JoinHandle<Output>, PhantomData<fn() -> T>);

/// Runs `work` as a task of the current runtime.
pub fn spawn<T: Send + 'static>(work: impl Future<Output = T> + Send + 'static) -> Task<T> {
    fn start(work: BoxFuture<'static, Output>) -> JoinHandle<Output> {
        tokio::spawn(work)
    }
    Task(start(work.map(|output| Box::new(output) as Output).boxed()), PhantomData)
}

/// Runs `work` on a thread of the current runtime that may block.
pub fn spawn_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Task<T> {
    fn start(work: Box<dyn FnOnce() -> Output + Send>) -> JoinHandle<Output> {
        tokio::task::spawn_blocking(work)
    }
    Task(start(Box::new(move || Box::new(work()))), PhantomData)
}

/// Runs `work`, whose file calls can hang with a disk. The runtime's other tasks move to another thread meanwhile.
/// Do not nest it.
pub async fn may_block<T>(work: impl Future<Output = T>) -> T {
    /// Leaves most of tokio's 512 threads to other work.
    static THREADS: Semaphore = Semaphore::const_new(128);
    fn step(poll: &mut dyn FnMut()) {
        match Handle::current().runtime_flavor() {
            RuntimeFlavor::MultiThread => tokio::task::block_in_place(poll),
            _ => poll(),
        }
    }
    let mut work = pin!(work);
    loop {
        let (thread, mut polled) = (THREADS.acquire().await, Poll::Pending);
        poll_fn(|cx| {
            step(&mut || polled = work.as_mut().poll(cx));
            Poll::Ready(())
        })
        .await;
        drop(thread);
        match polled {
            Poll::Ready(output) => return output,
            Poll::Pending => futures::pending!(),
        }
    }
}

impl<T: 'static> Future for Task<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        self.0
            .poll_unpin(cx)
            .map_ok(|output| *output.downcast().expect("the task boxed a value of this type"))
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn task_returns_its_value_or_its_panic() {
        assert_eq!(spawn(async { "async" }).await.unwrap(), "async");
        assert_eq!(spawn_blocking(|| 7).await.unwrap(), 7);
        assert!(spawn_blocking::<()>(|| panic!("planted")).await.unwrap_err().is_panic());
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn blocked_work_lets_other_tasks_run() {
        let (began, has_begun) = oneshot::channel();
        let (release, released) = std::sync::mpsc::channel();
        let blocked = spawn(may_block(async move {
            tokio::task::yield_now().await;
            began.send(()).unwrap();
            released.recv_timeout(std::time::Duration::from_secs(60))
        }));
        has_begun.await.unwrap();
        spawn(async move { release.send(7) }).await.unwrap().unwrap();
        assert_eq!(blocked.await.unwrap(), Ok(7));
    }

    #[tokio::test]
    async fn dropped_task_continues() {
        let (done, finished) = oneshot::channel();
        drop(spawn(async { done.send(7) }));
        assert_eq!(finished.await, Ok(7));
    }
}
