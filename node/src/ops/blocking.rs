//! Runs work outside the task of a request. The work is boxed, so that tokio's task code is compiled once for all callers.

use std::any::Any;

use futures::FutureExt;
use holm_api::Code;
use tokio::task::JoinHandle;

use super::failure::{Failure, Result};

type Output = Box<dyn Any + Send>;

/// Runs `work`, such as a scheduling decision about many VMs, on a thread that may block.
///
/// # Errors
/// Only when `work` panics.
pub async fn run_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T> {
    let work: Box<dyn FnOnce() -> Output + Send> = Box::new(move || Box::new(work()));
    join(tokio::task::spawn_blocking(work)).await.map(unbox)
}

/// Runs `work` to its end, even if the client disconnects and the request is dropped.
///
/// # Errors
/// The failure of `work`, or a panic in it.
pub async fn run_detached<T: Send + 'static>(
    work: impl Future<Output = Result<T>> + Send + 'static,
) -> Result<T> {
    join(tokio::spawn(work.map(|result| Box::new(result) as Output).boxed())).await.and_then(unbox)
}

async fn join(task: JoinHandle<Output>) -> Result<Output> {
    let failed =
        |error| Failure::new(Code::Internal, format!("the daemon failed to handle the request: {error}"));
    task.await.map_err(failed)
}

fn unbox<T: 'static>(output: Output) -> T {
    *output.downcast().expect("the task boxed a value of this type")
}
