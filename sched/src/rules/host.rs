//! One host as a decision sees it: its record, what else the state says about it, and the claims of the
//! batch so far on top.

use std::rc::Rc;

use holm_model::aggregate::DEFAULT_ZONE;
use holm_model::feasible;
use holm_model::free_capacity::FreeDevices;
use holm_model::node::Node;
use holm_model::node_summary::{self, Free, NodeSummary};
use holm_model::resources::PCPU;
use holm_model::vm::{Vm, VmStatus};
use holm_model::{NodeId, ResourceClass, Resources, State};

use crate::rules::host_aggregates::{AggregateSet, AggregateSets};
use crate::rules::queue_order::rank;
use crate::rules::reservation::Reservation;

/// Hosts that are made together when all are made.
const BLOCK: usize = 128;

/// A host and its load. Two cache lines, since every decision makes one of every node: data common to several hosts are
/// shared, and data that only few have are boxed.
#[derive(Clone, Debug)]
pub struct Host<'a> {
    /// The host's record. Facts that are asked of every host are in the summary: records of many nodes do not fit into
    /// the processor's caches.
    pub node: &'a Node,
    id: NodeId,
    summary: NodeSummary,
    /// `None` if the host is in no aggregate.
    place: Option<Rc<AggregateSet<'a>>>,
    /// VMs that are being built here: Nova's I/O operations.
    pub building: u32,
    rare: Option<Box<HostExtras<'a>>>,
}

/// Data that only few hosts have.
#[derive(Clone, Debug, Default)]
struct HostExtras<'a> {
    /// Sum of the claims, if it differs from the record's.
    claimed: Option<Resources>,
    /// CPUs and devices of the host that VMs hold, if they differ from the record's.
    parts: Option<FreeDevices>,
    /// Reservation for a VM that has long waited.
    reservation: Option<Reservation<'a>>,
}

/// A claim in a form that is quick to compare with a host's summary.
#[derive(Clone, Debug)]
pub struct ClaimSummary {
    usual: Free,
    /// Dedicated CPUs.
    pcpus: u32,
    /// Whether a summary can answer for this claim: not if it has another class, or no memory.
    is_told: bool,
}

impl ClaimSummary {
    pub fn of(claim: &Resources) -> Self {
        let amount = |class| node_summary::clamp(claim.get(&class));
        let (vcpus, memory_mib) = (amount(ResourceClass::Vcpu), amount(ResourceClass::MemoryMb));
        let usual = Free { vcpus, memory_mib, disk_gib: amount(ResourceClass::DiskGb) };
        let customs = claim.0.iter().filter(|(class, _)| matches!(class, ResourceClass::Custom(_)));
        let (pcpus, others): (Vec<_>, Vec<_>) = customs.partition(|(class, _)| class.name() == PCPU);
        let pcpus = pcpus.first().map_or(Ok(0), |(_, amount)| u32::try_from(**amount));
        let asks_for_memory = claim.get(&ResourceClass::MemoryMb) > holm_model::vm::VMM_OVERHEAD_MIB;
        let is_told = pcpus.is_ok() && others.is_empty() && asks_for_memory;
        Self { usual, pcpus: pcpus.unwrap_or(0), is_told }
    }

    /// Whether `host` has room for the claim; `None` if the summary alone cannot tell. The rule itself is
    /// `holm_model::feasible::has_capacity`, and this its answer.
    #[inline]
    pub fn fits(&self, host: &Host<'_>) -> Option<bool> {
        let summary = host.summary();
        match summary.takes(&self.usual) {
            Some(true) if self.is_told => summary.takes_pcpus(self.pcpus),
            Some(false) => Some(false),
            _ => None,
        }
    }
}

