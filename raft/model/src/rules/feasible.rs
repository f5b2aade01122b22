//! The hard rules of placement, which the scheduler's filters and apply share, so that they never disagree for long.

use std::collections::BTreeMap;

use crate::command::BatchFit;
use crate::records::cluster_policy::FAILOVER_NODES_MIN;
use crate::records::device_request::{self, Wanted, cpu_class};
use crate::records::free_capacity::FreeDevices;
use crate::records::group::{GroupPolicy, ServerGroup};
use crate::records::host_devices::HeldDevices;
use crate::records::node::Node;
pub use crate::records::node_status::{compute_status, has_status};
use crate::records::shutdown::ShutdownPhase;
use crate::records::vm::screen::SCREEN_OVERHEAD_MIB;
use crate::records::vm::{MAX_BUILD_HOSTS, VMM_OVERHEAD_MIB, Vm, VmSpec, VmStatus};
use crate::rules::device_choice::{all_of, choose_cpus, choose_devices};
use crate::rules::required_node::required_node;
use crate::rules::{firewall, replication};
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::{GroupId, NodeId};
use crate::values::message::Message;
pub use crate::values::reply::Refusal;
use crate::values::resources::{Inventory, ResourceClass, Resources};

/// Prefix of extra specs that ask for an amount of a resource class, as in Nova: `resources:CUSTOM_GPU=1`.
pub const RESOURCES: &str = "resources:";

/// Resources that the guest gets: the flavor's sizes, changed by its `resources:` extra specs.
pub fn requested(spec: &VmSpec) -> Resources {
    let mut requested = BTreeMap::from([
        (ResourceClass::Vcpu, u64::from(spec.size.vcpus)),
        (ResourceClass::MemoryMb, spec.size.memory_mib),
        (ResourceClass::DiskGb, spec.size.disk_gib),
    ]);
    for (key, value) in &spec.extra_specs {
        if let (Some(class), Ok(amount)) = (key.strip_prefix(RESOURCES), value.parse()) {
            requested.insert(ResourceClass::from(class.to_owned()), amount);
        }
    }
    requested.into_iter().collect()
}

/// Resources that a VM of this spec claims on its node: the guest's, and the VMM's own memory.
pub fn claim_of(spec: &VmSpec) -> Resources {
    let mut claim = requested(spec);
    // Dedicated CPUs have a class of their own, as in Placement; quotas count both as VCPU.
    let class = cpu_class(spec);
    if class != ResourceClass::Vcpu {
        let vcpus = claim.0.remove(&ResourceClass::Vcpu).unwrap_or(0);
        claim.0.insert(class, vcpus);
    }
    // The mirror counts the root disk on both of its nodes.
    if spec.policies.is_replicated {
        claim.0.remove(&ResourceClass::DiskGb);
    }
    claim.add(&Resources::from_iter([(ResourceClass::MemoryMb, overhead_mib(spec))]));
    claim
}

/// The claim that a placement gives `vm`. A failover claims the memory of a screen later, when the node reports the screen, so
/// that it keeps neither this VM nor another one from starting.
pub fn first_claim_of(vm: &Vm) -> Resources {
    if vm.spec.has_screen && vm.recovery.failing_over {
        return claim_of(&VmSpec { has_screen: false, ..vm.spec.clone() });
    }
    claim_of(&vm.spec)
}

/// The memory of the VMM and of the screen.
fn overhead_mib(spec: &VmSpec) -> u64 {
    VMM_OVERHEAD_MIB + if spec.has_screen { SCREEN_OVERHEAD_MIB } else { 0 }
}

/// Resources that a node needs to take `vm`: its claim, and the space of its disks that have no node yet.
pub fn needs_of(state: &State, vm: &Vm) -> Resources {
    let mut needs = first_claim_of(vm);
    if vm.mirror.is_some() {
        needs.0.remove(&ResourceClass::DiskGb);
    } else if vm.spec.policies.is_replicated {
        needs.add(&Resources::disk(vm.spec.size.disk_gib));
    }
    for (_, disk) in state.unplaced_volumes_of(vm) {
        *needs.0.entry(ResourceClass::DiskGb).or_default() += disk.size_gib;
    }
    needs
}

