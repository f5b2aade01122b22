//! The choice of CPUs and PCI devices for a VM on its host, the same on every replica.

use std::collections::{BTreeMap, BTreeSet};

use crate::records::device_request::Wanted;
use crate::records::free_capacity::FreeDevices;
use crate::records::host_devices::Offer;
use crate::values::codes;
use crate::values::reply::Refusal;

/// `DedicatedCpu`: free CPUs for a VM, the lowest numbers first, of the NUMA node that has the fewest free CPUs and
/// enough of them; of several NUMA nodes if none has enough.
///
/// # Errors
/// The number of CPUs that are free, and of which kind.
pub fn choose_cpus(offer: &Offer, room: &FreeDevices, wanted: &Wanted) -> Result<Vec<u32>, Refusal> {
    let count = wanted.cpus as usize;
    if count == 0 {
        return Ok(Vec::new());
    }
    let mut free: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for (cpu, node) in offer.cpus.iter().filter(|(cpu, _)| !room.holds_cpu(**cpu)) {
        free.entry(*node).or_default().push(*cpu);
    }
    let fits = free.values().filter(|cpus| cpus.len() >= count).min_by_key(|cpus| cpus.len());
    if let Some(cpus) = fits {
        return Ok(cpus[..count].to_vec());
    }
    let all: usize = free.values().map(Vec::len).sum();
    if wanted.one_numa_node {
        let most = free.values().map(Vec::len).max().unwrap_or(0);
        return Err(codes::numa_node_full(&count, &most));
    }
    if all < count {
        return Err(codes::dedicated_cpus_full(&count, &all, &offer.cpus.len()));
    }
    // Begin with the NUMA node that has most free CPUs, so that the VM's are spread over few.
    let mut nodes: Vec<&Vec<u32>> = free.values().collect();
    nodes.sort_by_key(|cpus| std::cmp::Reverse(cpus.len()));
    Ok(nodes.into_iter().flatten().copied().take(count).collect())
}

/// `PciDevices`: free devices for a VM: first devices of its CPUs' NUMA node, then by address.
///
/// # Errors
/// The aliases of which too few devices are free, with their numbers.
pub fn choose_devices(
    offer: &Offer,
    room: &FreeDevices,
    wanted: &Wanted,
    cpus: &[u32],
) -> Result<BTreeSet<String>, Refusal> {
    let near: BTreeSet<u32> = cpus.iter().filter_map(|cpu| offer.cpus.get(cpu).copied()).collect();
    let mut chosen = BTreeSet::new();
    let mut short = Vec::new();
    for (alias, count) in &wanted.devices {
        let of = offer.devices.iter().filter(|(_, device)| device.alias == *alias);
        let mut free: Vec<_> = of.clone().filter(|(address, _)| !room.holds_device(address)).collect();
        free.sort_by_key(|(address, device)| {
            (!device.numa_node.is_some_and(|node| near.contains(&node)), *address)
        });
        if free.len() < *count as usize {
            short.push(codes::pci_devices_full(&alias, &count, &free.len(), &of.count()));
        }
        chosen.extend(free.into_iter().take(*count as usize).map(|(address, _)| address.clone()));
    }
    all_of(short).map(|()| chosen)
}

/// One refusal that lists all `shortages`, if there are any.
pub fn all_of(mut shortages: Vec<Refusal>) -> Result<(), Refusal> {
    match shortages.len() {
        0 => Ok(()),
        1 => Err(shortages.remove(0)),
        _ => Err(codes::shortages(&shortages)),
    }
}
