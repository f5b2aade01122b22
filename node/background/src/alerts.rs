//! The tasks behind alerts. They do nothing while the cluster has no alert target.
//!
//! The leader [watches](watch) for problems and [delivers](delivery) the changes of alerts. Both record their progress in the
//! state, so that the next leader continues. Every node reports its own loss of the [quorum], a [stall] and the failure of its
//! [daemon], which it cannot record.

mod daemon;
mod delivery;
mod direct;
mod quorum;
mod stall;
mod timing;
mod watch;

use std::path::PathBuf;

use holm_node_base::app::Shared;

/// Runs until the daemon stops.
pub async fn run(app: Shared, data_dir: PathBuf) {
    tokio::select! {
        () = app.stopping.cancelled() => {}
        () = quorum::run(&app, &data_dir) => {}
        () = stall::run(&app, &data_dir) => {}
        () = daemon::run(&app) => {}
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
