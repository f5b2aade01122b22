//! Decides how a cell responds to a call of its top.
//!
//! A cell takes each ticket once, and only in place of the ticket that the top has seen. It undoes a rollout only if it is
//! certain that its recorded changes belong to that rollout. It never raises its cluster version for a call.

#[cfg(test)]
mod tests;

use holm_api::Code;
use holm_model::command::SiteChange;
use holm_model::event::Since;
use holm_model::secret::Secret;
use holm_model::site::{Assignment, Progress, Site, Stage, Ticket, Undo};
use holm_model::version::Feature;
use holm_model::{ClusterId, Kind, State, Timestamp};
use holm_node_cells::exchange::{Expected, SiteCall, SiteOrder, SiteReply};
use holm_site_file::{Approval, can_destroy_disks};

use super::order::{Order, pack};
use super::{evidence, undo};
use crate::{Failure, Intent, Result};

/// Two restores of one backup have the same generation, but their revisions are this far apart for each second between them.
const RESTORE_GAP: u64 = 1_000_000;

pub const NOT_REACHED: &str = "the rollout had not reached the cell";
const NO_RECORD: &str = "the cell has no record of a rollout of the file, so it has undone nothing. Either the rollout had not reached the cell, or \
    `holm site forget` has removed its journal";
pub const FORGOTTEN: &str = "the cell has lost the journal of the rollout through `holm site forget` or a restore. Look for \
    earlier disks with `holm --in-cell CELL trash list`";
const FORGOTTEN_SINCE: &str = "`holm site forget` was run in the cell after the rollout started. Start a new rollout, and check its plan";
const APPLIED_SINCE: &str = "the file was applied in the cell itself after the rollout started, so the rollout could rebuild or \
    delete VMs that its plan has not shown. Start a new rollout, and check its plan";
const REPLACED: &str = "a later rollout has replaced this one";
const LOST_ORDER: &str = "the cell has had a later order, which the top has lost. Start a new rollout";
const LATER_ROLLOUT: &str = "the cell has taken a later rollout. A rollout of the earlier file gives blank disks to the VMs that it creates or \
    rebuilds. Look for their earlier disks first with `holm --in-cell CELL trash list`";
const UNCERTAIN: &str = "the top was restored or recovered, so the cell's changes may belong to another rollout with this \
                         number. A rollout of the earlier file gives blank disks to the VMs that it creates or \
    rebuilds. Look for their earlier disks first with `holm --in-cell CELL trash list`";

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    Reply(SiteReply),
    /// The top must repeat the call with its order.
    NeedsOrder,
    /// The cell makes these changes in order, and responds with [`report`].
    Write(Vec<SiteChange>),
    /// The cell responds with [`report`].
    Report,
}

