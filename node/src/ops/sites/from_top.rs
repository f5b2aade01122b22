//! A cell's side of a rollout: it plans a file for its top, takes each order once, and reports its progress.

use holm_api::Code;
use holm_api::site::{SitePlan, SiteSource};
use holm_model::State;
use holm_model::command::SiteChange;
use holm_model::site::{Assignment, Progress, Site, Stage, Undo};
use holm_model::vm::VmStatus;
use holm_wording::Worded;

use super::order::{Order, pack, unpack};
use super::{assess, find, site_command};
use crate::app::{App, Shared};
use crate::cells::exchange::{SiteCall, SiteOrder};
use crate::ops::{Basis, Failure, Intent, READ_TIMEOUT, Result, perform};

pub async fn plan(app: &Shared, intent: &Intent, body: &SiteOrder) -> Result<SitePlan> {
    crate::audit::notes::dry_run();
    let (order, site) =
        (Order::of_top(intent, body), super::read(&body.request.source, &intent.project).await?);
    let published = app.raft.read(READ_TIMEOUT).await?;
    assess::assess(app, &published.state, &order, &intent.project, site, true).await
}

/// Returns the progress with the call's ticket, or none if the call must be repeated with its order.
pub async fn take(app: &App, intent: &Intent, call: &SiteCall) -> Result<Option<Progress>> {
    let published = app.raft.read(READ_TIMEOUT).await?;
    let (state, ticket) = (&published.state, call.ticket);
    // The top copies its projects separately.
    intent.project.known(state).map_err(|failure| Failure { code: Code::Unavailable, ..failure })?;
    let site = find(state, &intent.project, &call.site).ok();
    let known = site.and_then(|site| Some((site, site.assignment.as_ref()?)));
    let own = known.map(|(_, it)| it).filter(|it| it.ticket == ticket);
    if call.is_replaced && !call.is_undo && own.is_none_or(|it| it.progress.stage < Stage::Applying) {
        if own.is_some() {
            perform(&app.raft, intent, Basis::Local, |_| Ok(site_command(&call.site, SiteChange::Cancel)))
                .await?;
        }
        return Ok(Some(Progress::new(Stage::Skipped, "a later rollout has replaced this one")));
    }
    let change = match known {
        Some((site, assignment)) if assignment.ticket == ticket => {
            if assignment.progress.stage >= Stage::Applying || site.application.is_held == call.is_held {
                crate::audit::notes::dry_run();
                return Ok(Some(progress(state, site, assignment)));
            }
            SiteChange::Hold { ticket, is_held: call.is_held }
        }
        Some((_, assignment)) if !ticket.is_later_than(assignment.ticket) => {
            return Ok(Some(Progress::new(
                Stage::Failed,
                "the cell has had a later order, which the top has lost",
            )));
        }
        _ => {
            let undo = known.filter(|(_, it)| it.ticket.has_rollout_of(ticket)).map(|(_, it)| &it.undo);
            match (call.is_undo.then_some(undo), &call.order) {
                (Some(None), _) => {
                    return Ok(Some(Progress::new(Stage::Skipped, "the rollout had not reached the cell")));
                }
                (Some(Some(Undo::Unneeded)), _) => SiteChange::Withdraw(ticket),
                (Some(Some(Undo::Overtaken)), _) => {
                    return Ok(Some(Progress::new(
                        Stage::Failed,
                        "the file was applied in the cell itself after the rollout",
                    )));
                }
                _ if call.is_held => return Ok(Some(Progress::default())),
                (_, None) => return Ok(None),
                (Some(Some(Undo::File(before))), Some(order)) => {
                    let mut order = Order { images: Vec::new(), ..Order::of_top(intent, order) };
                    let text =
                        super::live::with_present_sizes(state, &intent.project, &unpack::<String>(before)?)?;
                    order.request.source = SiteSource { text, ..SiteSource::default() };
                    // The records that the rollout has created go, and a size that grew live may shrink only with a restart.
                    (order.request.options.prune, order.request.options.allow_restart) = (true, true);
                    SiteChange::Request { order: pack(&order)?, ticket: Some(ticket) }
                }
                (None, Some(order)) => {
                    SiteChange::Request { order: pack(&Order::of_top(intent, order))?, ticket: Some(ticket) }
                }
            }
        }
    };
    let accepted =
        perform(&app.raft, intent, Basis::Local, |_| Ok(site_command(&call.site, change.clone()))).await?;
    let state = &accepted.published.state;
    let site = find(state, &intent.project, &call.site)?;
    Ok(site
        .assignment
        .as_ref()
        .filter(|it| it.ticket == ticket)
        .map(|assignment| progress(state, site, assignment)))
}

/// The top asks again during the soak, and a success is then withdrawn if a VM of the file has failed.
fn progress(state: &State, site: &Site, assignment: &Assignment) -> Progress {
    let mut vms = site
        .owned
        .values()
        .filter_map(|owned| state.vms.get(&owned.id.as_ref()?.parse::<holm_model::VmId>().ok()?));
    let since = site.application.ended_at.filter(|_| assignment.progress.stage == Stage::Succeeded);
    let failed = vms.find_map(|vm| {
        Some((
            vm,
            vm.fault
                .as_ref()
                .filter(|fault| vm.status == VmStatus::Error && since.is_some_and(|at| fault.at >= at))?,
        ))
    });
    match failed {
        Some((vm, fault)) => Progress::new(
            Stage::Failed,
            format!("VM {} failed after the change: {}", vm.name, fault.message.worded()),
        ),
        None => assignment.progress.clone(),
    }
}
