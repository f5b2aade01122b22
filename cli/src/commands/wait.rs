//! The one wait of all commands. It follows `Holm-Wait` and shows the progress, and the daemon decides about the result.
//! Ctrl-C and the time limit end only the wait.

mod display;
mod fallback;

use std::time::{Duration, Instant};

use holm_api::operation::WaitStatus;
use holm_api::wait::step;
use holm_api::{Code, OperationState};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::time::{sleep, timeout};
use uuid::Uuid;

use self::display::Display;
pub use self::display::Lines;
pub use self::fallback::Fallback;
use super::Context;
use crate::client::events::Events;
use crate::client::{Client, Ticket};
use crate::error::Error;
use crate::output::text;

/// The pause between two reads doubles up to its maximum, which is twice as long if events announce the end.
const PAUSE: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(250);
/// The cluster may be electing a leader for this long.
const UNREACHABLE_MAX: Duration = Duration::from_secs(60);
/// A node that is down for this long is not just restarting.
pub const DOWN: Duration = Duration::from_secs(5);

pub struct Wait<'a> {
    cx: &'a Context,
    client: &'a Client,
    ticket: Ticket,
    subject: String,
    look: String,
    limit: Duration,
    is_late_a_failure: bool,
    is_limit_renewed: bool,
    /// How long any error of a read is tolerated.
    outage: Duration,
    lines: Lines,
    stops: Vec<(&'static str, Duration)>,
    /// The record whose events trigger a read, and the revision from which they count.
    events: Option<(String, Option<u64>)>,
    fallback: Option<Fallback<'a>>,
    record: Value,
    pub last: WaitStatus,
    /// Why the time limit or the user ended the wait.
    pub ended_early: Option<String>,
}

impl<'a> Wait<'a> {
    /// `subject` names the work in messages. `look` is the hint for an unknown outcome.
    pub fn new(cx: &'a Context, ticket: Ticket, subject: &str, look: &str) -> Self {
        Self {
            cx,
            client: &cx.client,
            ticket,
            subject: subject.to_owned(),
            look: look.to_owned(),
            limit: Duration::MAX,
            is_late_a_failure: false,
            is_limit_renewed: false,
            outage: Duration::ZERO,
            lines: Lines::Obstacles,
            stops: vec![(step::NEEDS_RESTART, Duration::ZERO)],
            events: None,
            fallback: None,
            record: Value::Null,
            last: WaitStatus::running("unknown", "not known"),
            ended_early: None,
        }
    }

    pub fn limit(self, limit: Duration) -> Self {
        Self { limit, ..self }
    }

    /// As [`Wait::limit`], for the commands whose timeout has exit code 1.
    pub fn failing_after(self, limit: Duration) -> Self {
        Self { limit, is_late_a_failure: true, ..self }
    }

    /// As [`Wait::limit`], but any progress starts the time again.
    pub fn stalled_after(self, limit: Duration) -> Self {
        Self { limit, is_limit_renewed: true, ..self }
    }

    pub fn lines(self, lines: Lines) -> Self {
        Self { lines, ..self }
    }

    /// Ends the wait when `step` has lasted for `patience`.
    pub fn stop_at(mut self, step: &'static str, patience: Duration) -> Self {
        self.stops.push((step, patience));
        self
    }

    pub fn woken_by(self, record: Uuid, since: Option<u64>) -> Self {
        Self { events: Some((record.to_string(), since)), ..self }
    }

    /// For work that restarts daemons, which can give any response during `outage`.
    pub fn across_restarts(self, client: &'a Client, outage: Duration) -> Self {
        Self { client, outage, ..self }
    }

    pub fn fallback(self, fallback: Fallback<'a>) -> Self {
        Self { fallback: Some(fallback), ..self }
    }

    /// The record of the fallback at the end of the wait, if it exists. Without a fallback, the ticket's last response.
    pub fn record<T: DeserializeOwned>(&self) -> Option<T> {
        T::deserialize(&self.record).ok()
    }

    /// As [`Wait::follow`], but only a success and a change that needs a restart are not errors.
    pub async fn succeed(&mut self) -> Result<WaitStatus, Error> {
        let status = self.follow().await?;
        let (detail, hint) = (status.message().to_owned(), status.next_step.as_deref().map(clause));
        match (status.state, status.step()) {
            (OperationState::Succeeded, _) | (_, step::NEEDS_RESTART) => Ok(status),
            (_, step::NODE_DOWN) => {
                Err(Error::OutcomeUnknown { detail, hint: hint.or_else(|| Some(self.look.clone())) })
            }
            (OperationState::Running, _) => Err(Error::OutcomeUnknown { detail, hint }.about(&self.subject)),
            _ => Err(Error::Failed { detail, hint }.about(&self.subject)),
        }
    }

    /// Returns the status when the work has ended, or has reached a step at which to stop.
    pub async fn follow(&mut self) -> Result<WaitStatus, Error> {
        let mut display = Display::new(&self.cx.output, &self.subject, self.lines);
        self.follow_showing(async |status: &WaitStatus, _: &Value| display.show(status)).await
    }