/// The guest's part of a claim of `amount`. Units apply to the guest's part: a host that gives memory in steps of 1024
/// MiB runs guests of 1024 MiB, whatever the VMM needs beside them.
pub fn asked_for(class: &ResourceClass, amount: u64, spec: &VmSpec) -> u64 {
    match class {
        // The claim of a failover can lack the screen's part.
        ResourceClass::MemoryMb
            if spec.has_screen && amount == requested(spec).get(class) + VMM_OVERHEAD_MIB =>
        {
            amount - VMM_OVERHEAD_MIB
        }
        ResourceClass::MemoryMb => amount.saturating_sub(overhead_mib(spec)),
        _ => amount,
    }
}

/// Whether a node may be fenced, as far as the state tells; only the leader knows whether its leases have ended.
///
/// # Errors
/// Why the node may not be fenced.
pub fn may_be_fenced(state: &State, node: &Node) -> Result<(), Refusal> {
    if node.fence.is_some() {
        return Err(codes::node_already_fenced(&node.name));
    }
    if node.maintenance.is_some() && !state.has_guests_on_rejected_kernel(node) {
        return Err(codes::node_in_maintenance(&node.name));
    }
    if state.lease_extension_ms().is_none() {
        return Err(codes::cluster_frozen());
    }
    // While VMs are being stopped, a fence moves those that are already off to their other copy, which can then start alone.
    if state
        .holding_shutdown()
        .is_some_and(|it| it.phase == ShutdownPhase::Off || state.vms_on(node.id).any(Vm::is_on))
    {
        return Err(codes::cluster_shut_down());
    }
    if state.nodes.len() < FAILOVER_NODES_MIN {
        return Err(codes::fencing_needs_nodes(&FAILOVER_NODES_MIN));
    }
    Ok(())
}

/// `Capacity`: the node's claims and the new one stay within `(total - reserved) × ratio` for every class, and the
/// inventory accepts the amount that the guest asks for. `wanted` is a claim, including the overhead of `spec`.
pub fn capacity(node: &Node, claimed: &Resources, wanted: &Resources, spec: &VmSpec) -> Result<(), Refusal> {
    all_of(shortages(node, claimed, wanted, spec).map(refusal_of).collect())
}

/// [`capacity`] without the text of a refusal, for questions about many hosts.
pub fn has_capacity(node: &Node, claimed: &Resources, wanted: &Resources, spec: &VmSpec) -> bool {
    shortages(node, claimed, wanted, spec).next().is_none()
}

/// The unallocated disk space of `node` in GiB, if that is less than `gib`.
pub fn shortage_of_space(node: &Node, gib: u64) -> Option<u64> {
    let capacity = node.inventory.get(&ResourceClass::DiskGb).map_or(0, Inventory::capacity);
    Some(capacity.saturating_sub(node.allocated.get(&ResourceClass::DiskGb))).filter(|free| *free < gib)
}

/// A resource class of which a node has not enough for a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shortage<'a> {
    /// The node's inventory lacks the class.
    Absent { class: &'a ResourceClass },
    /// The inventory does not accept this amount for one VM.
    Unit { class: &'a ResourceClass, amount: u64, inventory: &'a Inventory },
    /// The claim is larger than the free part of the capacity.
    Full { class: &'a ResourceClass, amount: u64, free: u64, capacity: u64 },
}

fn refusal_of(shortage: Shortage<'_>) -> Refusal {
    match shortage {
        Shortage::Absent { class } => codes::class_absent(&class),
        Shortage::Unit { class, amount, inventory } => {
            let Inventory { min_unit, max_unit, step_size, .. } = inventory;
            let range = match *max_unit {
                u64::MAX => codes::amount_below_unit(class, &amount, min_unit),
                most => codes::amount_outside_units(class, &amount, min_unit, &most),
            };
            if *step_size > 1 { codes::in_steps(&range, step_size) } else { range }
        }
        Shortage::Full { class, amount, free, capacity } => {
            codes::class_full(&class, &amount, &free, &capacity)
        }
    }
}

/// All classes of which there is not enough, so that an operator sees every shortage at once.
pub fn shortages<'a>(
    node: &'a Node,
    claimed: &'a Resources,
    wanted: &'a Resources,
    spec: &'a VmSpec,
) -> impl Iterator<Item = Shortage<'a>> {
    wanted.0.iter().filter(|(_, amount)| **amount > 0).filter_map(move |(class, amount)| {
        let amount = *amount;
        let Some(inventory) = node.inventory.get(class) else { return Some(Shortage::Absent { class }) };
        let asked = asked_for(class, amount, spec);
        let (capacity, used) = (inventory.capacity(), claimed.get(class));
        let free = capacity.saturating_sub(used);
        // A VM that asks for none of the class takes what the VMM needs, which no unit limits. VMs always ask for
        // memory; questions about other classes need not.
        if asked > 0 && !inventory.takes(asked) {
            // If the VM wants more than the host has, the reason is the capacity and not the limit for one VM.
            let is_too_small = inventory.is_bounded_by_total() && amount > capacity;
            return Some(match is_too_small {
                true => Shortage::Full { class, amount, free, capacity },
                false => Shortage::Unit { class, amount: asked, inventory },
            });
        }
        (used.saturating_add(amount) > capacity).then_some(Shortage::Full { class, amount, free, capacity })
    })
}

