//! `holm vm start|stop|reboot|pause|resume`: sends a request for each VM, and then waits for all of them.

use std::time::{Duration, Instant};

use futures::{FutureExt, StreamExt, stream};
use holm_api::vm::Power;
use holm_api::{OperationState, RebootVm, StopVm, Vm};
use hyper::Method;
use serde_json::{Value, json};
use tokio::signal::unix::{SignalKind, signal};

use super::wait::{self, Goal};
use crate::args::Format;
use crate::args::vm::{Reboot, Stop, Targets};
use crate::client::{Ticket, path};
use crate::commands::Context;
use crate::error::Error;
use crate::output::record::name_among_all;
use crate::output::record::vm::place;
use crate::output::{self, text};
use crate::work::Work;

/// The cluster's longest default for a guest's shutdown, which is that of Windows.
const GRACE: Duration = Duration::from_secs(300);
/// Time for the node to finish, beyond the guest's own time.
const MARGIN: Duration = Duration::from_secs(300);
/// Most requests that are sent at the same time.
const REQUESTS_AT_ONCE: usize = 16;

pub async fn start(cx: &Context, typed: &Targets) -> Result<(), Error> {
    Action::plain("start", Goal::Running, typed).run(cx, &typed.vms).await
}

pub async fn pause(cx: &Context, typed: &Targets) -> Result<(), Error> {
    Action::plain("pause", Goal::Paused, typed).run(cx, &typed.vms).await
}

pub async fn resume(cx: &Context, typed: &Targets) -> Result<(), Error> {
    Action::plain("resume", Goal::Running, typed).run(cx, &typed.vms).await
}

pub async fn stop(cx: &Context, typed: &Stop) -> Result<(), Error> {
    let timeout_s = typed.timeout.map(|time| seconds("--timeout", time)).transpose()?;
    let body = json!(StopVm { force: typed.force, timeout_s });
    let limit = typed.wait.up_to(typed.timeout.unwrap_or(GRACE).saturating_add(MARGIN));
    Action { verb: "stop", body, goal: Goal::Off, limit, grace: typed.timeout }.run(cx, &typed.vms).await
}

pub async fn reboot(cx: &Context, typed: &Reboot) -> Result<(), Error> {
    let timeout_s = typed.timeout.map(|time| seconds("--timeout", time)).transpose()?;
    let body = json!(RebootVm { hard: typed.hard, timeout_s });
    let limit = typed.wait.up_to(typed.timeout.unwrap_or(GRACE).saturating_add(MARGIN));
    Action { verb: "reboot", body, goal: Goal::Running, limit, grace: typed.timeout }
        .run(cx, &typed.vms)
        .await
}

struct Action {
    verb: &'static str,
    body: Value,
    goal: Goal,
    /// How long the command waits. None if it does not.
    limit: Option<Duration>,
    /// The time that the user gave the guest to shut down.
    grace: Option<Duration>,
}

/// A VM after its request.
struct Requested {
    vm: Vm,
    /// None if the VM was at its goal already.
    ticket: Option<Ticket>,
    /// When the cluster accepted the request. None if the VM was at its goal or on its way there already.
    accepted: Option<Instant>,
}

impl Action {
    fn plain(verb: &'static str, goal: Goal, typed: &Targets) -> Self {
        Self { verb, body: Value::Null, goal, limit: typed.wait.limit(), grace: None }
    }

    async fn run(self, cx: &Context, names: &[String]) -> Result<(), Error> {
        let [name] = names else { return Box::pin(self.run_for_several(cx, names)).await };
        let start = Instant::now();
        let Requested { vm, ticket, accepted } = self.request(cx, name).await?;
        let (limit, name) = match self.sentence_without_wait(&vm, &vm.full_name(), ticket.is_none()) {
            Some(sentence) => return cx.output.done(&vm, &sentence),
            None => (self.limit.unwrap_or_default(), vm.full_name()),
        };
        let vm = Box::pin(wait::follow(cx, (vm, ticket.unwrap_or_default()), self.goal, limit)).await?;
        self.note_power_off(cx, &name, accepted.map(|accepted| accepted.elapsed()));
        let took = text::short(start.elapsed());
        cx.output.done(&vm, &format!("VM {name} is {} on {} after {took}", vm.status, place(&vm)))
    }

