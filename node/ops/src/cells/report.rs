//! A cell's response to the poll of its top.

use std::sync::Arc;
use std::time::Duration;

use holm_model::alerts::Readings;
use holm_model::cell::Top;
use holm_model::command::{SetTop, TopLinkChange};
use holm_model::secret::Digest;
use holm_model::version::Feature;
use holm_model::{Actor, Command, Proposal, State as Model, Timestamp, link};
use holm_node_base::app::disk_levels::MEASURE_PERIOD;
use holm_node_base::app::{App, Shared};
use holm_node_base::peer::uplink;
use holm_node_cells::exchange::{CellUpdate, HOLD_MAX, UpdateQuery};
use holm_node_cells::updates::{self, KEEP_UP};
use holm_raft::Published;
use serde::Serialize;
use tokio::time::{Instant, timeout, timeout_at};

use super::from_top::WRITE_TIMEOUT;
use crate::sites::present;
use crate::usage::current::disk_percent;
use crate::{Result, run_blocking};

/// The limit for `wait_ms`.
const WAIT_MAX: Duration = Duration::from_secs(30);
/// The least time between two checks for the changes that rarely concern the top.
const CHECK_PAUSE: Duration = Duration::from_secs(1);
/// With more VMs, comparing the site files for each update costs too much, and any write counts as a change to them.
const COMPARED_VMS_MAX: usize = 200;

/// Counts a poll, and applies the interval that both sides accept.
struct PollGuard<'a>(&'a App);

impl<'a> PollGuard<'a> {
    fn new(app: &'a App, query: &UpdateQuery) -> Self {
        let accepted_s = query.interval_s.filter(|it| link::INTERVAL_S.contains(it));
        // None stands for the default, which is the shortest interval.
        let interval_s = link::wanted_interval_s(&app.raft.state().state).min(accepted_s);
        app.heartbeat.send_modify(|it| {
            it.polls += 1;
            uplink::set_polled(true);
            it.set_interval(interval_s.map(|seconds| Duration::from_secs(seconds.into())));
        });
        Self(app)
    }
}

impl Drop for PollGuard<'_> {
    fn drop(&mut self) {
        self.0.heartbeat.send_modify(|it| {
            it.polls -= 1;
            uplink::set_polled(it.polls > 0);
        });
    }
}

/// Reports the changes that the top lacks. If there are none, waits for one first.
pub async fn changes(app: &Shared, query: UpdateQuery) -> Result<CellUpdate> {
    let _poll = PollGuard::new(app, &query);
    let knows_top = follow_top(app, &query);
    app.has_served_top.store(true, std::sync::atomic::Ordering::Relaxed);
    if query.known.is_some() && knows_top {
        return hold(app, &query).await;
    }
    let before = app.raft.state();
    if query.since.0 > 0 && !before.state.vms.values().any(|vm| vm.revision > query.since) {
        await_urgent_change(app, &before.state, Duration::from_millis(query.wait_ms).min(WAIT_MAX)).await;
    }
    let readings = readings(app).await;
    update(app, app.raft.state(), readings, query).await
}

/// Returns the first update that differs from the known one.
async fn hold(app: &App, query: &UpdateQuery) -> Result<CellUpdate> {
    let (end, mut states) = (Instant::now() + HOLD_MAX, app.raft.watch());
    loop {
        let readings = readings(app).await;
        let published = states.borrow_and_update().clone();
        let update = update(app, published.clone(), readings, query.clone()).await?;
        let is_known = update.digest == query.known
            && update.vms.is_empty()
            && update.deleted.is_empty()
            && update.revision.0.abs_diff(query.since.0) <= KEEP_UP;
        // Some problems depend on the time or on the disk levels, which are not in the state.
        let next_check = Instant::now() + MEASURE_PERIOD;
        if !is_known || next_check + MEASURE_PERIOD > end {
            return Ok(update);
        }
        match timeout_at(next_check, states.changed()).await {
            Ok(Ok(())) => await_urgent_change(app, &published.state, CHECK_PAUSE).await,
            // The daemon is stopping.
            Ok(Err(_)) => return Ok(update),
            Err(_) => {}
        }
    }
}

