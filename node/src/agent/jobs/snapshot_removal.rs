//! Removes the files of deleted snapshots, and then reports that their space is free.

use std::time::Duration;

use holm_model::command::SnapshotRemoved;
use holm_model::disk_snapshot::{Snapshot, SnapshotState};
use holm_model::vm::Vm;
use holm_model::{Command, Reply, SnapshotId, State, VmId};

use crate::app::{App, Shared};
use crate::consensus::propose::propose;
use crate::diagnostics::error_chain::chain;

/// The delay after a failure.
const RETRY: Duration = Duration::from_secs(5);

/// The oldest snapshot of `vm` whose files must be removed. A deletion is final, so an old replica is sufficient.
pub fn next(state: &State, vm: &Vm) -> Option<SnapshotId> {
    state
        .snapshots_of(vm)
        .find(|snapshot| snapshot.state == SnapshotState::Deleting)
        .map(|snapshot| snapshot.id)
}

/// Makes one attempt. The runner starts another while the record exists.
pub async fn run(app: Shared, vm: VmId, snapshot: SnapshotId) {
    if let Err(reason) = remove(&app, vm, snapshot).await {
        tracing::warn!(%vm, %snapshot, reason, "the deletion of a snapshot is unfinished and will be repeated");
        tokio::time::sleep(RETRY).await;
    }
}

async fn remove(app: &App, vm: VmId, snapshot: SnapshotId) -> Result<(), String> {
    app.storage.until_examined().await;
    app.storage_problem().map_or(Ok(()), Err)?;
    let Some(disposal) = app.raft.state().state.snapshots.get(&snapshot).and_then(Snapshot::disposal) else {
        return Ok(());
    };
    let storage = app.hypervisor.storage();
    let removed =
        holm_vmm::task::spawn_blocking(move || storage.delete_snapshot(vm, snapshot, &disposal)).await;
    removed.map_err(|error| error.to_string())?.map_err(|error| chain(&error))?;
    match propose(&app.raft, Command::SnapshotRemoved(SnapshotRemoved { snapshot, node: app.raft.node_id() }))
        .await
    {
        Some(Reply::Done(_)) => Ok(()),
        _ => Err("the cluster has not accepted the report".to_owned()),
    }
}