impl<'a> Host<'a> {
    /// Every host of `state`, by id. One walk over the nodes, in blocks that stay in the nearest cache.
    pub fn all(state: &'a State) -> Vec<Self> {
        let mut hosts = Vec::with_capacity(state.nodes.len());
        let mut nodes = state.nodes.summaries();
        let mut places = AggregateSets::of(state);
        let mut building = state.building.iter().map(|(node, _)| *node).peekable();
        let (mut ids, mut block) = (Vec::with_capacity(BLOCK), Vec::with_capacity(BLOCK));
        loop {
            block.clear();
            block.extend(nodes.by_ref().take(BLOCK));
            ids.clear();
            ids.extend(block.iter().map(|(id, ..)| *id));
            let Some(last) = ids.last() else { break };
            let from = hosts.len();
            hosts.extend(block.iter().map(|(id, summary, node)| Self::bare(*id, summary, node)));
            let made = &mut hosts[from..];
            places.tell(&ids, |at, place| made[at].place = Some(Rc::clone(place)));
            while let Some(node) = building.next_if(|node| node <= last) {
                if let Ok(at) = ids.binary_search(&node) {
                    made[at].building += 1;
                }
            }
        }
        reserve(&mut hosts, state);
        hosts
    }

    fn bare(id: NodeId, summary: &NodeSummary, node: &'a Node) -> Self {
        Self { node, id, summary: *summary, place: None, building: 0, rare: None }
    }

    /// Summary of the record, with the claims of the batch so far.
    #[inline]
    pub fn summary(&self) -> &NodeSummary {
        &self.summary
    }

    /// Free amounts of the classes that every VM asks for.
    #[inline]
    pub fn free(&self) -> Free {
        self.summary.free().unwrap_or_else(|| Free::of(&self.node.inventory, self.claimed()))
    }

