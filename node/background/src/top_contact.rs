//! The check that a node on trial still reaches its top.

use std::sync::atomic::Ordering::Relaxed;

use futures::FutureExt;
use futures::future::select_ok;
use holm_node_base::app::App;
use holm_node_cells::dial::dial;

/// Also true if the cell has left its top.
pub async fn still_has_top(app: &App) -> bool {
    // Only the leader serves the top, and a connection alone does not show that it does.
    let serves = !app.raft.status().borrow().leading || app.has_served_top.load(Relaxed);
    app.raft.state().state.top.is_none() && app.caught_up() || serves && reaches_top(app).await
}

/// False for a cluster without a top.
pub async fn reaches_top(app: &App) -> bool {
    let Some(top) = app.raft.state().state.top.clone().filter(|top| !top.addresses.is_empty()) else {
        return false;
    };
    select_ok(top.addresses.iter().map(|address| dial(app, address, &top).boxed())).await.is_ok()
}
