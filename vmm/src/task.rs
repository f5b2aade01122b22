//! Starts tokio tasks. Tokio's task code is generic, and the compiler copies it for every closure and future. These functions
//! box the work, so that all callers share one copy.

use std::any::Any;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures::FutureExt;
use futures::future::BoxFuture;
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

    #[tokio::test]
    async fn dropped_task_continues() {
        let (done, finished) = oneshot::channel();
        drop(spawn(async { done.send(7) }));
        assert_eq!(finished.await, Ok(7));
    }
}
