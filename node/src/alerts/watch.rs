//! On the leader: measures the disks of the nodes, and proposes the changes of alerts that are due.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use futures::future::join_all;
use holm_model::alerts::Readings;
use holm_model::{NodeId, State};
use holm_sched::controllers::AlertWatch;

use super::timing::PERIOD;
use crate::app::App;
use crate::ops::usage::current;

const MEASURE_PERIOD: Duration = Duration::from_secs(10);

pub async fn run(app: &App) {
    let (mut watch, mut readings) = (AlertWatch::default(), Readings::default());
    let began = Instant::now();
    let mut measure_at = began;
    loop {
        tokio::time::sleep(PERIOD).await;
        let published = app.raft.state();
        if published.state.alerts.is_enabled() && Instant::now() >= measure_at {
            readings.disk_percent = disk_percent(app, &published.state).await;
            measure_at = Instant::now() + MEASURE_PERIOD;
        }
        readings.now = app.raft.now();
        let steady_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        if let Some(command) = watch.decide(&app.raft.state().state, &readings, steady_ms)
            && let Err(error) = app.raft.propose_here(command, "controller/alerts").await
        {
            tracing::debug!(%error, "a change of alerts was not committed");
        }
    }
}

async fn disk_percent(app: &App, state: &State) -> BTreeMap<NodeId, u8> {
    let measured = state.nodes.values().map(async |node| {
        let usage = current::of_node(app, node).await;
        let percent =
            (u128::from(usage.disk_used_bytes?) * 100).checked_div(usage.disk_total_bytes?.into())?;
        Some((node.id, u8::try_from(percent).ok()?))
    });
    join_all(measured).await.into_iter().flatten().collect()
}
