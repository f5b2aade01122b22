//! On the leader: measures the disks of the nodes, and proposes the changes of alerts that are due.

use std::time::{Duration, Instant};

use holm_model::alerts::Readings;
use holm_node_base::app::App;
use holm_node_ops::usage::current;
use holm_raft::cadence;
use holm_sched::controllers::AlertWatch;

use super::timing::PERIOD;

const MEASURE_PERIOD: Duration = Duration::from_secs(10);

pub async fn run(app: &App) {
    let (mut watch, mut readings) = (AlertWatch::default(), Readings::default());
    let began = Instant::now();
    let mut measure_at = began;
    loop {
        cadence::tick(PERIOD).await;
        if app.raft.state().state.alerts.is_enabled() && Instant::now() >= measure_at {
            readings.disk_percent = current::disk_percent(app, &app.raft.state().state).await;
            measure_at = Instant::now() + MEASURE_PERIOD;
        }
        let published = app.raft.state();
        (readings.now, readings.lines) = (app.raft.now_in(&published.state), app.lines.all());
        readings.returned = app.lobby.returned(&published.state);
        let steady_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        if let Some(command) = watch.decide(&published.state, &readings, steady_ms)
            && let Err(error) = app.raft.propose_here(command, "controller/alerts").await
        {
            tracing::debug!(%error, "a change of alerts was not committed");
        }
        if !published.state.alerts.is_enabled() {
            drop(published);
            app.raft.until_state(|state| state.alerts.is_enabled()).await;
        }
    }
}
