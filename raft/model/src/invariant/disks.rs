//! Invariants of disk records.

use crate::records::disk::{Disk, DiskOwner};
use crate::state::replicated::State;
use crate::values::version::Feature;

/// Every disk has its owner, and from cluster version 6 on every root disk has a record that matches its VM.
pub fn check(state: &State) -> Result<(), String> {
    for disk in state.disks.values() {
        let has_owner = match disk.owner {
            DiskOwner::Vm(vm) => state.vms.contains_key(&vm),
            DiskOwner::Volume(volume) => state.volumes.contains_key(&volume),
        };
        if !has_owner {
            return Err(format!("disk {}: its owner does not exist", disk.id));
        }
    }
    for vm in state.vms.values().filter(|_| state.supports(Feature::LocalVolumes)) {
        if state.disks.get(&vm.id.into()) != Disk::root_of(vm).as_ref() {
            return Err(format!("VM {}: the record of its root disk differs", vm.name));
        }
    }
    for vm in state.vms.values() {
        let has_place = vm.claim.is_some() || vm.keeps_disks();
        if vm.root.is_missing && !vm.root.exists || vm.root.exists && !has_place {
            return Err(format!("VM {}: its root disk is {:?}", vm.name, vm.root));
        }
    }
    match state.trash.values().find(|item| !state.nodes.contains_key(&item.node)) {
        Some(item) => Err(format!("item {} in the trash: its node does not exist", item.id)),
        None => Ok(()),
    }
}
