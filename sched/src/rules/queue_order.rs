//! The order in which waiting VMs are placed: greater priority first, then the older VM (a clock that is set moves all
//! their ages alike), then the lesser id. The VMs of an atomic batch have one turn, when the first of them is due.
//! Replicated VMs that are off come last.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use holm_model::vm::{Vm, WantPower};
use holm_model::{Timestamp, VmId};

/// The place of a VM in the queue; the least is the first.
pub fn rank(vm: &Vm) -> (bool, Reverse<i32>, Timestamp, VmId) {
    // A replicated VM that is off also fails over, but N+1 keeps no capacity for it.
    let is_idle = vm.mirror.is_some() && vm.power.want == WantPower::Off;
    (is_idle, Reverse(vm.spec.scheduling.priority), vm.created_at, vm.id)
}

/// Brings `vms` into the order of the queue.
pub fn sort(vms: &mut [&Vm]) {
    vms.sort_by_key(|vm| rank(vm));
    let mut due = BTreeMap::new();
    for vm in vms.iter() {
        if let Some(batch) = vm.batch {
            due.entry(batch).or_insert_with(|| rank(vm));
        }
    }
    if !due.is_empty() {
        vms.sort_by_key(|vm| vm.batch.and_then(|batch| due.get(&batch).copied()).unwrap_or_else(|| rank(vm)));
    }
}

/// Splits `vms`, which are in the order of the queue, into turns: one VM, or all of an atomic batch.
pub fn turns<'v, 'a>(vms: &'v [&'a Vm]) -> impl Iterator<Item = &'v [&'a Vm]> {
    vms.chunk_by(|a, b| a.batch.is_some() && a.batch == b.batch)
}