    /// The host's availability zone.
    pub fn zone(&self) -> &'a str {
        self.place.as_ref().and_then(|place| place.zone()).unwrap_or(DEFAULT_ZONE)
    }

    /// Values of a metadata key over the host's aggregates, each split at commas as Nova does.
    pub fn metadata(&self, key: &str) -> impl Iterator<Item = &'a str> + Clone {
        self.raw_metadata(key).flat_map(|value| value.split(',')).map(str::trim)
    }

    /// Values of all metadata keys with this beginning, each split at commas.
    pub fn metadata_of_keys(&self, beginning: &str) -> impl Iterator<Item = &'a str> + Clone {
        let values = self.place.iter().flat_map(move |place| place.metadata_of_keys(beginning));
        values.flat_map(|value| value.split(',')).map(str::trim)
    }

    /// The least number that the host's aggregates have under this key; `None` if one value is no number, as in Nova.
    pub fn least(&self, key: &str) -> Option<u32> {
        let numbers = self.raw_metadata(key).map(|value| value.trim().parse().ok());
        numbers.reduce(|a: Option<u32>, b| a.zip(b).map(|(a, b)| a.min(b))).flatten()
    }

    /// Values of a metadata key over the host's aggregates, as they are stored.
    pub fn raw_metadata(&self, key: &str) -> impl Iterator<Item = &'a str> + Clone {
        self.place.iter().flat_map(move |place| place.metadata(key))
    }

    pub fn id(&self) -> NodeId {
        self.id
    }

    /// Sum of the claims.
    pub fn claimed(&self) -> &Resources {
        self.rare.as_ref().and_then(|rare| rare.claimed.as_ref()).unwrap_or(&self.node.allocated)
    }

    /// CPUs and devices of the host that VMs hold for themselves.
    pub fn parts(&self) -> &FreeDevices {
        self.rare.as_ref().and_then(|rare| rare.parts.as_ref()).unwrap_or(&self.node.free.devices)
    }

    /// Adds the claim of a VM that is placed here.
    pub fn claim(&mut self, resources: &Resources) {
        self.change_claimed(|claimed| claimed.add(resources));
        self.summary.vms += 1;
        self.building += 1;
        if let Some(reservation) = self.reservation_mut() {
            reservation.add(resources);
        }
    }

    /// Adds the disk space of a copy whose VM runs on another host.
    pub fn store(&mut self, space: &Resources) {
        self.change_claimed(|claimed| claimed.add(space));
    }

    /// The VM that was placed here takes the parts it asks for.
    pub fn take_parts(&mut self, vm: &Vm) {
        if let Ok(parts) = feasible::devices_for(self.node, self.parts(), vm)
            && !parts.is_empty()
        {
            let offer = self.node.offer();
            self.change_parts(|room| room.take(&parts, offer));
            if let Some(reservation) = self.reservation_mut() {
                reservation.take(&parts, offer);
            }
        }
    }

    /// The host as it would be without any VM.
    pub fn emptied(&self) -> Self {
        let mut empty = self.clone();
        empty.change_claimed(|claimed| claimed.0.clear());
        let offer = self.node.offer();
        if !offer.is_empty() {
            empty.change_parts(|room| *room = FreeDevices::empty(offer));
        }
        empty.rare().reservation = None;
        empty.summary.vms = 0;
        empty.building = 0;
        empty
    }

    fn rare(&mut self) -> &mut HostExtras<'a> {
        self.rare.get_or_insert_default()
    }

    fn change_claimed(&mut self, how: impl FnOnce(&mut Resources)) {
        let node = self.node;
        how(self.rare().claimed.get_or_insert_with(|| node.allocated.clone()));
        self.renew_summary();
    }

    fn change_parts(&mut self, how: impl FnOnce(&mut FreeDevices)) {
        let node = self.node;
        how(self.rare().parts.get_or_insert_with(|| node.free.devices.clone()));
        self.renew_summary();
    }

    fn renew_summary(&mut self) {
        let mut summary = self.summary;
        summary.claim(&self.node.inventory, self.claimed(), self.parts());
        self.summary = summary;
    }

    /// The reservation on this host for a VM that has long waited.
    pub fn reservation(&self) -> Option<&Reservation<'a>> {
        self.rare.as_ref()?.reservation.as_ref()
    }

    fn reservation_mut(&mut self) -> Option<&mut Reservation<'a>> {
        self.rare.as_mut()?.reservation.as_mut()
    }

    /// From now on, VMs behind the holder of the reservation are refused the room that it needs.
    pub fn enforce_reservation(&mut self) {
        if let Some(reservation) = self.reservation_mut() {
            reservation.in_force = true;
        }
    }

    /// Removes the claim that `vm` has on this host, if it has one.
    pub fn without(&mut self, vm: &Vm) {
        let Some(claim) = vm.claim.as_ref().filter(|claim| claim.node == self.id) else { return };
        self.change_claimed(|claimed| claimed.sub(&claim.resources));
        // Owning and counting the parts of a host is dear, and few VMs hold any.
        if !claim.parts.is_empty() {
            let node = self.node;
            self.change_parts(|room| room.give_back(&claim.parts, node.offer()));
        }
        let vms = &mut self.summary.vms;
        *vms = vms.saturating_sub(1);
        self.building = self.building.saturating_sub(u32::from(vm.status == VmStatus::Build));
    }

    /// Puts the claim of `vm` back that [`without`](Self::without) removed.
    pub fn put_back(&mut self, vm: &Vm) {
        let Some(claim) = vm.claim.as_ref().filter(|claim| claim.node == self.id) else { return };
        self.change_claimed(|claimed| claimed.add(&claim.resources));
        if !claim.parts.is_empty() {
            let node = self.node;
            self.change_parts(|room| room.take(&claim.parts, node.offer()));
        }
        self.summary.vms += 1;
        self.building += u32::from(vm.status == VmStatus::Build);
    }
}

/// Notes the reservations of waiting VMs on the hosts, not yet in force; if two VMs reserve the same host, the one
/// ahead counts.
fn reserve<'a>(hosts: &mut [Host<'a>], state: &'a State) {
    for vm in state.waiting.iter().filter_map(|id| state.vms.get(id)) {
        let Some((node, reservation)) = Reservation::of(state, vm) else { continue };
        let Ok(at) = hosts.binary_search_by_key(&node, Host::id) else { continue };
        let ahead = hosts[at].reservation().is_none_or(|other| rank(vm) < rank(other.holder));
        if ahead {
            hosts[at].rare().reservation = Some(reservation);
        }
    }
}