pub fn decide(state: &State, intent: &Intent, call: &SiteCall) -> Result<Decision> {
    // The top copies its projects separately.
    let project =
        intent.project.known(state).map_err(|failure| Failure { code: Code::Unavailable, ..failure })?;
    let site = state.fleet.site(project, &call.site);
    let held = site.and_then(assignment);
    let is_dropped = call.is_replaced && !call.is_undo;
    if let Some((site, own)) = site.zip(held).filter(|(_, it)| is_about(call, it.ticket)) {
        return Ok(match own.progress.stage < Stage::Applying {
            true if is_dropped => Decision::Write(vec![SiteChange::Cancel]),
            true if site.application.is_held != call.is_held => {
                Decision::Write(vec![SiteChange::Hold { ticket: own.ticket, is_held: call.is_held }])
            }
            _ => Decision::Report,
        });
    }
    match (call.expected, held) {
        _ if is_dropped => return Ok(reply(Stage::Skipped, REPLACED)),
        (Expected::Unknown, Some(held)) if !call.ticket.is_later_than(held.ticket) => {
            return Ok(reply(Stage::Failed, LOST_ORDER));
        }
        (Expected::Unknown, _) | (Expected::Nothing, None) => {}
        (Expected::Ticket(seen), Some(held)) if seen.is_same(held.ticket) => {}
        _ => return Ok(Decision::Reply(SiteReply { is_conflict: true, ..SiteReply::default() })),
    }
    if call.is_undo {
        match to_undo(held, call.ticket) {
            Err(why) => return Ok(reply(Stage::Failed, why)),
            Ok(None) => {
                return Ok(reply(Stage::Skipped, if held.is_some() { NOT_REACHED } else { NO_RECORD }));
            }
            Ok(Some(Undo::Unneeded)) => return Ok(take(state, site, call.ticket, None)),
            Ok(Some(Undo::Overtaken)) => {
                return Ok(reply(Stage::Failed, &undo::overtaken().with_hint()));
            }
            Ok(Some(Undo::File(_) | Undo::Journal(_))) => {}
        }
    }
    let order = match &call.order {
        _ if call.is_held => return Ok(Decision::Reply(SiteReply::default())),
        None => return Ok(Decision::NeedsOrder),
        Some(order) if call.is_undo => {
            match undo::order(
                state,
                &intent.project,
                &call.site,
                order.accepts_data_loss,
                &order.of_missed_rollout,
            ) {
                Ok(undo) => {
                    let bare = SiteOrder {
                        window: order.window.clone(),
                        approved_at: order.approved_at.clone(),
                        ..SiteOrder::default()
                    };
                    Order { undo: Some(undo), ..Order::of_top(intent, &bare) }
                }
                Err(failure) => return Ok(reply(Stage::Failed, &failure.with_hint())),
            }
        }
        Some(order) => Order { age_ms: call.age_ms, ..Order::of_top(intent, order) },
    };
    Ok(take(state, site, call.ticket, Some(pack(&order)?)))
}

/// Refuses an order that can destroy disks, if the file was applied in the cell after the rollout started. No plan has shown those VMs.
/// The cell takes no ticket, so that a resume is refused too.
pub fn outdated_approval(state: &State, project: &str, call: &SiteCall, now: Timestamp) -> Option<SiteReply> {
    let order = call.order.as_ref().filter(|_| !call.is_undo)?;
    let local = Some(&state.fleet.site(project, &call.site)?.application).filter(|it| !it.is_from_top)?;
    let is_later = now.since_ms(local.requested_at) < call.age_ms?;
    let can_destroy =
        can_destroy_disks(order.request.options) || order.approvals.iter().any(Approval::can_destroy_disks);
    (is_later && can_destroy).then(|| Progress::new(Stage::Failed, APPLIED_SINCE).into())
}

/// Refuses every call about a rollout that started before `holm site forget`. The cell would take its order a second time, or report
/// that it had nothing to undo.
pub fn forgotten_since(state: &State, project: &str, call: &SiteCall, now: Timestamp) -> Option<SiteReply> {
    let why = if call.is_undo { FORGOTTEN } else { FORGOTTEN_SINCE };
    (!call.is_held && !call.is_replaced && was_forgotten(state, project, &call.site, call.age_ms?, now))
        .then(|| Progress::new(Stage::Failed, why).into())
}

/// Whether the cell has forgotten the file in the last `age_ms`, and has had no order for it since.
pub fn was_forgotten(state: &State, project: &str, site: &str, age_ms: u64, now: Timestamp) -> bool {
    if state.fleet.site(project, site).and_then(assignment).is_some() {
        return false;
    }
    let Since::Events(events) = state.events.since(state.events.oldest()) else { return false };
    events.iter().any(|it| {
        it.kind == Kind::Site
            && it.what == "forgotten"
            && it.name == site
            && it.project.as_deref().is_none_or(|own| own == project)
            && now.since_ms(it.at) < age_ms
    })
}