/// `RequestedNode`: the VM may run only on the node that its operator named, if one was named.
pub fn requested_node(node: &Node, vm: &Vm) -> Result<(), Refusal> {
    match vm.spec.node {
        Some(wanted) if wanted != node.id => Err(codes::other_node_requested()),
        _ => Ok(()),
    }
}

/// `Excluded`: the VM has not failed to build on this node before.
pub fn not_excluded(node: &Node, vm: &Vm) -> Result<(), Refusal> {
    match vm.excluded.iter().find(|excluded| excluded.node == node.id) {
        Some(excluded) => Err(codes::build_failed_here(&excluded.message)),
        None => Ok(()),
    }
}

/// `Excluded`: a VM that failed to build on [`MAX_BUILD_HOSTS`] hosts is tried on the next only after a pause.
pub fn has_tries_left(vm: &Vm) -> Result<(), Refusal> {
    match vm.has_spent_its_round() {
        true => Err(codes::build_paused(&MAX_BUILD_HOSTS)),
        false => Ok(()),
    }
}

/// Number of members of a server group, as one host's rules need it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Members {
    /// Number of other members with a claim on this host.
    pub here: u32,
    /// Number of other members with a claim on any host; not counted if no rule needs it, see [`group_members`].
    pub placed: u32,
}

/// `ServerGroup`: affinity and anti-affinity with the members that have a host. Soft policies never
/// refuse.
pub fn server_group(group: &ServerGroup, members: Members) -> Result<(), Refusal> {
    if fits_group(group, members) {
        return Ok(());
    }
    let (name, here, max) = (&group.name, members.here, group.max_server_per_host.unwrap_or(1));
    Err(match group.policy {
        GroupPolicy::Affinity => codes::affinity_elsewhere(&name),
        _ => codes::anti_affinity_full(&here, &name, &max),
    })
}

/// [`server_group`] without the text of a refusal, for questions about many hosts.
pub fn fits_group(group: &ServerGroup, members: Members) -> bool {
    match group.policy {
        GroupPolicy::Affinity => members.placed == 0 || members.here > 0,
        GroupPolicy::AntiAffinity => members.here < group.max_server_per_host.unwrap_or(1),
        GroupPolicy::SoftAffinity | GroupPolicy::SoftAntiAffinity => true,
    }
}

/// The server group of `vm` and the places of its other members, seen from `node`. Only affinity needs the members on
/// other hosts, and has them on few: an anti-affinity group is on so many that counting them for each member would be
/// slow.
pub fn group_members<'a>(state: &'a State, node: NodeId, vm: &Vm) -> Option<(&'a ServerGroup, Members)> {
    let group = state.groups.get(&vm.spec.scheduling.group?)?;
    let own = [vm.seat(), vm.reserved_seat()];
    let others = |of: &(GroupId, NodeId), members: u32| members - u32::from(own.contains(&Some(*of)));
    let hosts = || state.group_hosts.range((group.id, NodeId(0))..=(group.id, NodeId(u64::MAX)));
    let placed = match group.policy {
        GroupPolicy::Affinity => hosts().map(|(of, members)| others(of, *members)).sum(),
        _ => 0,
    };
    let of = (group.id, node);
    let here = state.group_hosts.get(&of).map_or(0, |members| others(&of, *members));
    Some((group, Members { here, placed }))
}

