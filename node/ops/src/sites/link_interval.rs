//! The heartbeat interval in use. Only the leader of a cell knows it.

use std::time::Duration;

use holm_api::site::LinkInterval;
use holm_model::State;
use holm_model::link::{DEFAULT_INTERVAL_S, wanted_interval_s};
use holm_node_base::app::App;
use tokio::time::{Instant, timeout};

/// Covers the gap between two polls, and the top's confirmation of a new setting.
const CONFIRMATION_WAIT: Duration = Duration::from_secs(2);

pub async fn read(app: &App, state: &State) -> LinkInterval {
    let interval_s = state.fleet.link_interval_s.unwrap_or(DEFAULT_INTERVAL_S);
    let unknown = |reason: &str| LinkInterval { interval_s, in_use_s: None, reason: Some(reason.to_owned()) };
    if state.top.is_none() {
        return unknown("this cluster has no top");
    }
    if !app.raft.status().borrow().leading {
        return unknown("the leader of this cell has not reported its interval. Try again");
    }
    let wanted = wanted_interval_s(state).map(|seconds| Duration::from_secs(seconds.into()));
    let mut changes = app.heartbeat.subscribe();
    let _ =
        timeout(CONFIRMATION_WAIT, changes.wait_for(|it| it.polls > 0 && it.long_interval() == wanted)).await;
    let (heartbeat, now) = (changes.borrow(), Instant::now());
    if heartbeat.polls == 0 {
        return unknown("the top is not in contact with this cell. Check the link");
    }
    let in_use_s = u32::try_from(heartbeat.period(true, now).as_secs()).ok();
    let reason = if wanted_interval_s(state) != state.fleet.link_interval_s {
        "this cell is switching to a release or has one on trial"
    } else if heartbeat.long_interval() != wanted {
        "the top has not confirmed the setting yet. It needs cluster version 9 and no release on trial"
    } else if heartbeat.is_limited(now) {
        "a router seems to drop idle connections"
    } else {
        "a long interval is reached in steps"
    };
    LinkInterval { interval_s, in_use_s, reason: (in_use_s != Some(interval_s)).then(|| reason.to_owned()) }
}
