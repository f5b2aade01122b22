//! `holm operation wait`, and the wait of each command whose response is an operation.

use std::time::Duration;

use holm_api::operation::WaitStatus;
use holm_api::{Operation, OperationState};

use super::read;
use crate::args::{self, Format};
use crate::client::Ticket;
use crate::commands::Context;
use crate::commands::wait::{Lines, Wait};
use crate::error::Error;
use crate::output::record::operation::{progress, short_id, summary};
use crate::output::warn;
use crate::work::Work;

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
    until_succeeded_within(cx, operation, |wait, limit| wait.limit(limit), limit).await
}

/// As [`until_succeeded`]. `limited` gives `limit` its meaning.
pub async fn until_succeeded_within(
    cx: &Context,
    operation: Operation,
    limited: Limited,
    limit: Duration,
) -> Result<Operation, Error> {
    let ended = match operation.state {
        OperationState::Running => follow(cx, &operation, Work::Operation, limited, limit).await?.0,
        _ => operation,
    };
    if ended.state == OperationState::Succeeded { Ok(ended) } else { Err(failure(cx, &ended)) }
}

type Limited = for<'a> fn(Wait<'a>, Duration) -> Wait<'a>;

/// Shows the progress of `begun`, and returns its record and its status at the end of the wait.
pub async fn follow(
    cx: &Context,
    begun: &Operation,
    work: Work<'_>,
    limited: Limited,
    limit: Duration,
) -> Result<(Operation, WaitStatus), Error> {
    let id = short_id(begun);
    let again = format!("to wait again, run `holm operation wait {id}`");
    let wait = Wait::new(cx, Ticket::of_operation(begun), work, &begun.description, &again);
    let mut wait = limited(wait.lines(Lines::Steps), limit);
    // The events of a cell do not reach the top.
    if begun.cell.is_none() {
        wait = wait.woken_by(
            if matches!(work, Work::Job(_)) { begun.target.id } else { begun.id },
            Some(begun.revision),
        );
    }
    let followed = wait.follow().await;
    let operation = wait.operation().unwrap_or_else(|| begun.clone());
    if let Some(mut reason) = wait.ended_early.take().filter(|_| operation.state == OperationState::Running) {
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
    Ok((operation, followed?))
}

/// The error for an operation that has not succeeded.
pub fn failure(cx: &Context, ended: &Operation) -> Error {
    // A script needs the result code too.
    let printed = if cx.output.format == Format::Table { Ok(()) } else { cx.output.one(ended) };
    printed.err().unwrap_or_else(|| Error::failed(summary(ended)))
}
