//! Invariants of every reachable state. Tests and checkers check them at every index; a violation is corruption.

mod alerts;
mod backups;
mod copies;
mod disks;
mod migrations;
mod mirrors;
mod operations;
mod people;
mod rolling_reboot;
mod snapshots;
mod usb;
mod volumes;

use std::collections::{BTreeMap, BTreeSet};

use crate::records::access::AccessMode;
use crate::records::guest::GuestSeed;
use crate::records::vm::{Vm, VmStatus, WantPower};
use crate::state::node_summary::NodeSummary;
use crate::state::port_index::PortIndex;
use crate::state::replicated::State;
use crate::values::id::{NodeId, VmId};
use crate::values::resources::Resources;

/// Checks every invariant.
///
/// # Errors
/// The first invariant that does not hold, in words.
pub fn check(state: &State) -> Result<(), String> {
    usb::check(state)?;
    let mut claimed: BTreeMap<NodeId, Resources> = BTreeMap::new();
    let mut on_node: BTreeMap<NodeId, BTreeSet<VmId>> = BTreeMap::new();
    for vm in state.vms.values() {
        check_vm(state, vm)?;
        if let Some(claim) = &vm.claim {
            claimed.entry(claim.node).or_default().add(&claim.resources);
            on_node.entry(claim.node).or_default().insert(vm.id);
        }
        if let Some(reserved) = &vm.destination {
            claimed.entry(reserved.node).or_default().add(&reserved.resources);
        }
    }
    for space in state.stored_space() {
        if let Some(node) = space.node {
            claimed.entry(node).or_default().add(&Resources::disk(space.gib));
        }
    }
    alerts::check(state)?;
    backups::check(state)?;
    if state.flavor_names != state.index_flavor_names() {
        return Err(format!("{:?} are not the names of the flavors", state.flavor_names));
    }
    if state.vm_names.len() != state.vms.len() {
        return Err(format!("{} names for {} VMs", state.vm_names.len(), state.vms.len()));
    }
    if state.odd_host_names != state.index_host_names() {
        return Err(format!("{:?} are not the odd host names of the VMs", state.odd_host_names));
    }
    for (id, summary, node) in state.nodes.summaries() {
        if (id, *summary) != (node.id, NodeSummary::of(node)) {
            return Err(format!("node {id}: {summary:?} is kept beside {node:?}"));
        }
        let sum = claimed.remove(&node.id).unwrap_or_default();
        if node.allocated != sum {
            return Err(format!("node {}: allocated {:?}, claims are {sum:?}", node.id, node.allocated));
        }
        let listed: BTreeSet<_> = state.vms_by_node.get(&node.id).into_iter().flatten().copied().collect();
        if listed != on_node.remove(&node.id).unwrap_or_default() {
            return Err(format!("node {}: the list of its VMs differs from the claims", node.id));
        }
        if node.free != state.free_capacity_of(node.id) {
            return Err(format!(
                "node {}: its room is {:?}, the claims leave {:?}",
                node.id,
                node.free,
                state.free_capacity_of(node.id)
            ));
        }
        if node.id > state.last_node_id {
            return Err(format!("node {} was never given out", node.id));
        }
    }
    if let Some(node) = claimed.keys().next() {
        return Err(format!("a claim is on node {node}, which does not exist"));
    }
    check_derived(state)?;
    check_parts(state)?;
    copies::check(state)?;
    disks::check(state)?;
    migrations::check(state)?;
    mirrors::check(state)?;
    operations::check(state)?;
    rolling_reboot::check(state)?;
    snapshots::check(state)?;
    if state.waiting.iter().any(|id| !state.vms.contains_key(id)) {
        return Err("a VM that does not exist is waiting".to_owned());
    }
    Ok(())
}

/// No dedicated CPU or PCI device of a host is held by two claims.
fn check_parts(state: &State) -> Result<(), String> {
    for node in state.nodes.values() {
        let (mut cpus, mut devices) = (BTreeSet::new(), BTreeSet::new());
        for claim in state.claims_and_reservations_on(node.id) {
            if let Some(twice) = claim.parts.cpus.iter().find(|cpu| !cpus.insert(**cpu)) {
                return Err(format!("node {}: CPU {twice} is held twice", node.id));
            }
            if let Some(twice) = claim.parts.devices.iter().find(|device| !devices.insert(*device)) {
                return Err(format!("node {}: device {twice} is held twice", node.id));
            }
        }
    }
    Ok(())
}

