//! On the leader of a top, reads the present state of the cells, hands them their orders, and releases the waves.
//!
//! Each cell has one visit at a time, so its reports are stored in their order. A cell takes each ticket once, so a new leader
//! simply visits every cell again. `holm_node_ops::rollouts::visits` makes the decisions.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::FutureExt;
use holm_api::Code;
use holm_api::check::ProblemList;
use holm_model::cell::AsOf;
use holm_model::command::FleetChange;
use holm_model::rollout::Rollout;
use holm_model::rollouts::wants_proof;
use holm_model::site::Progress;
use holm_model::version::Feature;
use holm_model::{ClusterId, State, Timestamp, wanted};
use holm_node_base::app::Shared;
use holm_node_base::tasks::{Backoff, Supervisor};
use holm_node_cells::client::{CellClient, RequestError, is_final};
use holm_node_cells::exchange::{
    HOSTS, SITE, SITE_STATES, SiteCall, SiteReply, SiteStates, StatesQuery, UpdateReply,
};
use holm_node_ops::rollouts::visits::{self, Next};
use holm_node_ops::rollouts::{absences, hosts, problems, refusal};
use holm_node_ops::sites::command;
use holm_node_ops::{Project, run_blocking};
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

const ACTOR: &str = "controller/rollouts";
const PERIOD: Duration = Duration::from_millis(250);
const VISITS_AT_ONCE: usize = 32;
/// This includes the cell's readiness checks.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The order itself may have to cross a very slow link.
const ORDER_TIMEOUT: Duration = Duration::from_secs(300);
/// The pauses between two visits to a cell, which grow while its work stays the same.
const PAUSE: Duration = Duration::from_millis(500);
const IDLE_PAUSE: Duration = Duration::from_secs(2);
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// For an unchanged cell whose rollouts are all held.
const HELD_PAUSE_MAX: Duration = Duration::from_secs(3_600);

/// A rollout that is due in a cell. Any change leads to a visit at once.
#[derive(PartialEq)]
struct Work {
    number: u32,
    issued: Option<AsOf>,
    is_held: bool,
    wants_proof: bool,
    wants_problems: bool,
    progress: Progress,
}

struct Contact {
    work: Vec<Work>,
    /// The open rollouts. A change leads to a visit at once, because they hold items in the cell's trash.
    query: StatesQuery,
    since: Instant,
    visited_at: Option<Instant>,
    last: Arc<Mutex<LastVisit>>,
}

#[derive(Default)]
struct LastVisit {
    /// Whether the cell runs 0.4.0, which has no report on its present state.
    is_old: bool,
    /// The start and the query of the visit, if the cell had no change to report.
    unchanged: Option<(Instant, StatesQuery)>,
}

impl Contact {
    fn is_due(&self, app: &Shared, state: &State, cell: ClusterId) -> bool {
        let last = self.last.lock();
        let is_current = last.unchanged.as_ref().is_some_and(|(began, query)| {
            app.links.sites_unchanged_since(cell).is_some_and(|since| since.into_std() < *began)
                && *query == self.query
                && wanted::to_follow(state, cell).is_empty()
        });
        let grown = self.since.elapsed() / 10;
        let pause = match self.work.is_empty() {
            true if is_current => return false,
            true if last.is_old => PAUSE_MAX * 20,
            true => grown.clamp(IDLE_PAUSE, PAUSE_MAX),
            false if is_current && self.work.iter().all(|it| it.is_held) => {
                grown.clamp(PAUSE, HELD_PAUSE_MAX)
            }
            false => grown.clamp(PAUSE, PAUSE_MAX),
        };
        self.visited_at.is_none_or(|at| at.elapsed() >= pause)
    }
}

/// Runs until cancelled.
pub async fn run(app: Shared, stop: CancellationToken) {
    stop.run_until_cancelled(drive(&app).boxed()).await;
}

