//! Invariants of snapshots.

use crate::records::disk_snapshot::SnapshotState;
use crate::records::operation::{Job, Operation};
use crate::state::replicated::State;

/// Snapshots and their VMs refer to each other, and only a running job keeps a snapshot unfinished.
pub fn check(state: &State) -> Result<(), String> {
    if state.vms.values().map(|vm| vm.snapshots.ids.len()).sum::<usize>() != state.snapshots.len() {
        return Err("the VMs list other snapshots than those that have records".to_owned());
    }
    for snapshot in state.snapshots.values() {
        let id = snapshot.id;
        let vm = state.vms.get(&snapshot.vm).filter(|vm| vm.snapshots.ids.contains(&id));
        let vm = vm.ok_or_else(|| format!("snapshot {id}: its VM is deleted or does not list it"))?;
        if !vm.claim.as_ref().map_or(vm.keeps_disks(), |claim| claim.node == snapshot.node) {
            return Err(format!("snapshot {id}: it is not on the node of its VM"));
        }
        let job = state.operation_on(vm).and_then(Operation::job);
        let is_being_taken = matches!(job, Some(Job::Snapshot(job)) if job.snapshot == id);
        if is_being_taken != (snapshot.state == SnapshotState::Creating) {
            return Err(format!(
                "snapshot {id}: it is {:?}, but the job of its VM is {job:?}",
                snapshot.state
            ));
        }
        if snapshot.state != SnapshotState::Ready && state.reader_of(id).is_some() {
            return Err(format!("snapshot {id}: an operation reads it, although it is not ready"));
        }
    }
    Ok(())
}