/// Indexes and sums that apply keeps beside the records.
fn check_derived(state: &State) -> Result<(), String> {
    let mut usage: BTreeMap<&String, Resources> = BTreeMap::new();
    let mut members: BTreeMap<_, BTreeSet<VmId>> = BTreeMap::new();
    for vm in state.vms.values() {
        usage.entry(&vm.project).or_default().add(&crate::rules::quota::usage_of(&vm.spec));
        if let Some(group) = vm.spec.scheduling.group {
            if !state.groups.contains_key(&group) {
                return Err(format!("VM {}: its group does not exist", vm.name));
            }
            members.entry(group).or_default().insert(vm.id);
        }
    }
    for vm in state.cells.vms().values() {
        usage.entry(&vm.name.0).or_default().add(&crate::rules::quota::usage_of_size(&vm.size));
    }
    for space in state.stored_space() {
        if let Some(project) = space.project.filter(|_| space.gib > 0) {
            usage.entry(project).or_default().add(&Resources::disk(space.gib));
        }
    }
    state.cells.check()?;
    let mut from_top: BTreeMap<&String, Resources> = BTreeMap::new();
    for vm in state.vms.values().filter(|vm| vm.from_top) {
        from_top.entry(&vm.project).or_default().add(&crate::rules::quota::usage_of(&vm.spec));
    }
    if !state.usage_from_top.iter().eq(from_top.iter().map(|(project, usage)| (*project, usage))) {
        return Err(format!("usage by the top {:?}, the VMs make {from_top:?}", state.usage_from_top));
    }
    if !state.usage.iter().eq(usage.iter().map(|(project, usage)| (*project, usage))) {
        return Err(format!("usage {:?}, the VMs make {usage:?}", state.usage));
    }
    let listed = state.group_members.iter().map(|(id, vms)| (*id, vms.iter().copied().collect()));
    if !listed.eq(members) {
        return Err("the members of a group differ from the VMs that name it".to_owned());
    }
    if !state.building.iter().copied().eq(building(state)) {
        return Err(format!("building {:?}, the VMs say {:?}", state.building, building(state)));
    }
    if state.group_hosts != state.seats() {
        return Err(format!("hosts of groups {:?}, the claims say {:?}", state.group_hosts, state.seats()));
    }
    volumes::check(state)?;
    check_access(state)?;
    check_ports(state)?;
    for aggregate in state.aggregates.values() {
        if aggregate.nodes.iter().any(|node| !state.nodes.contains_key(node)) {
            return Err(format!("aggregate {} has a node that does not exist", aggregate.name));
        }
    }
    for node in state.nodes.keys() {
        let zones: BTreeSet<_> = state
            .aggregates
            .values()
            .filter(|aggregate| aggregate.nodes.contains(node))
            .filter_map(|aggregate| aggregate.zone())
            .collect();
        if zones.len() > 1 {
            return Err(format!("node {node} is in the zones {zones:?}"));
        }
    }
    Ok(())
}

/// No two nodes have the same key, and every node of a closed cluster has one. Only members have a key to replace.
fn check_access(state: &State) -> Result<(), String> {
    if let Some(rotation) = &state.access.rotation
        && ((!rotation.needs_authority && rotation.nodes.is_empty())
            || rotation.nodes.iter().any(|node| !state.nodes.contains_key(node)))
    {
        return Err(format!("{rotation:?} has no end"));
    }
    let mut keys = BTreeSet::new();
    for node in state.nodes.values() {
        if node.key.is_some_and(|key| !keys.insert(key)) {
            return Err(format!("node {} has the key of another", node.name));
        }
        if node.key.is_none() && state.access.mode == AccessMode::Closed {
            return Err(format!("node {} has no key, and the cluster is closed", node.name));
        }
    }
    people::check(state)?;
    let mut projects = state.access.access_tokens.values().filter_map(|token| token.project.as_deref());
    match projects.find(|project| !state.has_project(project)) {
        Some(project) => Err(format!("an access token of project {project}, which does not exist")),
        None => Ok(()),
    }
}

