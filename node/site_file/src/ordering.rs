//! The order of the steps, in which no step takes or needs something of a later one.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::{CreateVm, PortRequest};

use crate::{Step, VmStep, Work};

/// Steps that do not depend on each other keep their order.
pub fn sort(steps: &mut [Step]) {
    let positions = creation_order(steps.iter().filter_map(new_vm).collect());
    steps.sort_by_cached_key(|step| (step.rank(), new_vm(step).map(|vm| positions[&vm.name])));
}

fn new_vm(step: &Step) -> Option<&CreateVm> {
    if let Work::Vm(VmStep::Create(vm)) = &step.work { Some(&**vm) } else { None }
}

fn ports(vm: &CreateVm) -> &[PortRequest] {
    vm.networks.as_deref().unwrap_or_default()
}

fn names_address(port: &PortRequest) -> bool {
    port.ip.is_some() || port.extra_addresses.as_ref().is_some_and(|it| !it.is_empty())
}

/// A VM comes after those that it refers to. VMs that need certain addresses or nodes come before those that take any.
fn creation_order(mut vms: Vec<&CreateVm>) -> BTreeMap<String, usize> {
    let named = vms.iter().copied().flat_map(ports).filter(|port| names_address(port));
    let contested: BTreeSet<String> = named.map(|port| port.network.clone()).collect();
    vms.sort_by_cached_key(|vm| {
        (
            !ports(vm).iter().any(names_address),
            ports(vm).iter().filter(|port| port.ip.is_none() && contested.contains(&port.network)).count(),
            vm.node.is_none(),
            vm.node_selector.is_empty() && vm.availability_zone.is_none() && vm.near.is_none(),
        )
    });
    let mut unvisited: BTreeMap<String, &CreateVm> = vms.iter().map(|vm| (vm.name.clone(), *vm)).collect();
    let mut positions = BTreeMap::new();
    for vm in vms {
        let mut path: Vec<&CreateVm> = Vec::from_iter(unvisited.remove(&vm.name));
        while let Some(last) = path.pop() {
            // In a cycle, one VM comes too early, and the rehearsal refuses its unknown reference.
            match last.same_host.iter().chain(&last.different_host).find_map(|name| unvisited.remove(name)) {
                Some(needed) => path.extend([last, needed]),
                None => _ = positions.insert(last.name.clone(), positions.len()),
            }
        }
    }
    positions
}
