//! The one wait of all commands. It follows `Holm-Wait` and shows the progress, and the daemon decides about the result.
//! Ctrl-C and the time limit end only the wait.

mod display;

use std::time::{Duration, Instant};

use holm_api::operation::WaitStatus;
use holm_api::wait::step;
use holm_api::{Code, Operation, OperationState};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::time::{sleep, timeout};
use uuid::Uuid;

use self::display::Display;
pub use self::display::Lines;
use super::Context;
use crate::client::events::Events;
use crate::client::{Client, Ticket};
use crate::error::Error;
use crate::older_daemons::{self, Correction};
use crate::output::text;
use crate::work::Work;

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
    work: Work<'a>,
    /// The goal for which a ticket is still to be requested.
    goal: Option<&'static str>,
    correction: Option<Correction<'a>>,
    response: Value,
    record: Value,
    pub last: WaitStatus,
    /// Why the time limit or the user ended the wait.
    pub ended_early: Option<String>,
}

impl<'a> Wait<'a> {
    /// `subject` names the work in messages. `look` is the hint for an unknown outcome. Without a ticket, the wait requests one.
    pub fn new(cx: &'a Context, ticket: Ticket, work: Work<'a>, subject: &str, look: &str) -> Self {
        Self {
            cx,
            client: &cx.client,
            goal: work.goal().filter(|_| ticket.path.is_none()),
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
            work,
            correction: None,
            response: Value::Null,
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

    /// The operation that the ticket leads to, as it was read last.
    pub fn operation(&self) -> Option<Operation> {
        Operation::deserialize(&self.response).ok()
    }

    /// The record of the work at the end of the wait, if it exists.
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

    /// As [`Wait::follow`]. `show` gets each running status, and the record of a drain or else the ticket's response.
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
                    if (status.step(), &status.next_step) != (self.last.step(), &self.last.next_step) {
                        step_began = responded;
                    }
                    if status.progress != self.last.progress {
                        advanced = responded;
                    }
                    self.last = status;
                    if self.patience(&self.last).is_some_and(|patience| step_began.elapsed() >= patience) {
                        return Ok(true);
                    }
                    show(
                        &self.last,
                        if self.work.record().is_some() { &self.record } else { &self.response },
                    )
                    .await;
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
        if let Some(record) = older_daemons::first_record(self.work, &mut self.ticket) {
            self.record = record;
            return Correction::of(self.work).status(self.client, None, &mut self.record, true).await;
        }
        let path = self.work.record();
        if let Some((goal, path)) = self.goal.zip(path.as_deref()) {
            let Some((record, ticket)) = found(self.client.get_with_ticket::<Value>(path, Some(goal)).await)?
            else {
                return Ok(self.work.without_record());
            };
            self.ticket = if ticket.path.is_some() { ticket } else { older_daemons::ticket(self.work) };
            (self.goal, self.record) = (None, record);
        }
        let (reported, has_last_step) = self.reported().await?;
        let may_end = reported.as_ref().is_some_and(|status| self.patience(status).is_some());
        let path = path.filter(|_| may_end || matches!(self.work, Work::Drain(_)));
        if let Some(path) = &path {
            self.record = self.client.find(path).await?.unwrap_or_default();
        }
        match reported {
            Some(status) if has_last_step => Ok(status),
            reported => {
                let correction = self.correction.get_or_insert_with(|| Correction::of(self.work));
                correction.status(self.client, reported, &mut self.record, path.is_some()).await
            }
        }
    }

    /// The daemon's verdict, and whether it includes the last step. A node or a cell of an earlier release may have none.
    async fn reported(&mut self) -> Result<(Option<WaitStatus>, bool), Error> {
        let Some(path) = &self.ticket.path else { return Ok((None, false)) };
        let response = self.client.get_with_ticket::<Value>(path, None).await;
        let has_record = self.work.record().is_some();
        let (response, ticket) = if has_record { found(response)?.unwrap_or_default() } else { response? };
        let status =
            WaitStatus::deserialize(&response).ok().filter(|it| !has_record || it.code() != "unknown");
        if status.is_none() {
            self.ticket = Ticket::default();
        }
        self.response = response;
        Ok((status, ticket.has_last_step))
    }
}

fn found<T>(response: Result<T, Error>) -> Result<Option<T>, Error> {
    match response {
        Err(Error::Problem(problem)) if matches!(problem.code, Code::NotFound | Code::NoSuchRoute) => {
            Ok(None)
        }
        response => response.map(Some),
    }
}

/// A sentence of the daemon as a hint, which begins in lower case.
pub fn clause(sentence: &str) -> String {
    let mut letters = sentence.chars();
    letters.next().map(|first| first.to_ascii_lowercase()).into_iter().chain(letters).collect()
}
