//! A cell's side of a rollout that updates its hosts. The rolling reboot begins at once with its downloads, and a later call lets
//! it proceed within the window.

use holm_api::Code;
use holm_model::command::{AdvanceReboot, RebootDecision};
use holm_model::host_update::{HostUpdate, UpdateOrder};
use holm_model::rolling_reboot::{RebootEnd, RebootResult, RollingReboot};
use holm_model::site::{NOTES_MAX, Progress, Stage};
use holm_model::{Command, State};
use holm_node_base::app::App;
use holm_node_base::host::time_window::is_open;
use holm_node_cells::exchange::{Evidence, HostCall, SiteReply, UpdateReply};

use super::evidence;
use super::requests::{check_zone, left_out, reboot_request};
use crate::{Basis, Failure, Intent, Result, perform, reboot};

fn reply(stage: Stage, message: impl Into<String>) -> SiteReply {
    Progress::new(stage, message).into()
}

/// Another write may have come first. The top then repeats its call.
fn repeatable(failure: Failure) -> Failure {
    Failure { code: Code::Unavailable, ..failure }
}

/// The caller of `intent` names the ticket.
pub async fn take(app: &App, intent: &Intent, call: &HostCall, state: &State) -> Result<SiteReply> {
    let latest = state.reboot.as_deref().and_then(|run| Some((run, run.update.as_deref()?)));
    let actor = &intent.caller.name;
    // A waiting update would block other reboots and upgrades. The hosts keep their downloads.
    if latest.is_some_and(|(run, it)| {
        run.is_running()
            && it.order.is_waiting
            && (call.is_held || run.actor != *actor || call.has_fixed_versions && it.order.proved.is_none())
    }) {
        reboot::cancel(app, intent).await.map_err(repeatable)?;
        return Ok(reply(Stage::Waiting, "an update that had not begun was withdrawn"));
    }
    // A shutdown for a low battery also cancels the wait.
    let is_withdrawn = |end: &RebootEnd| {
        end.result == RebootResult::Cancelled { by: actor.clone() }
            || state.shutdown.as_ref().is_some_and(|it| it.started_at >= end.at)
                && matches!(end.result, RebootResult::Cancelled { .. })
    };
    match latest.filter(|(run, it)| {
        run.actor == *actor && !(it.order.is_waiting && run.end.as_ref().is_some_and(is_withdrawn))
    }) {
        Some((run, update)) => follow(app, intent, call, state, (run, update)).await,
        None => begin(app, intent, call, state).await,
    }
}

async fn begin(app: &App, intent: &Intent, call: &HostCall, state: &State) -> Result<SiteReply> {
    let Some(request) = reboot_request(state, &call.order).filter(|_| !call.has_succeeded) else {
        let evidence = call
            .wants_evidence
            .then(|| Evidence::Nothing("the cell no longer has the record of its update".into()));
        return Ok(SiteReply { evidence, ..reply(Stage::Succeeded, "the hosts were updated") });
    };
    if call.is_replaced {
        return Ok(reply(Stage::Skipped, "a later rollout has replaced this one"));
    }
    if call.is_held {
        return Ok(reply(Stage::Waiting, "the rollout is paused or has failed"));
    }
    check_zone(&call.order)?;
    if state.are_hosts_busy(app.raft.now_in(state)) || state.switching_upgrade().is_some() {
        return Ok(reply(Stage::Waiting, "another rolling reboot, an upgrade or a shutdown is running"));
    }
    let fetching = reply(Stage::Fetching, "downloading the updates");
    if call.has_fixed_versions && call.versions.is_none() {
        return Ok(SiteReply { update: Some(UpdateReply::WantsVersions), ..fetching });
    }
    let order = UpdateOrder {
        is_waiting: true,
        proved: call.versions.clone(),
        failed_kernels: call.failed_kernels.clone(),
        ..UpdateOrder::default()
    };
    Box::pin(reboot::begin_with(app, intent, &request, order)).await.map(|_| fetching)
}

async fn follow(
    app: &App,
    intent: &Intent,
    call: &HostCall,
    state: &State,
    (run, update): (&RollingReboot, &HostUpdate),
) -> Result<SiteReply> {
    let message = reboot::render::message(state, run);
    match run.end.as_ref().map(|end| &end.result) {
        None if run.downloading().next().is_some() => Ok(reply(Stage::Fetching, message)),
        None if update.order.is_waiting && !is_open(call.order.window.as_ref(), app.raft.now()) => {
            Ok(reply(Stage::Waiting, message))
        }
        None if update.order.is_waiting => {
            if let Some(leadership) = state.leadership.filter(|_| call.is_awaited) {
                let advance = AdvanceReboot {
                    leadership: leadership.revision,
                    expected: run.revision,
                    decision: RebootDecision::Proceed,
                };
                perform(&app.raft, intent, Basis::Local, |_| Ok(Command::AdvanceReboot(advance.clone())))
                    .await
                    .map_err(repeatable)?;
            }
            Ok(reply(Stage::Applying, "choosing the first node"))
        }
        None => Ok(reply(Stage::Applying, message)),
        Some(RebootResult::Succeeded) => {
            Ok(match evidence::of(state, None, run.end.as_ref().map(|end| end.at)) {
                Err(why) => reply(Stage::Failed, format!("{message}, but {why}")),
                Ok(evidence) => {
                    let proves = call.wants_evidence
                        && !call.has_fixed_versions
                        && matches!(evidence, Evidence::Proved | Evidence::Unneeded);
                    let notes = [reboot::update::omissions(state, update), left_out(state)].concat();
                    SiteReply {
                        evidence: call.wants_evidence.then_some(evidence),
                        update: proves.then(|| UpdateReply::Installed(update.versions.clone())),
                        ..Progress {
                            notes: notes.into_iter().take(NOTES_MAX).collect(),
                            ..Progress::new(Stage::Succeeded, message)
                        }
                        .into()
                    }
                }
            })
        }
        Some(_) => Ok(SiteReply {
            update: update.lacks_versions.then_some(UpdateReply::LacksVersions),
            ..reply(Stage::Failed, message)
        }),
    }
}
