//! The tasks behind alerts. They do nothing while the cluster has no alert target.
//!
//! The leader [watches](watch) for problems and [delivers](delivery) the changes of alerts. Both record their progress in the
//! state, so that the next leader continues. Every node reports its own loss of the [quorum], which it cannot record.

mod delivery;
mod quorum;
mod watch;

use std::path::PathBuf;
use std::time::Duration;

use crate::app::Shared;

/// How often the tasks look at the state.
const PERIOD: Duration = Duration::from_secs(1);
/// Longest attempt to send one message.
const SEND_TIMEOUT: Duration = Duration::from_secs(120);
/// The pause after a failed attempt doubles from [`PERIOD`] up to this.
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(60);

/// Runs until the daemon stops.
pub async fn run(app: Shared, data_dir: PathBuf) {
    tokio::select! {
        () = app.stopping.cancelled() => {}
        () = quorum::run(&app, &data_dir) => {}
        () = while_leading(&app) => {}
    }
}

async fn while_leading(app: &Shared) {
    let mut status = app.raft.status();
    while status.wait_for(|status| status.leading).await.is_ok() {
        tokio::select! {
            _ = status.wait_for(|status| !status.leading) => {}
            () = watch::run(app) => {}
            () = delivery::run(app) => {}
        }
    }
    app.stopping.cancelled().await;
}

/// The pauses between the attempts to send one message.
fn retry_pauses() -> impl Iterator<Item = Duration> {
    std::iter::successors(Some(PERIOD), |pause| Some((*pause * 2).min(RETRY_PAUSE_MAX)))
}
