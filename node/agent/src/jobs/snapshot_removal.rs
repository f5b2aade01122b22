//! Removes the files of deleted snapshots, and then reports that their space is free.

use holm_model::command::SnapshotRemoved;
use holm_model::disk_snapshot::{Snapshot, SnapshotState};
use holm_model::vm::Vm;
use holm_model::{Command, Reply, SnapshotId, State, VmId};
use holm_node_base::app::Shared;
use holm_node_base::consensus::propose::propose;
use holm_node_base::diagnostics::error_chain::chain;
use holm_node_base::tasks::{Attempt, Setback};
use holm_wording::Worded;

/// The oldest snapshot of `vm` whose files must be removed. A deletion is final, so an old replica is sufficient.
pub fn next(state: &State, vm: &Vm) -> Option<SnapshotId> {
    state
        .snapshots_of(vm)
        .find(|snapshot| snapshot.state == SnapshotState::Deleting)
        .map(|snapshot| snapshot.id)
}

/// Makes one attempt. The runner starts another while the record exists.
pub async fn run(app: Shared, vm: VmId, snapshot: SnapshotId) -> Attempt {
    app.storage.until_examined().await;
    app.storage_problem().map(Setback::Explained).map_or(Ok(()), Err)?;
    let Some(disposal) = app.raft.state().state.snapshots.get(&snapshot).and_then(Snapshot::disposal) else {
        return Ok(());
    };
    let storage = app.hypervisor.storage();
    let removed =
        holm_vmm::task::spawn_blocking(move || storage.delete_snapshot(vm, snapshot, &disposal)).await;
    removed
        .map_err(|error| Setback::Failed(error.to_string()))?
        .map_err(|error| Setback::Failed(chain(&error)))?;
    match propose(&app.raft, Command::SnapshotRemoved(SnapshotRemoved { snapshot, node: app.raft.node_id() }))
        .await
    {
        Some(Reply::Done(_) | Reply::Duplicate(_)) => Ok(()),
        Some(Reply::Rejected(reason)) => Err(Setback::Failed(reason.worded())),
        None => Err(Setback::Waiting("the cluster has not responded".to_owned())),
    }
}