/// The progress with the call's ticket, if the cell has it. Evidence still needs the [`evidence::probes`].
pub fn report(state: &State, project: &str, call: &SiteCall) -> Option<SiteReply> {
    let site = state.fleet.site(project, &call.site)?;
    let own = assignment(site).filter(|it| is_about(call, it.ticket))?;
    let progress = own.progress.clone();
    if call.is_replaced && !call.is_undo && progress.stage == Stage::Failed && own.undo == Undo::Unneeded {
        return Some(Progress::new(Stage::Skipped, REPLACED).into());
    }
    if call.is_undo || progress.stage != Stage::Succeeded {
        return Some(progress.into());
    }
    // A top that runs 0.4.0 does not mark the calls of a soak.
    let is_canary = call.is_soaking || call.wants_evidence || call.expected == Expected::Unknown;
    let found = evidence::check_faults(state, site)
        .and_then(|()| if is_canary { evidence::of(state, site, own) } else { Ok(None) });
    Some(match found {
        Ok(found) => {
            SiteReply { evidence: found.filter(|_| call.wants_evidence), ..SiteReply::from(progress) }
        }
        Err(message) => Progress { stage: Stage::Failed, message, ..progress }.into(),
    })
}

/// The file's latest order from a top.
pub fn assignment(site: &Site) -> Option<&Assignment> {
    site.assignment.as_ref().filter(|it| it.ticket.top != ClusterId::default())
}

/// Whether the application only separates two rollouts, and must not be carried out.
pub fn is_separator(site: &Site) -> bool {
    site.application.is_from_top && assignment(site).is_none()
}

/// The way back from the rollout of `ticket`, or none if that has not reached the cell. The error explains a refusal.
pub fn to_undo(
    held: Option<&Assignment>,
    ticket: Ticket,
) -> std::result::Result<Option<&Undo>, &'static str> {
    match held.filter(|it| it.ticket.top == ticket.top) {
        Some(it) if is_one_rollout(it.ticket, ticket) => Ok(Some(&it.undo)),
        Some(it) if it.ticket.has_rollout_of(ticket) => Err(UNCERTAIN),
        Some(it)
            if it.ticket.rollout > ticket.rollout
                && it.ticket.issued.generation == ticket.issued.generation =>
        {
            Err(LATER_ROLLOUT)
        }
        _ => Ok(None),
    }
}

/// The cell takes no further ticket of a replaced rollout, so it reports its progress with the earlier one.
fn is_about(call: &SiteCall, held: Ticket) -> bool {
    held.is_same(call.ticket) || call.is_replaced && !call.is_undo && is_one_rollout(held, call.ticket)
}

/// Without ids, a number identifies a rollout only within one generation of the top.
fn is_one_rollout(held: Ticket, new: Ticket) -> bool {
    let has_ids = held.id.is_some() && new.id.is_some();
    let gap = new.issued.revision.0.checked_sub(held.issued.revision.0);
    let is_next = held.issued.generation == new.issued.generation
        && gap.is_some_and(|gap| new.issued.generation <= 1 || gap < RESTORE_GAP);
    held.has_rollout_of(new) && (has_ids || is_next)
}

fn take(state: &State, site: Option<&Site>, ticket: Ticket, order: Option<Secret>) -> Decision {
    let expected = site.and_then(|site| site.assignment.as_ref()).map(|it| it.ticket);
    let continues = expected.is_some_and(|held| is_one_rollout(held, ticket));
    if state.supports(Feature::SiteJournals) {
        return Decision::Write(vec![SiteChange::Take { order, ticket, expected, continues }]);
    }
    let ticket = Ticket { id: None, ..ticket };
    let Some(order) = order else { return Decision::Write(vec![SiteChange::Withdraw(ticket)]) };
    // The rules of version 7 compare numbers and counters, except between different tops. An empty order of no top therefore
    // separates two rollouts that those rules would confuse.
    let is_confusable =
        |held: &Ticket| !continues && (held.has_rollout_of(ticket) || !ticket.is_later_than(*held));
    let separator = expected.filter(is_confusable).map(|_| SiteChange::Request {
        order: Secret::new(Vec::new()),
        ticket: Some(Ticket { top: ClusterId::default(), ..ticket }),
    });
    Decision::Write(
        separator.into_iter().chain([SiteChange::Request { order, ticket: Some(ticket) }]).collect(),
    )
}

fn reply(stage: Stage, message: &str) -> Decision {
    Decision::Reply(Progress::new(stage, message).into())
}