async fn await_urgent_change(app: &App, before: &Model, limit: Duration) {
    let copied = |state: &Model| state.top.as_ref().map(|top| top.common.as_of);
    let is_old = |state: &Model| {
        state.vms.ptr_eq(&before.vms)
            && state.nodes.ptr_eq(&before.nodes)
            && state.images.ptr_eq(&before.images)
            && copied(state) == copied(before)
            && state.version() == before.version()
            && link::wanted_interval_s(state) == link::wanted_interval_s(before)
    };
    let mut states = app.raft.watch();
    let _ = timeout(limit, states.wait_for(|published| !is_old(&published.state))).await;
}

async fn update(
    app: &App,
    published: Arc<Published>,
    readings: Readings,
    query: UpdateQuery,
) -> Result<CellUpdate> {
    let takes_no_vms =
        readings.stalled.is_some() || app.is_replacing_site.load(std::sync::atomic::Ordering::Relaxed);
    run_blocking(move || {
        let state = &published.state;
        let mut update = updates::make(state, &query);
        update.summary.problems = Some(holm_node_base::diagnostics::problems::for_top(state, &readings));
        update.summary.hosts = Some(state.host_summary());
        update.summary.software = crate::host_updates::for_top(state);
        update.summary.repository = super::adoption::repository_for_top(state);
        update.summary.newest_volumes = super::adoption::volumes_for_top(state);
        if takes_no_vms {
            // The top must place no VM here.
            update.summary.zones.clear();
        }
        update.sites = Some(sites_digest(state, readings.now));
        update.digest = Some(digest(&(&update.summary, update.tally, update.common, update.sites)));
        update
    })
    .await
}

/// Covers the data that the top reads or changes with its request for the states of the site files.
fn sites_digest(state: &Model, now: Timestamp) -> Digest {
    let expired: Vec<_> = state.trash_awaiting_top(now).map(|item| item.id).collect();
    if state.vms.len() > COMPARED_VMS_MAX {
        return digest(&(state.revision, expired));
    }
    let states = present::states(state);
    digest(&(states.began, states.sites, &state.fleet.open_rollouts, expired))
}

fn digest(value: &impl Serialize) -> Digest {
    Digest::of(&serde_json::to_vec(value).expect("plain data always encodes into memory"))
}

async fn readings(app: &App) -> Readings {
    let mut levels = app.disk_levels.lock().await;
    if levels.is_due() {
        levels.record(disk_percent(app, &app.raft.state().state).await);
    }
    Readings { disk_percent: levels.percent.clone(), ..app.readings() }
}

/// Records the top's current addresses and certificate authority. Returns whether they were already recorded.
fn follow_top(app: &Shared, query: &UpdateQuery) -> bool {
    let state = &app.raft.state().state;
    let Some(command) = change_of_top(state, query) else { return true };
    let (app, actor) = (app.clone(), Actor { name: "top".to_owned(), project: String::new() });
    let proposal = Proposal { key: None, seen: state.revision, actor, command };
    // The next poll repeats a proposal that fails.
    holm_vmm::task::spawn(async move { app.raft.propose(proposal, WRITE_TIMEOUT).await });
    false
}

fn change_of_top(state: &Model, query: &UpdateQuery) -> Option<Command> {
    let top = state.top.as_ref().filter(|_| !query.addresses.is_empty())?;
    let (standby, fingerprint) = (query.standby.clone(), query.fingerprint);
    if !state.supports(Feature::TopLink) {
        let now = Top { addresses: query.addresses.clone(), fingerprint, ..top.clone() };
        return (now != *top).then_some(Command::SetTop(SetTop { top: Some(now) }));
    }
    let nodes: Vec<_> = query.addresses.iter().filter(|it| !standby.contains(it)).cloned().collect();
    let known = &state.top_link.addresses;
    // A top behind NAT does not report every name that its tokens have.
    let has_worked = |address: &&String| uplink::has_worked(address);
    if known.nodes.is_empty()
        && known.given.is_none()
        && !query.addresses.iter().any(|it| has_worked(&it))
        && let Some(address) = top.addresses.iter().find(has_worked).cloned()
    {
        return Some(Command::ChangeTopLink(TopLinkChange::Reconnect { address, fingerprint, secret: None }));
    }
    let is_new = known.nodes != nodes || known.standby != standby || top.fingerprint != fingerprint;
    is_new.then_some(Command::ChangeTopLink(TopLinkChange::Follow { nodes, standby, fingerprint }))
}
