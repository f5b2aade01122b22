//! Logs the cluster's events on this node as they are applied here: an operator who has only one machine's journal
//! still has the timeline. Nodes and faults at `info`, the rest at `debug`.

use std::time::Duration;

use holm_model::event::Since;
use holm_model::{Event, Kind};
use holm_raft::Handle;
use holm_wording::Worded;
use tokio_util::sync::CancellationToken;

/// Pause after each look, so that a burst of writes does not wake this task for each of them.
const GATHER: Duration = Duration::from_millis(20);

/// Logs the events that happen from now on, until cancelled.
pub async fn run(raft: Handle, stop: CancellationToken) {
    let mut states = raft.watch();
    let mut logged = raft.state().state.revision;
    loop {
        tokio::select! {
            () = stop.cancelled() => {}
            changed = states.changed() => if changed.is_err() { return },
        }
        let published = states.borrow_and_update().clone();
        let oldest = published.state.events.oldest();
        if logged < oldest {
            tracing::info!(after = %logged, until = %oldest, "the events of these revisions have expired and cannot be logged");
            logged = oldest;
        }
        if let Since::Events(events) = published.state.events.since(logged) {
            events.iter().for_each(|event| log(event));
        }
        logged = published.state.revision;
        if stop.is_cancelled() {
            return;
        }
        tokio::time::sleep(GATHER).await;
    }
}

fn log(event: &Event) {
    let Event { revision, kind, name, what, message, actor, .. } = event;
    let message = message.worded();
    let matters = match kind {
        Kind::Node => what != "reported",
        Kind::Cluster
        | Kind::Aggregate
        | Kind::Policy
        | Kind::Quota
        | Kind::Project
        | Kind::Volume
        | Kind::Network
        | Kind::Keypair
        | Kind::UsbDevice
        | Kind::JoinToken
        | Kind::AccessToken
        | Kind::Operation
        | Kind::Snapshot
        | Kind::Alert
        | Kind::AlertTarget
        | Kind::SecurityGroup
        | Kind::Trash
        | Kind::Orphan
        | Kind::Repository
        | Kind::BackupSchedule
        | Kind::Backup
        | Kind::Site
        | Kind::Rollout
        | Kind::Cell => true,
        Kind::Vm => what == "error" || what == "waiting" || what == "disk-missing",
        Kind::Flavor | Kind::Image | Kind::Group | Kind::Zone | Kind::Label => false,
    };
    if matters {
        tracing::info!(%revision, %kind, name, what, message, actor, "event");
    } else {
        tracing::debug!(%revision, %kind, name, what, message, actor, "event");
    }
}
