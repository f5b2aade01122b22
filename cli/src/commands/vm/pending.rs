//! The end of every command that changes a VM's hardware: the wait for its node, and the result.

use std::time::Duration;

use holm_api::{Vm, VmStatus};

use super::wait::{Goal, until, until_gone};
use crate::args::Format;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output;
use crate::output::record::pending::notice;

/// Waits until the VM's node has completed the pending change, or has found that it needs a restart or a resume. In the
/// second case the returned VM still has `pending`. Without a `limit`, it returns the VM at once.
///
/// # Errors
/// [`Error::Failed`] if the node reports an error, and otherwise as [`until`].
pub async fn wait(cx: &Context, vm: Vm, limit: Option<Duration>) -> Result<Vm, Error> {
    match limit {
        Some(limit) => Box::pin(until(cx, vm, Goal::Reconfigured, limit)).await,
        None => Ok(vm),
    }
}

/// As [`wait`], but returns `None` if the VM is deleted meanwhile, once it is gone.
///
/// # Errors
/// As [`wait`].
pub async fn wait_unless_deleted(cx: &Context, vm: Vm, limit: Duration) -> Result<Option<Vm>, Error> {
    let target = path::of("vms", &vm.id.to_string(), "")?;
    let waited = match wait(cx, vm, Some(limit)).await {
        Err(error) if error.exit_code() != 1 => return Err(error),
        waited => waited,
    };
    match cx.client.find::<Vm>(&target).await? {
        None => Ok(None),
        Some(vm) if vm.status == VmStatus::Deleting => {
            Box::pin(until_gone(cx, vm, limit)).await.map(|()| None)
        }
        Some(_) => waited.map(Some),
    }
}

/// Prints `sentence` if the change is complete. Otherwise it prints the missing changes and the next step.
///
/// # Errors
/// When stdout cannot be written.
pub fn done(cx: &Context, vm: &Vm, sentence: &str) -> Result<(), Error> {
    let Some(notice) = notice(vm) else { return cx.output.done(vm, sentence) };
    if cx.output.format != Format::Table
        && vm.pending.as_ref().is_some_and(|pending| pending.obstacle.is_some())
    {
        output::warn(std::slice::from_ref(&notice));
    }
    cx.output.done(vm, &notice)
}
