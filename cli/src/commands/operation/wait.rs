//! `holm operation wait`: reads the operation when an event names it, and also polls it, because its progress has no events.
//! Ctrl-C ends only the wait.

use std::time::{Duration, Instant};

use holm_api::{Operation, OperationProgress, OperationState};
use tokio::time::sleep;

use super::read;
use crate::args::Format;
use crate::args::operation::Wait;
use crate::client::events::Events;
use crate::commands::Context;
use crate::error::Error;
use crate::output::record::operation::{progress, short_id, summary};
use crate::output::{note, text, warn};
use crate::progress::Progress;

/// The time between two reads doubles from this value up to [`POLL`].
const FIRST_POLL: Duration = Duration::from_millis(20);
const POLL: Duration = Duration::from_millis(500);
/// The command stops waiting when the cluster has not responded for this long.
const UNREACHABLE_MAX: Duration = Duration::from_secs(60);
/// Without a terminal, the progress within one step is printed this often.
const LINE_EVERY: Duration = Duration::from_secs(30);

pub async fn run(cx: &Context, typed: &Wait) -> Result<(), Error> {
    let operation = read(cx, &typed.target.operation, typed.target.cell.as_deref()).await?;
    let done = until_succeeded(cx, operation, typed.timeout.unwrap_or(Duration::MAX)).await?;
    warn(&done.warnings);
    cx.output.done(&done, &summary(&done))
}

/// Shows the progress of `operation`, and returns it when it has succeeded. Any other end of the wait is an error.
pub async fn until_succeeded(
    cx: &Context,
    mut operation: Operation,
    limit: Duration,
) -> Result<Operation, Error> {
    let stopped = tokio::select! {
        biased;
        followed = follow(cx, &mut operation) => followed.map(|()| None)?,
        () = sleep(limit) => Some(format!("The wait timed out after {}", text::short(limit))),
        _ = tokio::signal::ctrl_c() => Some("You interrupted the wait".to_owned()),
    };
    if let Some(reason) = stopped {
        let id = short_id(&operation);
        let hint = operation.next_step.clone();
        let cancel = match operation.may_cancel {
            true => format!(". To cancel the operation, run `holm operation cancel {id}`"),
            false => String::new(),
        };
        return Err(Error::OutcomeUnknown {
            detail: format!("operation {id} is still running: {}. {reason}", progress(&operation)),
            hint: hint.or_else(|| Some(format!("to wait again, run `holm operation wait {id}`{cancel}"))),
        });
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

/// Reads `operation` again until it has finished.
async fn follow(cx: &Context, operation: &mut Operation) -> Result<(), Error> {
    let mut display =
        Display { bar: Progress::new(), has_lines: cx.output.format == Format::Table, last: None };
    let mut responded = Instant::now();
    let mut pause = FIRST_POLL;
    let (id, mut events) = (operation.id.to_string(), Events::new(&cx.client, Some(operation.revision)));
    while operation.state == OperationState::Running {
        // A job that has just begun has no progress yet, and many end within a moment.
        if pause == POLL {
            display.show(operation);
        }
        tokio::select! {
            // The events of a cell do not reach the top.
            Ok(()) = events.until_about(&id), if operation.cell.is_none() => {}
            () = sleep(pause) => {}
        }
        pause = (pause * 2).min(POLL);
        match read(cx, &id, operation.cell.as_deref()).await {
            Ok(current) => (*operation, responded) = (current, Instant::now()),
            // The cluster may be electing a leader.
            Err(error) if error.exit_code() == 3 && responded.elapsed() < UNREACHABLE_MAX => {}
            Err(error) => return Err(error.about(&format!("cannot read operation {}", short_id(operation)))),
        }
    }
    Ok(())
}

/// A bar on a terminal, and occasional lines elsewhere.
struct Display {
    bar: Progress,
    /// Formats for programs keep stderr for their error.
    has_lines: bool,
    last: Option<Line>,
}

/// The progress that the last line showed.
struct Line {
    step: String,
    done_bytes: u64,
    at: Instant,
}

impl Line {
    /// The rate since this line, if `current` has advanced in the same step.
    fn rate_until(&self, current: &OperationProgress, now: Instant) -> Option<u64> {
        let bytes = current.done_bytes.checked_sub(self.done_bytes).filter(|_| self.step == current.step)?;
        let rate = (u128::from(bytes) * 1000).checked_div(now.duration_since(self.at).as_millis())?;
        u64::try_from(rate).ok().filter(|rate| *rate > 0)
    }
}

impl Display {
    fn show(&mut self, operation: &Operation) {
        let Some(current) = &operation.progress else { return };
        let next_step = operation.next_step.as_ref().map(|step| format!(". {step}")).unwrap_or_default();
        let line = format!("{}: {}{next_step}", operation.description, progress(operation));
        if self.bar.is_shown() {
            match current.total_bytes.filter(|_| operation.next_step.is_none()) {
                Some(total) => self.bar.bar(&current.message, current.done_bytes, total),
                None => self.bar.step(&line),
            }
        } else if self.has_lines
            && self
                .last
                .as_ref()
                .is_none_or(|last| last.step != current.step || last.at.elapsed() >= LINE_EVERY)
        {
            let at = Instant::now();
            match self.last.as_ref().and_then(|last| last.rate_until(current, at)) {
                Some(rate) => note(&format!("{line}, {}", text::rate(rate))),
                None => note(&line),
            }
            self.last = Some(Line { step: current.step.clone(), done_bytes: current.done_bytes, at });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_is_shown_only_for_progress_within_one_step() {
        let last = Line { step: "copying_disks".into(), done_bytes: 1000, at: Instant::now() };
        for (step, done_bytes, expected) in [
            ("copying_disks", 7000, Some(200)),
            ("copying_disks", 1000, None),
            ("copying_disks", 10, None),
            ("copying_memory", 7000, None),
        ] {
            let current = OperationProgress {
                step: step.into(),
                message: String::new(),
                done_bytes,
                total_bytes: None,
            };
            assert_eq!(last.rate_until(&current, last.at + LINE_EVERY), expected, "{current:?}");
        }
    }
}
