//! `holm vm start|stop|reboot`: one request each, and the wait for its goal.

use std::time::{Duration, Instant};

use holm_api::vm::Power;
use holm_api::{RebootVm, StopVm, Vm};
use hyper::Method;
use serde::Serialize;

use super::wait::{self, Goal};
use crate::args::Format;
use crate::args::vm::{Reboot, Start, Stop};
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::record::vm::place;
use crate::output::{self, text};

/// The cluster's own time limit for a guest's shutdown.
const GRACE: Duration = Duration::from_secs(60);
/// Time for the node to finish, beyond the guest's own time.
const MARGIN: Duration = Duration::from_secs(300);

pub async fn start(cx: &Context, typed: &Start) -> Result<(), Error> {
    send(cx, &typed.vm, "start", &(), Goal::Running, (typed.wait.limit(), None)).await
}

pub async fn stop(cx: &Context, typed: &Stop) -> Result<(), Error> {
    let body = StopVm {
        force: typed.force,
        timeout_s: typed.timeout.map(|time| seconds("--timeout", time)).transpose()?,
    };
    let limit = typed.timeout.unwrap_or(GRACE).saturating_add(MARGIN);
    send(cx, &typed.vm, "stop", &body, Goal::Off, (typed.wait.up_to(limit), typed.timeout)).await
}

pub async fn reboot(cx: &Context, typed: &Reboot) -> Result<(), Error> {
    let body = RebootVm {
        hard: typed.hard,
        timeout_s: typed.timeout.map(|time| seconds("--timeout", time)).transpose()?,
    };
    let limit = typed.timeout.unwrap_or(GRACE).saturating_add(MARGIN);
    send(cx, &typed.vm, "reboot", &body, Goal::Running, (typed.wait.up_to(limit), typed.timeout)).await
}

async fn send(
    cx: &Context,
    vm: &str,
    verb: &str,
    body: &impl Serialize,
    goal: Goal,
    (limit, guest_has): (Option<Duration>, Option<Duration>),
) -> Result<(), Error> {
    let start = Instant::now();
    let target = path::of("vms", vm, &format!("/{verb}"))?;
    let look = format!("holm vm show {vm}");
    let mut accepted = None;
    let vm: Vm = match cx.client.write(Method::POST, &target, body, &look).await {
        Ok(vm) => {
            accepted = Some(Instant::now());
            vm
        }
        Err(refusal) => match already(cx, vm, verb, goal, &refusal).await? {
            Some(vm) if wait::is_at(&vm, goal) == Some(true) => {
                return cx.output.done(&vm, &format!("VM {} is already {}", vm.name, vm.status));
            }
            Some(vm) => vm,
            None => return Err(refusal),
        },
    };
    output::warn(&vm.warnings);
    let Some(limit) = limit else {
        let sentence = format!("VM {}: {verb} accepted{}", vm.name, understood(guest_has));
        return cx.output.done(&vm, &sentence);
    };
    let vm = wait::until(cx, vm, goal, limit).await?;
    let node = place(&vm);
    let took = text::short(start.elapsed());
    // Nodes do not report how a guest ended, so the time that the stop took is the only sign.
    if let Some((grace, accepted)) = guest_has.zip(accepted)
        && goal == Goal::Off
        && accepted.elapsed() >= grace
        && cx.output.format == Format::Table
    {
        output::note(&format!(
            "VM {} took longer than {} to stop, so its node probably powered it off before the guest had \
             shut down",
            vm.name,
            text::span(grace)
        ));
    }
    cx.output.done(&vm, &format!("VM {} is {} on {node} after {took}", vm.name, vm.status))
}

/// The time-out that was typed, as it was understood.
fn understood(timeout: Option<Duration>) -> String {
    timeout.map(|time| format!(". The guest has {} to shut down", text::span(time))).unwrap_or_default()
}

/// The VM, if `refusal` only means that it is in the requested state already, or on its way there: a script that runs
/// every night must not fail.
async fn already(
    cx: &Context,
    vm: &str,
    verb: &str,
    goal: Goal,
    refusal: &Error,
) -> Result<Option<Vm>, Error> {
    let power = match verb {
        "start" => Power::On,
        "stop" => Power::Off,
        // A refused reboot has not taken place.
        _ => return Ok(None),
    };
    if !refusal.is_wrong_state() {
        return Ok(None);
    }
    let vm: Vm = cx.client.get(&path::of("vms", vm, "")?).await?;
    Ok(Some(vm).filter(|vm| vm.power == power && wait::is_at(vm, goal).is_some()))
}

/// The value of `option` in whole seconds, rounded up.
pub fn seconds(option: &str, duration: Duration) -> Result<u32, Error> {
    u32::try_from(duration.as_millis().div_ceil(1000))
        .map_err(|_| Error::usage(format!("{option} is too long"), "the maximum is 1h"))
}
