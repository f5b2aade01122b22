//! The invariants of volumes and their VMs.

use std::collections::{BTreeMap, BTreeSet};

use crate::records::vm::Vm;
use crate::records::volume::Volume;
use crate::state::replicated::State;

/// A writable volume has one VM, and no VM with failover has a volume without a lock (FENCING.md, rule 22).
pub(super) fn check(state: &State) -> Result<(), String> {
    let mut writers = BTreeMap::new();
    for vm in state.vms.values() {
        for id in vm.used_volumes() {
            let Some(volume) = state.volumes.get(&id) else {
                return Err(format!("VM {}: its volume {id} does not exist", vm.name));
            };
            if !volume.read_only && writers.insert(id, vm.id).is_some_and(|other| other != vm.id) {
                return Err(format!("volume {} has two writers, VM {} is one", volume.name, vm.name));
            }
            if volume.is_unguarded()
                && vm.is_failover_in_force()
                && !(volume.is_local() && vm.mirror.is_some())
            {
                return Err(format!("VM {} fails over with volume {} unguarded", vm.name, volume.name));
            }
            if volume.file.is_deleting {
                return Err(format!("VM {} uses volume {}, which is being deleted", vm.name, volume.name));
            }
        }
        check_is_with_its_volumes(state, vm)?;
    }
    state
        .volumes
        .values()
        .filter(|volume| volume.is_local())
        .try_for_each(|volume| check_local(state, volume))
}

fn check_is_with_its_volumes(state: &State, vm: &Vm) -> Result<(), String> {
    if BTreeSet::from_iter(&vm.spec.volumes).len() != vm.spec.volumes.len() {
        return Err(format!("VM {} has a volume twice", vm.name));
    }
    let mut nodes = BTreeSet::from_iter(vm.claim.as_ref().map(|claim| claim.node));
    for (volume, disk) in state.local_volumes_of(vm).filter(|(_, disk)| !vm.mirrors(disk.id)) {
        nodes.extend(&disk.nodes);
        if nodes.len() > 1 || vm.claim.is_some() && disk.nodes.is_empty() {
            return Err(format!("VM {} is not on the node of its volume {}", vm.name, volume.name));
        }
    }
    Ok(())
}

fn check_local(state: &State, volume: &Volume) -> Result<(), String> {
    let (name, file) = (&volume.name, &volume.file);
    let disk = state.disk_of_volume(volume.id).ok_or_else(|| format!("volume {name} has no disk"))?;
    if file.confirmed_gib > disk.size_gib {
        return Err(format!("volume {name} is smaller than its file"));
    }
    let has_file = !volume.is_lost() && (file.confirmed_gib > 0 || file.is_deleting);
    if has_file && disk.nodes.is_empty() || volume.is_lost() && !disk.nodes.is_empty() {
        return Err(format!("volume {name} is on the nodes {:?}, but its file is {file:?}", disk.nodes));
    }
    Ok(())
}
