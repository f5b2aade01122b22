//! On the leader of a top, hands the orders of rollouts to the cells, records their progress, and releases the waves.
//!
//! A cell takes each ticket once, so a new leader simply asks every cell again.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use futures::FutureExt;
use holm_model::command::{FleetChange, RolloutChange};
use holm_model::rollout::Rollout;
use holm_model::rollouts::{assignments, is_watched, next_move};
use holm_model::site::{Progress, Stage, Ticket};
use holm_model::{ClusterId, State};
use tokio_util::sync::CancellationToken;

use crate::app::Shared;
use crate::cells::client::{CellClient, RequestError, is_final};
use crate::cells::exchange::{SITE, SiteCall, SiteOrder};
use crate::ops::rollouts::orders::{Orders, Stored};
use crate::ops::rollouts::refusal;
use crate::ops::sites::command;
use crate::ops::sites::order::unpack;
use crate::ops::{Project, Result, run_blocking};
use crate::tasks::{Backoff, Supervisor};

const ACTOR: &str = "controller/rollouts";
const PERIOD: Duration = Duration::from_millis(250);
const CALLS_AT_ONCE: usize = 32;
const TIMEOUT: Duration = Duration::from_secs(15);
/// The order itself may have to cross a very slow link.
const ORDER_TIMEOUT: Duration = Duration::from_secs(300);
/// The pauses between two calls to a cell, which grow while its progress stays the same.
const PAUSE: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// A rollout and one of its cells.
type Key = (u32, ClusterId);

/// The latest call to a cell. Another ticket or a pause is sent at once.
struct Contact {
    about: (Ticket, bool, Progress),
    since: Instant,
    next_at: Instant,
}

/// Runs until cancelled.
pub async fn run(app: Shared, stop: CancellationToken) {
    stop.run_until_cancelled(drive(&app).boxed()).await;
}

async fn drive(app: &Shared) {
    let mut calls = Supervisor::<Key>::new(&app.tasks, Backoff::REMOTE);
    let mut contacts = BTreeMap::<Key, Contact>::new();
    loop {
        let is_idle = app.raft.state().state.fleet.rollouts.is_empty();
        calls.run_for(if is_idle { PERIOD * 4 } else { PERIOD }).await;
        let (state, leads) = (app.raft.state().state.clone(), app.raft.status().borrow().leading);
        let Some(top) = state.cluster.as_ref().filter(|_| leads && app.caught_up()).map(|cluster| cluster.id)
        else {
            calls.forget_unless(|_| false);
            continue;
        };
        let moving: Vec<u32> = state
            .fleet
            .rollouts
            .values()
            .filter(|it| next_move(&state, it, app.raft.now()).is_some())
            .map(|it| it.number)
            .collect();
        for number in moving {
            record(app, number, RolloutChange::Advance).await;
        }
        let mut watched = BTreeMap::new();
        for (cell, rollout, target) in
            assignments(&state).filter(|(_, rollout, target)| is_watched(rollout, target))
        {
            let Some(issued) = target.issued.filter(|_| state.cells.cells.get(&cell).is_some_and(|it| it.up))
            else {
                continue;
            };
            let (key, ticket, now) =
                ((rollout.number, cell), Ticket { top, rollout: rollout.number, issued }, Instant::now());
            let about = (ticket, rollout.is_held(), target.progress.clone());
            let known = contacts.remove(&key).filter(|contact| contact.about == about);
            let mut contact = known.unwrap_or(Contact { about, since: now, next_at: now });
            if contact.next_at <= now && calls.is_due(&key) && calls.running().count() < CALLS_AT_ONCE {
                contact.next_at = now + (contact.since.elapsed() / 10).clamp(PAUSE, PAUSE_MAX);
                let name = format!("rollout {} in cell {}", rollout.number, target.name);
                calls.start(key, name, call(app.clone(), state.clone(), cell, ticket).map(Ok).boxed());
            }
            watched.insert(key, contact);
        }
        calls.forget_unless(|key| watched.contains_key(key));
        contacts = watched;
    }
}

async fn call(app: Shared, state: State, cell: ClusterId, ticket: Ticket) {
    let rollout = &state.fleet.rollouts[&ticket.rollout];
    let progress = match ask(&app, &state, rollout, cell, ticket).await {
        Ok(Some(progress)) => progress,
        Err(RequestError::Refused(problem)) if is_final(&problem) => {
            Progress::new(Stage::Failed, refusal(&problem))
        }
        Ok(None) | Err(_) => return,
    };
    if progress != rollout.targets[&cell].progress {
        record(&app, ticket.rollout, RolloutChange::Report { cell, issued: ticket.issued, progress }).await;
    }
}

async fn ask(
    app: &Shared,
    state: &State,
    rollout: &Rollout,
    cell: ClusterId,
    ticket: Ticket,
) -> std::result::Result<Option<Progress>, RequestError> {
    let client = CellClient::new(app, cell);
    let mut call = SiteCall {
        ticket,
        site: rollout.site.clone(),
        is_held: rollout.is_held(),
        is_undo: rollout.is_undo,
        is_replaced: rollout.state == holm_model::rollout::RolloutState::Replaced,
        order: None,
    };
    if let Some(progress) = client.post_for(&rollout.project, SITE, &call, TIMEOUT).await? {
        return Ok(Some(progress));
    }
    let (state, number) = (state.clone(), rollout.number);
    call.order =
        match run_blocking(move || order(&state, &state.fleet.rollouts[&number], cell)).await.flatten() {
            Ok(order) => Some(order),
            Err(failure) => return Ok(Some(Progress::new(Stage::Failed, failure.with_hint()))),
        };
    client.post_for(&rollout.project, SITE, &call, ORDER_TIMEOUT).await
}

fn order(state: &State, rollout: &Rollout, cell: ClusterId) -> Result<SiteOrder> {
    let (stored, project): (Stored, _) =
        (unpack(&rollout.order)?, Project::default().of_record(&rollout.project));
    let (_, order) = Orders::new(&stored)?.of(state, &project, cell, &rollout.targets[&cell].name)?;
    Ok(SiteOrder { window: order.window.clone().filter(|_| !rollout.is_urgent), ..order })
}

/// Only the present leader may record, so a delayed response to a former one has no effect.
async fn record(app: &Shared, number: u32, change: RolloutChange) {
    if let Err(error) = app.raft.propose_here(command(FleetChange::Rollout { number, change }), ACTOR).await {
        tracing::debug!(rollout = number, %error, "cannot record the progress of a rollout");
    }
}
