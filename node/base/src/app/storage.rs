//! Whether this node recognises the file system of its VMs, and whether a VM's files there match its records.

use std::path::{Path, PathBuf};

use holm_model::disk_faults::{self, has_root_disk};
use holm_model::vm::Vm;
use holm_model::{DiskId, Epoch, Message, State, VolumeId};
use holm_vmm::Storage;
use holm_vmm::storage::Error;

use super::recognition::Recognition;
use super::{App, chain};

impl App {
    /// Why this node must neither trust nor change the files of its VMs now. It reads the mark, so call it right before the work.
    ///
    /// Every start of the daemon has a problem until the storage is examined. A caller that reports the problem, instead of
    /// trying again later, must first wait with `self.storage.until_examined()`.
    pub fn storage_problem(&self) -> Option<String> {
        let root = || PathBuf::from(self.hypervisor.vm_root());
        match &*self.storage.latest.borrow() {
            Recognition::Pending => {
                return Some(format!("the node has not examined {} yet", root().display()));
            }
            Recognition::Unrecognised(problem) => return Some(problem.clone()),
            Recognition::Recognised => {}
        }
        let expected = (*self.storage.expected.lock())?;
        // A disk that fails has conditions of its own, and its failover VMs must still be able to leave.
        let found = self.hypervisor.storage().identity().ok()?;
        (found != Some(expected)).then(|| self.unrecognised(&root(), found.is_some()))
    }

    /// Describes the directory `root`, which has another node's mark or none.
    pub fn unrecognised(&self, root: &Path, is_foreign: bool) -> String {
        let node = self.raft.state().state.nodes.get(&self.raft.node_id()).map(|node| node.name.clone());
        let cause = if is_foreign {
            "holds another file system than before"
        } else {
            "is not mounted, or was emptied"
        };
        format!(
            "{} {cause}, so Holm starts no VM there and changes no file. Mount the node's file system. If it was replaced, \
             run `holm node accept-storage {}`",
            root.display(),
            node.unwrap_or_default(),
        )
    }

    /// Checks that a copy of the disks of `vm` would be complete and could be restored. `vm` is on this node, and may lack the
    /// volumes that the copy leaves out.
    ///
    /// # Errors
    /// The difference between the records and the files, with the command that resolves it.
    pub async fn check_disks(&self, state: &State, vm: &Vm) -> Result<(), Message> {
        self.storage.until_examined().await;
        if let Some(problem) = self.storage_problem() {
            return Err(problem.into());
        }
        let storage = self.hypervisor.storage();
        for disk in state.local_disks_of(vm) {
            match file_gib(&storage, state, vm, disk.id).map_err(|error| chain(&error))? {
                None if has_data(state, vm, disk.id) => {
                    self.storage.compare_files.notify_one();
                    return Err(disk_faults::missing(state, vm, &disk));
                }
                // The disk may have grown since `state` was read.
                Some(gib) if gib > disk.size_gib => {
                    let now = self.raft.state();
                    let disk = now.state.disks.get(&disk.id).unwrap_or(&disk);
                    disk_faults::larger(&now.state, disk, gib).map_or(Ok(()), Err)?;
                }
                _ => {}
            }
        }
        let guest = self.hypervisor.hardware(vm.id).await.map_err(|error| chain(&error))?;
        let mut local = guest.iter().flat_map(|guest| &guest.volumes).filter(|volume| volume.size_gib > 0);
        let recorded = &state.vms.get(&vm.id).unwrap_or(vm).spec.volumes;
        match local.find(|volume| !recorded.contains(&volume.id)) {
            Some(volume) => Err(disk_faults::unrecorded_volume(state, vm, volume.id)),
            None => Ok(()),
        }
    }
}

/// Whether the cluster records that the root disk or a volume of `vm` has a file.
pub fn has_data(state: &State, vm: &Vm, disk: DiskId) -> bool {
    match state.volumes.get(&VolumeId(disk.0)) {
        Some(volume) => volume.file.confirmed_gib > 0,
        None => has_root_disk(state, vm),
    }
}

/// The size of a disk of `vm`. None if it has no file. A root disk counts only in the directory of the VM's own claim.
pub fn file_gib(storage: &Storage, state: &State, vm: &Vm, disk: DiskId) -> Result<Option<u64>, Error> {
    let Some(claim) = vm.claim.as_ref().filter(|_| disk == vm.id.into() && vm.mirror.is_none()) else {
        return storage.disk_gib(vm.id, disk);
    };
    let is_own = |(epoch, is_released): (Epoch, bool)| {
        epoch == claim.epoch && !is_released || Some(epoch) == vm.root.adopted_from
    };
    // A mark that cannot be read makes the VM unknown, which is not a missing disk.
    if !storage.epoch_of(vm.id).ok().flatten().is_none_or(is_own) {
        return Ok(None);
    }
    if has_root_disk(state, vm) {
        storage.complete_simulated_vm(vm.id, claim.epoch, vm.spec.size.disk_gib)?;
    }
    storage.disk_gib(vm.id, disk)
}