async fn drive(app: &Shared) {
    let mut running = Supervisor::<ClusterId>::new(&app.tasks, Backoff::REMOTE);
    let mut contacts = BTreeMap::<ClusterId, Contact>::new();
    loop {
        if contacts.is_empty() && running.running().count() == 0 {
            app.raft
                .until_state(|state| !state.cells.cells.is_empty() || !state.fleet.rollouts.is_empty())
                .await;
        }
        let is_idle = app.raft.state().state.fleet.rollouts.is_empty();
        running.run_for(if is_idle { PERIOD * 4 } else { PERIOD }).await;
        let (state, leads) = (app.raft.state().state.clone(), app.raft.status().borrow().leading);
        if !(leads && app.caught_up()) {
            running.forget_unless(|_| false);
            continue;
        }
        let (now, uptime) = (app.raft.now_in(&state), app.started_at.elapsed());
        for change in Vec::from_iter(
            state.fleet.rollouts.values().filter_map(|it| absences::next_change(&state, it, now, uptime)),
        ) {
            record(app, change).await;
        }
        contacts = present_contacts(&state, now, contacts);
        let mut due: Vec<_> = contacts
            .iter_mut()
            .filter(|(cell, it)| it.is_due(app, &state, **cell) && running.is_due(cell))
            // A site file could create a blank VM with the name of one that is still to be restored.
            .filter(|(cell, _)| !holm_node_ops::cells::adoption::is_being_replaced(&state, **cell))
            .collect();
        due.sort_by_key(|(_, contact)| contact.visited_at);
        due.truncate(VISITS_AT_ONCE.saturating_sub(running.running().count()));
        for (&cell, contact) in due {
            contact.visited_at = Some(Instant::now());
            let name = format!("the site files of cell {}", state.cells.cells[&cell].name);
            running.start(cell, name, visit(app.clone(), cell, contact.last.clone()).map(Ok).boxed());
        }
        running.forget_unless(|cell| contacts.contains_key(cell));
    }
}

fn present_contacts(
    state: &State,
    now: Timestamp,
    mut earlier: BTreeMap<ClusterId, Contact>,
) -> BTreeMap<ClusterId, Contact> {
    let mut contacts = BTreeMap::new();
    for cell in state.cells.cells.values().filter(|cell| cell.up) {
        let work = Vec::from_iter(wanted::due(state, cell.id).into_iter().map(|(rollout, target)| Work {
            number: rollout.number,
            issued: target.issued,
            is_held: rollout.is_held(),
            wants_proof: wants_proof(rollout, target, now),
            wants_problems: problems::are_wanted(state, rollout, target),
            progress: target.progress.clone(),
        }));
        if !work.is_empty() || state.supports(Feature::WantedStates) {
            let query = visits::query(state, cell.id);
            let known = earlier.remove(&cell.id).filter(|it| it.work == work && it.query == query);
            let new =
                || Contact { work, query, since: Instant::now(), visited_at: None, last: Arc::default() };
            contacts.insert(cell.id, known.unwrap_or_else(new));
        }
    }
    contacts
}

async fn visit(app: Shared, cell: ClusterId, last: Arc<Mutex<LastVisit>>) {
    let began = Instant::now();
    last.lock().unchanged = None;
    let (client, project) = (CellClient::new(&app, cell), Project::default());
    let query = visits::query(&app.raft.state().state, cell);
    let states: Option<SiteStates> = match client.post_for(project.name(), SITE_STATES, &query, TIMEOUT).await
    {
        Ok(states) => Some(states),
        Err(RequestError::Refused(problem)) if problem.code == Code::NoSuchRoute => None,
        Err(error) => {
            tracing::debug!(%cell, ?error, "cannot read the site files of a cell");
            return;
        }
    };
    let observation = |state: &State| visits::observation(state, cell, states.as_ref()?);
    let change = observation(&app.raft.state().state);
    *last.lock() =
        LastVisit { is_old: states.is_none(), unchanged: change.is_none().then(|| (began, query.clone())) };
    if let Some(change) = change {
        record(&app, change).await;
    }
    let state = app.raft.state().state.clone();
    // Until the report is stored, the cell could be ahead. It must also know of each open rollout.
    if observation(&state).is_some() || visits::query(&state, cell) != query {
        return;
    }
    for (rollout, target) in wanted::due(&state, cell) {
        let changes = match visits::next(&state, cell, rollout, states.as_ref(), app.raft.now()) {
            Next::Call(call) if problems::are_wanted(&state, rollout, target) => {
                match list_problems(&client).await {
                    Ok(list) => vec![problems::note(rollout, cell, &list)],
                    Err(error) => refused(cell, &call, &error),
                }
            }
            Next::Call(call) => Box::pin(ask(&client, &state, rollout, *call, states.is_none())).await,
            Next::Record(change) => vec![*change],
            Next::Wait => continue,
        };
        for change in changes {
            record(&app, change).await;
        }
    }
    if states.is_some() && !wanted::to_follow(&state, cell).is_empty() {
        match run_blocking(move || visits::copy_to_follow(&state, cell, Uuid::new_v4())).await.flatten() {
            Ok(Some(start)) => record(&app, start).await,
            Ok(None) => {}
            Err(failure) => {
                tracing::warn!(%cell, error = %failure.with_hint(), "a cell cannot follow its site file")
            }
        }
    }
}

