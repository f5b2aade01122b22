//! Runs on the leader of a top. It polls one cell for updates, and records them and the cell's absence.
//!
//! A cell holds a poll until it has a change, and meanwhile only sends beats. It uses a long interval only after the top has
//! recorded that, so every later leader waits long enough. A cell before 0.6.0 responds to each poll after five seconds.

use std::time::Duration;

use holm_model::cell::AsOf;
use holm_model::cells::Tally;
use holm_model::command::ReportCell;
use holm_model::link::{self, DEFAULT_INTERVAL};
use holm_model::secret::Digest;
use holm_model::{ClusterId, Command, NodeId, State};
use holm_node_base::app::{App, Shared};
use tokio::time::{Instant, sleep, sleep_until};

use super::client::CellClient;
use super::dial::RECONNECT_PAUSE_MAX;
use super::exchange::{CellUpdate, HOLD_MAX, UPDATES, UpdateQuery};
use super::top_actor::{fingerprint, propose};
use super::updates::{UpdateTracker, empty_report};

/// Time for a response to arrive.
const GRACE: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_secs(1);

/// The parts of the top's state whose change ends a held poll.
#[derive(PartialEq)]
struct Basis {
    nodes: Vec<String>,
    standby: Vec<String>,
    fingerprint: Option<Digest>,
    /// A new poll makes the cell connect to a node that has returned.
    nodes_up: Vec<NodeId>,
    version: u32,
    is_on_trial: bool,
    tally: Tally,
    /// Whether the cell is recorded as up, and its copy of the shared records.
    record: Option<(bool, AsOf)>,
}

impl Basis {
    fn of(app: &App, state: &State, cell: ClusterId) -> Self {
        let nodes: Vec<_> = state.nodes.values().map(|node| node.api_addr.clone()).collect();
        Self {
            standby: state.top_link.standby.iter().filter(|it| !nodes.contains(it)).cloned().collect(),
            nodes,
            fingerprint: fingerprint(app, state),
            nodes_up: state.nodes.values().filter(|node| node.up).map(|node| node.id).collect(),
            version: state.version(),
            is_on_trial: state.switching_upgrade().is_some(),
            tally: state.cells.tally(cell),
            record: state.cells.cells.get(&cell).map(|it| (it.up, it.common)),
        }
    }

    async fn until_outdated(&self, app: &App, cell: ClusterId) {
        let mut states = app.raft.watch();
        loop {
            // A busy top changes many times per second.
            sleep(PAUSE).await;
            let published = states.borrow_and_update().clone();
            let is_same = Self::of(app, &published.state, cell) == *self;
            drop(published);
            if !is_same || states.changed().await.is_err() {
                return;
            }
        }
    }
}

/// The latest update that was recorded.
#[derive(Clone, Copy)]
struct Recorded {
    digest: Option<Digest>,
    tally: Tally,
    /// These two decide which parts of an update the top stores.
    version: u32,
    is_on_trial: bool,
}

/// Never returns.
pub async fn run(app: &Shared, client: &CellClient) {
    let (cell, links) = (client.cell, &app.links);
    let mut tracker = UpdateTracker::new(&app.raft.state().state, cell);
    // After a restart of the top, the cell may be pausing between two attempts to connect.
    let mut heard =
        Instant::now() + if links.has_connected(cell) { Duration::ZERO } else { RECONNECT_PAUSE_MAX };
    let mut recorded = None;
    loop {
        let (basis, query) = next_query(app, cell, &tracker, recorded.take());
        let outcome = poll(app, client, &basis, &query, &mut heard).await;
        let mut update = match outcome {
            Ok(Some(update)) => update,
            Ok(None) => {
                links.note_sites(cell, None);
                continue;
            }
            Err(why) => {
                links.note_sites(cell, None);
                note_failure(app, cell, heard, &why).await;
                sleep(PAUSE).await;
                continue;
            }
        };
        heard = Instant::now();
        links.note_sites(cell, update.sites);
        update.summary.interval_s = update.summary.interval_s.filter(|_| !basis.is_on_trial);
        let report = tracker.report(&app.raft.state().state, &update);
        if let Some(report) = report
            && !propose(app, Command::ReportCell(report)).await
        {
            sleep(PAUSE).await;
            continue;
        }
        tracker.advance(&app.raft.state().state, &update, app.raft.now());
        let Basis { version, is_on_trial, .. } = basis;
        recorded = Some(Recorded { digest: update.digest, tally: update.tally, version, is_on_trial });
    }
}

fn next_query(
    app: &App,
    cell: ClusterId,
    tracker: &UpdateTracker,
    recorded: Option<Recorded>,
) -> (Basis, UpdateQuery) {
    let published = app.raft.state();
    let basis = Basis::of(app, &published.state, cell);
    let recorded = recorded.filter(|it| (it.version, it.is_on_trial) == (basis.version, basis.is_on_trial));
    let (wait, known) = match recorded.filter(|_| !tracker.with_ids) {
        None => (Duration::ZERO, None),
        Some(_) if tracker.expects_arrival() => (PAUSE, None),
        // While the tallies differ, a comparison of all ids becomes due without a change.
        Some(it) => (
            DEFAULT_INTERVAL,
            it.digest.filter(|_| it.tally == basis.tally && app.links.session(cell).is_some()),
        ),
    };
    let query = UpdateQuery {
        wait_ms: u64::try_from(wait.as_millis()).unwrap_or(0),
        addresses: [basis.nodes.clone(), basis.standby.clone()].concat(),
        standby: basis.standby.clone(),
        fingerprint: basis.fingerprint,
        known,
        interval_s: link::recorded_interval_s(&published.state, cell).filter(|_| !basis.is_on_trial),
        ..tracker.query()
    };
    (basis, query)
}

/// None if the poll must be repeated. Beats count for `heard` only during a held poll, which always follows a valid update.
async fn poll(
    app: &App,
    client: &CellClient,
    basis: &Basis,
    query: &UpdateQuery,
    heard: &mut Instant,
) -> Result<Option<CellUpdate>, String> {
    let (cell, links, before) = (client.cell, &app.links, *heard);
    let (is_held, session) = (query.known.is_some(), links.session(cell));
    let patience = absent_after(app, cell);
    let last_heard = || links.heard_at(cell).filter(|_| is_held).map_or(before, |at| at.max(before));
    let silence = async {
        while last_heard().elapsed() < patience {
            sleep_until(last_heard() + patience).await;
        }
    };
    let timeout = GRACE + if is_held { HOLD_MAX } else { DEFAULT_INTERVAL };
    let outcome = tokio::select! {
        update = client.post(UPDATES, query, timeout) => update.map(Some),
        () = silence, if is_held => Err("the cell has sent no heartbeat".to_owned()),
        () = basis.until_outdated(app, cell), if is_held => Ok(None),
        () = links.until_new_session(cell, session), if session.is_some() => Ok(None),
    };
    *heard = last_heard();
    outcome
}

fn absent_after(app: &App, cell: ClusterId) -> Duration {
    link::absent_after(&app.raft.state().state, cell) + app.links.allowance(cell)
}

async fn note_failure(app: &Shared, cell: ClusterId, heard: Instant, why: &str) {
    let published = app.raft.state();
    let report = empty_report(&published.state, cell);
    if report.up && heard.elapsed() >= absent_after(app, cell) {
        tracing::warn!(cell = %cell, why, "a cell does not respond");
        propose(app, Command::ReportCell(ReportCell { up: false, ..report })).await;
    }
}