/// No two VMs share an address, a MAC or a published port, and ports and seeds belong to VMs that exist.
fn check_ports(state: &State) -> Result<(), String> {
    if state.port_index != PortIndex::of(&state.ports) {
        return Err(format!("the index of ports {:?} differs from the ports", state.port_index));
    }
    let (mut macs, mut ips, mut published) = (0, 0, 0);
    for (id, ports) in &state.ports {
        let Some(vm) = state.vms.get(id) else {
            return Err(format!("ports of VM {id}, which does not exist"));
        };
        if vm.spec.scheduling.network_needs != state.network_needs(ports) {
            return Err(format!(
                "VM {}: its specification and its ports disagree about their needs",
                vm.name
            ));
        }
        let taps: BTreeSet<u8> = (0..).zip(ports).map(|(at, port)| port.tap_index(at)).collect();
        if taps.len() != ports.len() {
            return Err(format!("VM {}: two ports share a tap", vm.name));
        }
        for port in ports {
            let Some(network) = state.networks.get(&port.network) else {
                return Err(format!("VM {}: its network {} does not exist", vm.name, port.network));
            };
            if port.ip.is_some_and(|ip| network.subnet().is_none_or(|subnet| !subnet.contains(&ip))) {
                return Err(format!("VM {}: {:?} is not of network {}", vm.name, port.ip, network.name));
            }
            macs += 1;
            let is_foreign =
                |id| state.security_groups.get(id).is_none_or(|group| group.project != vm.project);
            if port.options.groups.iter().any(is_foreign) {
                return Err(format!("VM {}: a security group is not one of its project", vm.name));
            }
            ips += usize::from(port.ip.is_some());
            published += port.publish.len();
        }
    }
    let index = &state.port_index;
    if (index.by_mac.len(), index.by_ip.len(), index.published.len()) != (macs, ips, published) {
        return Err("two VMs share an address, a MAC or a published port".to_owned());
    }
    if state.seed_bytes != state.seeds.values().map(GuestSeed::bytes).sum::<u64>() {
        return Err(format!("seeds are {} bytes long, not as many as are counted", state.seed_bytes));
    }
    match state.seeds.keys().find(|id| !state.vms.contains_key(*id)) {
        Some(id) => Err(format!("a seed of VM {id}, which does not exist")),
        None => Ok(()),
    }
}

fn building(state: &State) -> BTreeSet<(NodeId, VmId)> {
    state.vms.values().filter_map(Vm::building).collect()
}

fn check_vm(state: &State, vm: &Vm) -> Result<(), String> {
    let name = &vm.name;
    if state.vm_names.get(&(vm.project.clone(), name.clone())) != Some(&vm.id) {
        return Err(format!("VM {name}: its name leads elsewhere"));
    }
    let waits = vm.status == VmStatus::Build && vm.claim.is_none();
    if state.waiting.contains(&vm.id) != waits {
        return Err(format!("VM {name}: {:?}, claim {:?}, waiting {}", vm.status, vm.claim, !waits));
    }
    if vm.batch.is_some() && !waits {
        return Err(format!("VM {name}: is to be placed with its batch, and does not wait"));
    }
    if vm.reserved.is_some() && !waits {
        return Err(format!("VM {name}: a host is kept for it, and it does not wait"));
    }
    if vm.status == VmStatus::Deleting && vm.claim.is_none() {
        return Err(format!("VM {name}: deleting without a claim, nobody will finish it"));
    }
    if vm.claim.is_none() && (vm.recovery.vacate.is_some() || vm.recovery.stopped_for.is_some()) {
        return Err(format!("VM {name}: is to leave a node, or was stopped for one, and is on none"));
    }
    if state.awaited_restore(vm).is_some()
        && (vm.power.want == WantPower::On || vm.recovery.stopped_for.is_some())
    {
        return Err(format!("VM {name}: is to run before its restored disk has arrived"));
    }
    if vm.claim.as_ref().is_some_and(|claim| claim.epoch.0 > state.revision) {
        return Err(format!("VM {name}: an epoch of the future"));
    }
    if vm.excluded.len() > crate::records::vm::MAX_BUILD_HOSTS && !vm.recovery.failing_over {
        return Err(format!("VM {name}: tried on {} hosts", vm.excluded.len()));
    }
    Ok(())
}
