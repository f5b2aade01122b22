//! On every node: reports that it cannot record changes, and the end of that. It writes no file, because the disk may hang.

use std::time::Duration;

use holm_node_base::app::App;
use holm_node_base::app::own_faults::OwnFaults;
use holm_node_base::notify::notice;
use tokio::time::timeout;

use super::direct;

/// Never returns.
pub async fn run(app: &App) {
    let (node, mut _senders) = (app.raft.node_id(), Vec::new());
    loop {
        until_lasting(app, |it| it.is_stalled && !it.is_covered).await;
        let (Some(cause), since) = (app.own_faults.borrow().stall(), app.raft.now()) else { continue };
        let send = |ended_at| {
            let state = &app.raft.state().state;
            direct::start(state, &notice::of_stall(state, node, &cause, since, ended_at))
        };
        _senders = send(None);
        until_lasting(app, |it| it.faults.is_empty()).await;
        _senders = send(Some(app.raft.now()));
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
