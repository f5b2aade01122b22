//! On every node: sends an alert before a failed disk ends the daemon, and resolves the alert of an earlier process.

use std::path::Path;
use std::time::Duration;

use super::timing::{BACKOFF, PERIOD};
use crate::app::App;
use crate::notify::failure;

/// Never returns.
pub async fn run(app: &App, data_dir: &Path, run_dir: &Path) {
    let (node, states) = (app.raft.node_id(), app.raft.watch());
    let (disk, dir) = (data_dir.display().to_string(), run_dir.to_owned());
    holm_raft::on_store_failure(move |error| {
        let cause = format!("the file system under {disk} accepts no writes: {error}");
        failure::report(&dir, &cause, &|| Ok((node, states.borrow().state.clone())));
    });
    while !app.caught_up() {
        tokio::time::sleep(PERIOD).await;
    }
    // A daemon that fails again at once has not recovered.
    let delay_s = app.raft.state().state.alerts.policy.delay_s;
    tokio::time::sleep(Duration::from_secs(delay_s.into())).await;
    let (now, mut backoff) = (app.raft.now(), BACKOFF);
    loop {
        let published = app.raft.state();
        match failure::resolve(run_dir, &published.state, node, now).await {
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
