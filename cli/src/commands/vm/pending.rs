//! The end of every command that changes a VM's hardware: the wait for its node, and the result.

use std::time::Duration;

use holm_api::wait::{retry_notice, typed_name};
use holm_api::{Vm, VmStatus};

use super::wait::{Goal, follow};
use crate::args::Format;
use crate::client::Ticket;
use crate::commands::Context;
use crate::error::Error;
use crate::output;
use crate::output::record::pending::notice;

/// Waits until the VM's node has completed the pending change, or has found that it needs a restart or a resume. In the
/// second case the returned VM still has `pending`. Without a `limit`, it returns the VM at once.
///
/// # Errors
/// [`Error::Failed`] if the node reports an error, and otherwise as [`follow`].
pub async fn wait(cx: &Context, vm: Vm, ticket: Ticket, limit: Option<Duration>) -> Result<Vm, Error> {
    match limit {
        Some(limit) => Box::pin(follow(cx, (vm, ticket), Goal::Reconfigured, limit)).await,
        None => Ok(vm),
    }
}

/// Prints `sentence` if the change is complete. Otherwise it prints the missing changes and the next step.
///
/// # Errors
/// When stdout cannot be written.
pub fn done(cx: &Context, vm: &Vm, sentence: &str) -> Result<(), Error> {
    if vm.status == VmStatus::Error && vm.node.is_some() {
        let name = vm.full_name();
        let next = retry_notice(vm)
            .unwrap_or_else(|| format!("To start it, run `holm vm start {}`", typed_name(vm)));
        output::warn(&[format!("VM {name} is in ERROR, so the change applies from its next start. {next}")]);
    }
    let Some(notice) = notice(vm) else { return cx.output.done(vm, sentence) };
    if cx.output.format != Format::Table
        && vm.pending.as_ref().is_some_and(|pending| pending.obstacle.is_some())
    {
        output::warn(std::slice::from_ref(&notice));
    }
    cx.output.done(vm, &notice)
}