    /// Prints each error, the last one at the end. Formats for programs get a list of the VMs that succeeded.
    async fn run_for_several(&self, cx: &Context, names: &[String]) -> Result<(), Error> {
        let start = Instant::now();
        let unique = names.iter().enumerate().filter(|(at, name)| !names[..*at].contains(name));
        let requests: Vec<_> = unique.map(|(_, name)| self.request(cx, name)).collect();
        let requests: Vec<_> = stream::iter(requests).buffered(REQUESTS_AT_ONCE).collect().await;
        let mut interrupts = signal(SignalKind::interrupt())?;
        let (mut done, mut failed, mut limit) = (Vec::new(), None, self.limit.unwrap_or_default());
        for requested in requests {
            if interrupts.recv().now_or_never().is_some() {
                limit = Duration::ZERO;
            }
            let outcome = match requested {
                Ok(requested) => {
                    Box::pin(self.finish(cx, requested, limit.saturating_sub(start.elapsed()))).await
                }
                Err(error) => Err(error),
            };
            match outcome {
                Ok((vm, sentence)) if cx.output.format == Format::Table => cx.output.done(&vm, &sentence)?,
                Ok((vm, _)) => done.push(vm),
                Err(error) => {
                    failed.replace(error).iter().for_each(|earlier| earlier.print(cx.output.format))
                }
            }
        }
        if cx.output.format != Format::Table {
            cx.output.list(&done)?;
        }
        failed.map_or(Ok(()), Err)
    }

    /// Waits for one of several VMs. Returns its record and the sentence about it.
    async fn finish(
        &self,
        cx: &Context,
        requested: Requested,
        left: Duration,
    ) -> Result<(Vm, String), Error> {
        let Requested { vm: before, ticket, accepted } = requested;
        let name = name_among_all(&before.project, &before.full_name());
        if let Some(sentence) = self.sentence_without_wait(&before, &name, ticket.is_none()) {
            return Ok((before, sentence));
        }
        let vm = wait::follow(cx, (before.clone(), ticket.unwrap_or_default()), self.goal, left).await?;
        let times = text::unix_ms(&vm.updated_at).zip(text::unix_ms(&before.updated_at));
        let took_ms = accepted.and(times).and_then(|(end, begin)| u64::try_from(end - begin).ok());
        self.note_power_off(cx, &name, took_ms.map(Duration::from_millis));
        let sentence = format!("VM {name} is {} on {}", vm.status, place(&vm));
        Ok((vm, sentence))
    }

    async fn request(&self, cx: &Context, name: &str) -> Result<Requested, Error> {
        let target = path::of("vms", name, &format!("/{}", self.verb))?;
        let written =
            cx.client.begin::<Vm>(Method::POST, &target, &self.body, &format!("holm vm show {name}")).await;
        match written {
            Ok((vm, ticket)) => {
                output::warn(&vm.warnings);
                Ok(Requested { vm, ticket: Some(ticket), accepted: Some(Instant::now()) })
            }
            // A refused reboot has not taken place.
            Err(refusal) if refusal.is_wrong_state() && self.verb != "reboot" => {
                let vm: Vm = cx.client.get(&path::of("vms", name, "")?).await?;
                if !self.is_requested_already(&vm) {
                    return Err(refusal);
                }
                let state =
                    wait::of(cx, &vm, Ticket::default(), Work::Vm(&vm, self.goal)).read().await?.state;
                let ticket = match state {
                    OperationState::Succeeded => None,
                    OperationState::Running => Some(Ticket::default()),
                    _ => return Err(refusal),
                };
                output::warn(&vm.warnings);
                Ok(Requested { vm, ticket, accepted: None })
            }
            Err(refusal) => Err(refusal),
        }
    }

    /// Whether an earlier request had the same goal. A script that runs every night must not fail then.
    fn is_requested_already(&self, vm: &Vm) -> bool {
        match self.goal {
            // A VM that an operation or a drain has stopped would start again, so the refusal stands.
            Goal::Off => vm.power == Power::Off && !vm.starts_again,
            Goal::Paused => vm.pause_requested,
            _ => vm.power == Power::On && !vm.pause_requested,
        }
    }

    /// The result, if the command has nothing to wait for.
    fn sentence_without_wait(&self, vm: &Vm, name: &str, was_at_goal: bool) -> Option<String> {
        if was_at_goal {
            return Some(format!("VM {name} is already {}", vm.status));
        }
        let grace = self.grace.map(|time| format!(". The guest has {} to shut down", text::span(time)));
        self.limit
            .is_none()
            .then(|| format!("VM {name}: {} accepted{}", self.verb, grace.unwrap_or_default()))
    }

    /// Nodes do not report how a guest ended, so the time that the stop `took` is the only sign of a forced end.
    fn note_power_off(&self, cx: &Context, name: &str, took: Option<Duration>) {
        if let Some((grace, took)) = self.grace.zip(took)
            && self.goal == Goal::Off
            && took >= grace
            && cx.output.format == Format::Table
        {
            output::note(&format!(
                "VM {name} took longer than {} to stop, so its node probably powered it off before the guest had \
                 shut down",
                text::span(grace)
            ));
        }
    }
}

/// The value of `option` in whole seconds, rounded up.
pub fn seconds(option: &str, duration: Duration) -> Result<u32, Error> {
    u32::try_from(duration.as_millis().div_ceil(1000))
        .map_err(|_| Error::usage(format!("{option} is too long"), "the maximum is 1h"))
}
