//! `holm operation wait`, and the wait of each command whose response is an operation.

use std::time::Duration;

use holm_api::{Operation, OperationState};

use super::read;
use crate::args::{self, Format};
use crate::client::Ticket;
use crate::commands::Context;
use crate::commands::wait::{Lines, Wait};
use crate::error::Error;
use crate::output::record::operation::{progress, short_id, summary};
use crate::output::warn;

pub async fn run(cx: &Context, typed: &args::operation::Wait) -> Result<(), Error> {
    let operation = read(cx, &typed.target.operation, typed.target.cell.as_deref()).await?;
    let done = until_succeeded(cx, operation, typed.timeout.unwrap_or(Duration::MAX)).await?;
    warn(&done.warnings);
    cx.output.done(&done, &summary(&done))
}

/// Shows the progress of `operation`, and returns it when it has succeeded. Any other end of the wait is an error.
pub async fn until_succeeded(
    cx: &Context,
    operation: Operation,
    limit: Duration,
) -> Result<Operation, Error> {
    until_succeeded_within(cx, operation, Wait::limit, limit).await
}

/// As [`until_succeeded`]. `limited` gives `limit` its meaning.
pub async fn until_succeeded_within<'a>(
    cx: &'a Context,
    mut operation: Operation,
    limited: fn(Wait<'a>, Duration) -> Wait<'a>,
    limit: Duration,
) -> Result<Operation, Error> {
    if operation.state == OperationState::Running {
        let id = short_id(&operation);
        let again = format!("to wait again, run `holm operation wait {id}`");
        let mut wait = Wait::new(cx, Ticket::of_operation(&operation), &operation.description, &again)
            .lines(Lines::Steps);
        wait = limited(wait, limit);
        // The events of a cell do not reach the top.
        if operation.cell.is_none() {
            wait = wait.woken_by(operation.id, Some(operation.revision));
        }
        let followed = wait.follow().await;
        operation = wait.record().unwrap_or(operation);
        if let Some(mut reason) = wait.ended_early.take() {
            reason[..1].make_ascii_uppercase();
            let cancel = match operation.may_cancel {
                true => format!(". To cancel the operation, run `holm operation cancel {id}`"),
                false => String::new(),
            };
            return Err(Error::OutcomeUnknown {
                detail: format!("operation {id} is still running: {}. {reason}", progress(&operation)),
                hint: operation.next_step.or_else(|| Some(format!("{again}{cancel}"))),
            });
        }
        followed?;
    }
    if operation.state == OperationState::Succeeded {
        return Ok(operation);
    }
    // A script needs the result code too.
    if cx.output.format != Format::Table {
        cx.output.one(&operation)?;
    }
    Err(Error::failed(summary(&operation)))
}
