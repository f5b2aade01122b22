//! The watchers of parts of the state. One task serves all of them, so a write wakes one task instead of one per watcher.

use std::sync::Arc;

use holm_model::State;
use tokio::sync::{mpsc, watch};

use crate::published::Published;

pub(crate) struct PartWatcher {
    pub(crate) latest: watch::Sender<Arc<Published>>,
    pub(crate) is_same: fn(&State, &State) -> bool,
}

/// Gives each watcher the latest state, and notifies those whose part has changed. Ends with the state machine.
pub(crate) async fn run(
    mut all: watch::Receiver<Arc<Published>>,
    mut added: mpsc::UnboundedReceiver<PartWatcher>,
) {
    let mut watchers = Vec::new();
    loop {
        tokio::select! {
            biased;
            Some(watcher) = added.recv() => watchers.push(watcher),
            changed = all.changed() => if changed.is_err() { return },
        }
        let now = Arc::clone(&all.borrow_and_update());
        watchers.retain(|watcher| !watcher.latest.is_closed());
        for PartWatcher { latest, is_same } in &watchers {
            latest.send_if_modified(|latest| {
                let before = std::mem::replace(latest, Arc::clone(&now));
                !Arc::ptr_eq(&before, &now) && !is_same(&before.state, &now.state)
            });
        }
    }
}