/// Preemption: whether `victim` may be made to leave its node for `vm`. The victim must be preemptible, since its disks
/// there are lost; have strictly less priority, so that VMs do not evict each other in a circle; and not belong to the
/// same server group.
pub fn may_evict(vm: &Vm, victim: &Vm) -> Result<(), Refusal> {
    let (mine, its) = (&vm.spec.scheduling, &victim.spec.scheduling);
    if !its.preemptible {
        return Err(codes::not_preemptible());
    }
    if victim.metadata.protected {
        return Err(codes::victim_is_protected());
    }
    if victim.status == VmStatus::Deleting {
        return Err(codes::victim_being_deleted());
    }
    if !victim.snapshots.ids.is_empty() {
        return Err(codes::move_loses_snapshots());
    }
    if its.priority >= mine.priority {
        return Err(codes::priority_not_lower(&its.priority, &mine.priority));
    }
    if mine.group.is_some() && mine.group == its.group {
        return Err(codes::victim_in_same_group());
    }
    if mine.same_host.contains(&victim.id) {
        return Err(codes::victim_on_same_host());
    }
    Ok(())
}

/// `DedicatedCpu` and `PciDevices`: the CPUs and devices of `node` that `vm` would hold; `room` says which are free.
pub fn devices_for(node: &Node, room: &FreeDevices, vm: &Vm) -> Result<HeldDevices, (&'static str, Refusal)> {
    if !device_request::asks(&vm.spec) {
        return Ok(HeldDevices::default());
    }
    let wanted = Wanted::of(&vm.spec).map_err(|refusal| ("DedicatedCpu", refusal))?;
    let offer = node.offer();
    let cpus = choose_cpus(offer, room, &wanted).map_err(|refusal| ("DedicatedCpu", refusal))?;
    let devices = choose_devices(offer, room, &wanted, &cpus).map_err(|refusal| ("PciDevices", refusal))?;
    Ok(HeldDevices { cpus, devices })
}

/// Checks all hard rules in order; a refusal comes with the name of the rule.
pub fn feasible(state: &State, node: &Node, vm: &Vm) -> Result<(), (&'static str, Refusal)> {
    compute_status(node).map_err(|refusal| ("ComputeStatus", refusal))?;
    requested_node(node, vm).map_err(|refusal| ("RequestedNode", refusal))?;
    if let Some(required) = required_node(state, vm) {
        required.check(node.id).map_err(|refusal| ("RequestedNode", refusal))?;
    }
    replication::check_node(state, vm, node).map_err(|refusal| ("Replication", refusal))?;
    firewall::check_node(firewall::needs_of(state, vm), node).map_err(|refusal| ("Networks", refusal))?;
    not_excluded(node, vm).map_err(|refusal| ("Excluded", refusal))?;
    if let Some((group, members)) = group_members(state, node.id, vm) {
        server_group(group, members).map_err(|refusal| ("ServerGroup", refusal))?;
    }
    capacity(node, &node.allocated, &needs_of(state, vm), &vm.spec)
        .map_err(|refusal| ("Capacity", refusal))?;
    if device_request::asks(&vm.spec) {
        devices_for(node, &node.free.devices, vm)?;
    }
    Ok(())
}

/// Whether the move of `vm` goes on by itself: the node that it leaves is up, or the node that it waits for has room
/// now. Other moves do not wait for a move that may never end.
pub fn can_arrive(state: &State, vm: &Vm) -> bool {
    let node = |id: NodeId| state.nodes.get(&id);
    match &vm.claim {
        Some(claim) => node(claim.node).is_some_and(|node| node.up),
        None => vm.recovery.move_to.and_then(node).is_some_and(|node| feasible(state, node, vm).is_ok()),
    }
}

/// The message for a VM that fits nowhere: `no node fits it (2 × Capacity, 1 × ComputeStatus)`, with the number of
/// nodes that each filter refused.
pub fn no_node_fits(counts: &BTreeMap<String, u32>) -> Message {
    let filters: Vec<Message> = counts.iter().map(|(by, count)| codes::refused_by(count, by)).collect();
    if filters.is_empty() { codes::no_nodes() } else { codes::no_node_fits(&filters) }
}

/// The message for an atomic batch of which not all VMs fit at once; `counts` belong to the first VM that did not fit.
pub fn no_batch_fits(fit: BatchFit, counts: &BTreeMap<String, u32>) -> Message {
    let BatchFit { fit, of } = fit;
    let why = no_node_fits(counts);
    codes::batch_does_not_fit(&fit, &of, &why)
}