/// Returns the commands that store the cell's reply.
async fn ask(
    client: &CellClient,
    state: &State,
    rollout: &Rollout,
    mut call: SiteCall,
    is_old: bool,
) -> Vec<FleetChange> {
    let cell = client.cell;
    let mut reply: Result<Option<SiteReply>, RequestError> = if rollout.is_for_hosts() {
        let mut call = match hosts::call(state, rollout, cell, &call) {
            Ok(call) => call,
            Err(failure) => return vec![visits::failure(cell, call.ticket, failure.with_hint())],
        };
        // The evidence of an update includes its versions.
        let limit = if call.wants_evidence && call.order.update.is_some() { ORDER_TIMEOUT } else { TIMEOUT };
        let mut reply: Result<SiteReply, _> = client.post_for(&rollout.project, HOSTS, &call, limit).await;
        if reply.as_ref().is_ok_and(|it| it.update == Some(UpdateReply::WantsVersions)) {
            call.versions = Some(rollout.versions.clone());
            reply = client.post_for(&rollout.project, HOSTS, &call, ORDER_TIMEOUT).await;
        }
        reply.map(Some).map_err(hosts::explained)
    } else {
        client.post_for(&rollout.project, SITE, &call, TIMEOUT).await
    };
    if matches!(reply, Ok(None)) {
        let (state, number) = (state.clone(), rollout.number);
        let order = run_blocking(move || visits::order(&state, cell, &state.fleet.rollouts[&number], is_old));
        call.order = match order.await.flatten() {
            Ok(order) => Some(order),
            Err(failure) => return vec![visits::failure(cell, call.ticket, failure.with_hint())],
        };
        reply = client.post_for(&rollout.project, SITE, &call, ORDER_TIMEOUT).await;
    }
    match reply {
        Ok(Some(reply)) if call.wants_evidence => match list_problems(client).await {
            Ok(list) => {
                let problem = problems::new(state, &rollout.targets[&cell], &list);
                visits::changes(cell, rollout, &call, reply, problem)
            }
            Err(error) => refused(cell, &call, &error),
        },
        Ok(Some(reply)) => visits::changes(cell, rollout, &call, reply, None),
        Ok(None) => Vec::new(),
        Err(error) => refused(cell, &call, &error),
    }
}

async fn list_problems(client: &CellClient) -> Result<ProblemList, RequestError> {
    match client.find::<ProblemList>("/v1/problems").await {
        // Release 0.4.0 has no such list.
        Err(RequestError::Refused(problem)) if problem.code == Code::NoSuchRoute => {
            Ok(ProblemList::default())
        }
        listed => listed.map(Option::unwrap_or_default),
    }
}

/// A final refusal fails the cell. After any other error, the next visit tries again.
fn refused(cell: ClusterId, call: &SiteCall, error: &RequestError) -> Vec<FleetChange> {
    match error {
        RequestError::Refused(problem) if is_final(problem) => {
            vec![visits::failure(cell, call.ticket, refusal(problem))]
        }
        _ => Vec::new(),
    }
}

/// Only the present leader may record, so a delayed response to a former one has no effect.
async fn record(app: &Shared, change: FleetChange) {
    if let Err(error) = app.raft.propose_here(command(change), ACTOR).await {
        tracing::debug!(%error, "cannot record the progress of a rollout");
    }
}
