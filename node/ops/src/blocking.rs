//! Runs work outside the task of a request.

use holm_api::Code;
use holm_vmm::task::{spawn, spawn_blocking};
use tokio::task::JoinError;

use super::failure::{Failure, Result};

/// Runs `work`, such as a scheduling decision about many VMs, on a thread that may block.
///
/// # Errors
/// Only when `work` panics.
pub async fn run_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T> {
    spawn_blocking(work).await.map_err(failed)
}

/// Runs `work` to its end, even if the client disconnects and the request is dropped.
///
/// # Errors
/// The failure of `work`, or a panic in it.
pub async fn run_detached<T: Send + 'static>(
    work: impl Future<Output = Result<T>> + Send + 'static,
) -> Result<T> {
    spawn(work).await.map_err(failed)?
}

fn failed(error: JoinError) -> Failure {
    Failure::new(Code::Internal, format!("the daemon failed to handle the request: {error}"))
}
