//! On every node: reports that it cannot record changes, and the end of that.

use std::path::Path;
use std::time::Duration;

use holm_model::Timestamp;
use holm_node_base::app::App;
use holm_node_base::app::own_faults::OwnFaults;
use holm_node_base::notify::notice;
use holm_vmm::durable;
use holm_wording::Worded;
use tokio::time::timeout;

use super::direct;

/// Keeps the alert across a restart in the run directory, and across a reboot in the data directory, unless that hangs.
const FILE: &str = "writes-stalled.json";

/// Never returns.
pub async fn run(app: &App, data_dir: &Path) {
    let files = [app.run_dir.join(FILE), data_dir.join(FILE)];
    let mut earlier = files.iter().find_map(|file| durable::read_json(file).ok()?);
    let send = |(cause, since): &(String, Timestamp), ended_at| {
        let state = &app.raft.state().state;
        direct::start(
            state,
            &notice::of_stall(state, app.raft.node_id(), &cause.as_str().into(), *since, ended_at),
        )
    };
    let mut _senders = Vec::new();
    loop {
        let stall = match earlier.take() {
            Some(stall) => stall,
            None => {
                until_lasting(app, |it| it.is_stalled && !it.is_covered).await;
                let Some(cause) = app.own_faults.borrow().stall() else { continue };
                let stall = (cause.worded(), app.raft.now());
                _senders = send(&stall, None);
                for file in &files {
                    direct::remember(file.clone(), Some(stall.clone())).await;
                }
                stall
            }
        };
        let _ = app.watch_caught_up().wait_for(|it| *it).await;
        until_lasting(app, |it| it.faults.is_empty()).await;
        _senders = send(&stall, Some(app.raft.now()));
        for file in files.iter().filter(|it| it.exists()) {
            direct::remember(file.clone(), None::<()>).await;
        }
    }
}

/// Returns when `holds` has been true for the policy's delay.
async fn until_lasting(app: &App, holds: fn(&OwnFaults) -> bool) {
    let mut faults = app.own_faults.subscribe();
    while faults.wait_for(holds).await.is_ok() {
        let delay = Duration::from_secs(app.raft.state().state.alerts.policy.delay_s.into());
        if timeout(delay, faults.wait_for(|it| !holds(it))).await.is_err() {
            return;
        }
    }
}
