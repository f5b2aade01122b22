//! On every node: provides the state for the alert about a failed daemon, and resolves that of an earlier process.

use std::time::Duration;

use holm_node_base::app::App;
use holm_node_base::notify::failure;

use super::timing::{BACKOFF, PERIOD};

/// Never returns.
pub async fn run(app: &App) {
    let node = app.raft.node_id();
    let _ = failure::RUNNING.set((node, app.raft.watch()));
    while !app.caught_up() {
        tokio::time::sleep(PERIOD).await;
    }
    // A daemon that fails again at once has not recovered.
    let delay_s = app.raft.state().state.alerts.policy.delay_s;
    tokio::time::sleep(Duration::from_secs(delay_s.into())).await;
    let (now, mut backoff) = (app.raft.now(), BACKOFF);
    loop {
        let published = app.raft.state();
        match failure::resolve(&app.run_dir, &published.state, node, now).await {
            Ok(true) => break,
            Ok(false) => {}
            Err(error) => {
                tracing::warn!(%error, "cannot resolve the alert about an earlier failure of this daemon")
            }
        }
        backoff.wait().await;
    }
    std::future::pending().await
}