    /// As [`Wait::follow`]. `show` gets each running status, and the record that was read last.
    pub async fn follow_showing(
        &mut self,
        show: impl AsyncFnMut(&WaitStatus, &Value),
    ) -> Result<WaitStatus, Error> {
        let limit = self.limit;
        // Without time left, the command still reads once, because the work may have ended while it waited for other work.
        let allowed = if limit.is_zero() {
            DOWN
        } else if self.is_limit_renewed {
            Duration::MAX
        } else {
            limit
        };
        let is_late = tokio::select! {
            biased;
            _ = tokio::signal::ctrl_c() => Some(false),
            polled = timeout(allowed, Box::pin(self.poll(show))) => (!polled.unwrap_or(Ok(false))?).then_some(true),
        };
        let reason = match is_late {
            None => return Ok(self.last.clone()),
            Some(true) => format!("the wait timed out after {}", text::short(limit)),
            Some(false) => "you interrupted the wait".to_owned(),
        };
        let state = if self.last.step() == step::NODE_DOWN { "" } else { "Its current state is " };
        let (detail, hint) =
            (format!("{}: {reason}. {state}{}", self.subject, self.last.message()), Some(self.look.clone()));
        self.ended_early = Some(reason);
        Err(match is_late == Some(true) && self.is_late_a_failure {
            true => Error::Failed { detail, hint },
            false => Error::OutcomeUnknown { detail, hint },
        })
    }

    /// Returns whether the wait is over. It returns earlier only without any time to wait, or when the work has stalled.
    async fn poll(&mut self, mut show: impl AsyncFnMut(&WaitStatus, &Value)) -> Result<bool, Error> {
        let (id, since) = self.events.clone().unwrap_or_default();
        let (mut events, mut has_events) = (Events::new(self.client, since), self.events.is_some());
        let (mut pause, mut responded, mut step_began) = (PAUSE, Instant::now(), Instant::now());
        let mut advanced = responded;
        loop {
            match self.read().await {
                Ok(status) => {
                    responded = Instant::now();
                    if status.step() != self.last.step() {
                        step_began = responded;
                    }
                    if status.progress != self.last.progress {
                        advanced = responded;
                    }
                    self.last = status;
                    if self.patience(&self.last).is_some_and(|patience| step_began.elapsed() >= patience) {
                        return Ok(true);
                    }
                    show(&self.last, &self.record).await;
                }
                Err(_) if responded.elapsed() < self.outage => {}
                Err(error) if error.exit_code() != 3 && self.outage.is_zero() => {
                    return Err(error.about(&self.subject));
                }
                Err(_) if self.outage.is_zero() && responded.elapsed() < UNREACHABLE_MAX => {}
                Err(error) => {
                    let detail =
                        format!("{}: contact was lost, and the work may continue: {error}", self.subject);
                    return Err(Error::OutcomeUnknown { detail, hint: Some(self.look.clone()) });
                }
            }
            if self.limit.is_zero() || self.is_limit_renewed && advanced.elapsed() >= self.limit {
                return Ok(false);
            }
            tokio::select! {
                woken = events.until_about(&id), if has_events => has_events = woken.is_ok(),
                () = sleep(pause) => {}
            }
            pause = (pause * 2).min(if has_events { PAUSE_MAX * 2 } else { PAUSE_MAX });
        }
    }

    /// How long the wait continues with this status. None is without end.
    fn patience(&self, status: &WaitStatus) -> Option<Duration> {
        match status.state {
            OperationState::Running => {
                self.stops.iter().find(|stop| stop.0 == status.step()).map(|stop| stop.1)
            }
            _ => Some(Duration::ZERO),
        }
    }

    /// The current status, without a wait.
    pub async fn read(&mut self) -> Result<WaitStatus, Error> {
        let reported = self.reported().await?;
        let may_end = reported.as_ref().is_some_and(|status| self.patience(status).is_some());
        let Some(fallback) = &mut self.fallback else {
            return reported.ok_or_else(|| Error::failed("this release of holmd does not report the result"));
        };
        let Some(status) = reported else {
            self.ticket = Ticket::default();
            self.record = match fallback.first.take().filter(|_| !self.limit.is_zero()) {
                Some(first) => first,
                None => self.client.find(&fallback.path).await?.unwrap_or_default(),
            };
            return Ok(fallback.status(&self.record));
        };
        fallback.first = None;
        // Operations, and all waits of 0.5.0, describe their progress less exactly than the record does.
        let is_vague =
            status.state == OperationState::Running && status.confirms.is_none() && fallback.has_progress();
        if may_end || is_vague {
            self.record = self.client.find(&fallback.path).await?.unwrap_or_default();
        }
        if status.state == OperationState::Succeeded && fallback.delays_success {
            return Ok(fallback.progress(&self.record).unwrap_or(status));
        }
        // 0.5.0 judges a goal by the last report of a node that is down.
        if status.state == OperationState::Succeeded
            && status.confirms.is_none()
            && self.ticket.path.as_ref().is_some_and(|path| path.contains("/waits/"))
            && let Some(down) = fallback.progress(&self.record).filter(|it| it.step() == step::NODE_DOWN)
        {
            return Ok(down);
        }
        let described = fallback.progress(&self.record).filter(|it| is_vague && it.state == status.state);
        Ok(described.unwrap_or(status))
    }

    /// The daemon's verdict. A node or a cell of an earlier release may have none.
    async fn reported(&mut self) -> Result<Option<WaitStatus>, Error> {
        let Some(path) = &self.ticket.path else { return Ok(None) };
        let response = self.client.get::<Value>(path).await;
        if self.fallback.is_none() {
            self.record = response?;
            return Ok(self.record());
        }
        match response {
            Err(Error::Problem(problem)) if matches!(problem.code, Code::NotFound | Code::NoSuchRoute) => {
                Ok(None)
            }
            response => {
                Ok(WaitStatus::deserialize(response?).ok().filter(|status| status.code() != "unknown"))
            }
        }
    }
}

/// A sentence of the daemon as a hint, which begins in lower case.
pub fn clause(sentence: &str) -> String {
    let mut letters = sentence.chars();
    letters.next().map(|first| first.to_ascii_lowercase()).into_iter().chain(letters).collect()
}
