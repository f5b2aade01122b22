//! Waits until a new replicated VM would survive the failure of a node. Ctrl-C ends only the wait.

use std::time::{Duration, Instant};

use holm_api::replication::state;
use holm_api::sentences::unprotected_reason;
use holm_api::{Replication, Vm};
use tokio::time::sleep;

use super::running_work;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::record::vm::place;
use crate::output::text;
use crate::progress::Progress;

const POLL: Duration = Duration::from_millis(300);
/// The wait ends when an obstacle has lasted this long. Some last only a moment, such as a tunnel that is being set up.
const OBSTACLE_MAX: Duration = Duration::from_secs(15);
/// Without a terminal, a wait of this length is announced, so that it does not look like a hang.
const ANNOUNCE_AFTER: Duration = Duration::from_secs(3);

/// Returns `vm` when it is protected, and immediately if it has one copy.
///
/// # Errors
/// [`Error::OutcomeUnknown`] with the reason if the wait ends earlier. The cluster keeps trying.
pub async fn until_protected(cx: &Context, mut vm: Vm, limit: Duration) -> Result<Vm, Error> {
    let ended = tokio::select! {
        biased;
        followed = follow(cx, &mut vm) => followed.map(|()| String::new())?,
        () = sleep(limit) => format!(". The wait timed out after {}", text::short(limit)),
        _ = tokio::signal::ctrl_c() => ". You interrupted the wait".to_owned(),
    };
    let Some(replication) = unprotected(&vm) else { return Ok(vm) };
    Err(Error::OutcomeUnknown {
        detail: format!(
            "VM `{}` is {} on {}, but would not survive the failure of a node yet: {}{ended}",
            vm.name,
            vm.status,
            place(&vm),
            unprotected_reason(replication)
        ),
        hint: Some(format!("the cluster keeps trying. Run `holm vm copies show {}` to check", vm.name)),
    })
}

fn unprotected(vm: &Vm) -> Option<&Replication> {
    vm.replication.as_deref().filter(|replication| !replication.survives_failure)
}

/// Whether the VM needs more than time to become protected.
fn has_obstacle(replication: &Replication) -> bool {
    replication.refusal.is_some()
        || replication.copies.iter().any(|copy| copy.problem.is_some() || !copy.node_up)
        || [state::RESTART_NEEDED, state::IN_DOUBT, state::REMOVING].contains(&replication.state.as_str())
}

/// Reads `vm` again until it is protected or has a lasting obstacle.
async fn follow(cx: &Context, vm: &mut Vm) -> Result<(), Error> {
    if unprotected(vm).is_none() {
        return Ok(());
    }
    let (progress, target) = (Progress::new(), path::of("vms", &vm.id.to_string(), "")?);
    let (begun, mut is_announced) = (Instant::now(), progress.is_shown());
    let mut unobstructed = begun;
    while let Some(replication) = unprotected(vm) {
        if !has_obstacle(replication) {
            unobstructed = Instant::now();
        } else if unobstructed.elapsed() >= OBSTACLE_MAX {
            break;
        }
        let line = format!("VM {} is {}, and is waiting for its second copy", vm.name, vm.status);
        if progress.is_shown() {
            let work = running_work(cx, vm, replication).await.and_then(|work| work.progress);
            match work.and_then(|now| Some((now.done_bytes, now.total_bytes?))) {
                Some((done, total)) => {
                    progress.bar(&format!("{}: filling the second copy", vm.name), done, total)
                }
                None => progress.step(&format!("{line}: {}", unprotected_reason(replication))),
            }
        } else if !is_announced && begun.elapsed() >= ANNOUNCE_AFTER {
            is_announced = true;
            cx.output.tell(&format!("{line}: {}", unprotected_reason(replication)));
        }
        sleep(POLL).await;
        match cx.client.get::<Vm>(&target).await {
            // The summary of a disconnected cell does not describe the copies.
            Ok(current) if current.copies.is_none() => {}
            Ok(current) => *vm = current,
            // The cluster may be electing a leader.
            Err(error) if error.exit_code() == 3 => {}
            Err(error) => return Err(error.about(&format!("VM {} was created", vm.name))),
        }
    }
    Ok(())
}
