//! The facts of a node that decisions need of every host for every VM, in one cache line: a whole record takes many,
//! and the records of thousands of nodes do not fit into a processor's caches. Derived from the record;
//! [`crate::state::nodes::Nodes`] keeps the summary beside it.

use std::collections::BTreeMap;

use crate::records::device_request::Wanted;
use crate::records::free_capacity::FreeDevices;
use crate::records::node::{Node, version_number};
use crate::records::node_status::has_status;
use crate::records::scheduling::Effect;
use crate::records::vm::VMM_OVERHEAD_MIB;
use crate::values::resources::{Inventory, PCPU, ResourceClass, Resources};

/// Summary of a node's record. If an amount is absurdly large and fits no number here, callers must read the record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeSummary {
    /// Version of the node's hypervisor, as a number.
    pub version: i64,
    room: Room,
    pub load_thousandths: u32,
    /// Number of VMs with a claim on the node.
    pub vms: u32,
    pub failed_builds: u32,
    pub parts: DeviceCounts,
    /// Number of the node's conditions.
    pub conditions: u16,
    /// Number of the node's taints with the effect `PreferNoSchedule`.
    pub prefer_no_schedule: u16,
    /// Whether a taint of the node has the effect `NoSchedule`.
    pub no_schedule: bool,
    /// Result of [`has_status`].
    pub has_status: bool,
    /// Whether `room` is complete: not if an amount is absurdly large, or if a claim has a least amount or steps.
    is_told: bool,
    /// Whether one VM may take all free dedicated CPUs.
    has_pcpus: bool,
}

const _: () = assert!(size_of::<NodeSummary>() == 64, "one cache line");

impl NodeSummary {
    /// Computes the summary of a record.
    pub fn of(node: &Node) -> Self {
        let count = |all: usize| u16::try_from(all).unwrap_or(u16::MAX);
        let taints = |effect| node.taints.iter().filter(move |taint| taint.effect == effect);
        let report = node.report.as_ref();
        let load_thousandths = report.map_or(0, |report| report.load_thousandths);
        let mut digest = Self {
            version: report.map_or(0, |report| version_number(&report.hypervisor.version)),
            room: Room::default(),
            load_thousandths: u32::try_from(load_thousandths).unwrap_or(u32::MAX),
            vms: node.free.vms,
            failed_builds: node.failed_builds,
            parts: DeviceCounts::default(),
            conditions: count(
                node.findings.len() + node.report.as_ref().map_or(0, |report| report.conditions.len()),
            ),
            prefer_no_schedule: count(taints(Effect::PreferNoSchedule).count()),
            no_schedule: taints(Effect::NoSchedule).next().is_some(),
            has_status: has_status(node),
            is_told: false,
            has_pcpus: false,
        };
        digest.claim(&node.inventory, &node.allocated, &node.free.devices);
        digest
    }

    /// Updates the summary after a claim on the node began or ended.
    pub fn claim(
        &mut self,
        inventory: &BTreeMap<ResourceClass, Inventory>,
        claimed: &Resources,
        parts: &FreeDevices,
    ) {
        let room = Room::of(inventory, claimed);
        self.is_told = room.is_some();
        self.room = room.unwrap_or_default();
        self.parts = DeviceCounts::of(parts);
        let cpus = u64::from(self.parts.cpus);
        let pcpus = inventory.iter().find(|(class, _)| cpus > 0 && class.name() == PCPU);
        self.has_pcpus = pcpus.is_some_and(|(class, pcpus)| {
            let left = pcpus.capacity().saturating_sub(claimed.get(class));
            pcpus.takes_any() && cpus <= pcpus.max_unit.min(left)
        });
    }

    /// The free amounts; `None` if the caller must read the record.
    #[inline]
    pub fn free(&self) -> Option<Free> {
        let Room { vcpus, memory_mib, disk_gib } = self.room;
        let free = |class: ClassRoom| i64::from(class.free);
        self.is_told.then(|| Free {
            vcpus: free(vcpus),
            memory_mib: free(memory_mib),
            disk_gib: free(disk_gib),
        })
    }

    /// Whether a claim of these amounts is within capacity and units; `None` if the caller must read the record.
    #[inline]
    pub fn takes(&self, wanted: &Free) -> Option<bool> {
        let Room { vcpus, memory_mib, disk_gib } = self.room;
        self.is_told.then(|| {
            vcpus.takes(wanted.vcpus)
                && memory_mib.takes(wanted.memory_mib)
                && disk_gib.takes(wanted.disk_gib)
        })
    }

    /// `Some(true)` if a claim of `wanted` dedicated CPUs surely fits; otherwise the caller must read the record.
    #[inline]
    pub fn takes_pcpus(&self, wanted: u32) -> Option<bool> {
        (wanted == 0 || self.has_pcpus && wanted <= self.parts.cpus).then_some(true)
    }
}

/// Capacity minus claims, for the classes that every VM asks for; negative if claims exceed the capacity.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Free {
    pub vcpus: i64,
    pub memory_mib: i64,
    pub disk_gib: i64,
}

impl Free {
    pub fn of(inventory: &BTreeMap<ResourceClass, Inventory>, claimed: &Resources) -> Self {
        let free = |class| {
            let capacity = inventory.get(&class).map_or(0, Inventory::capacity);
            clamp(capacity).saturating_sub(clamp(claimed.get(&class)))
        };
        Self {
            vcpus: free(ResourceClass::Vcpu),
            memory_mib: free(ResourceClass::MemoryMb),
            disk_gib: free(ResourceClass::DiskGb),
        }
    }
}

/// Free amounts for one more claim, by class.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Room {
    vcpus: ClassRoom,
    memory_mib: ClassRoom,
    disk_gib: ClassRoom,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct ClassRoom {
    free: i32,
    /// Largest amount that one claim may have.
    most: u32,
}

impl Room {
    /// `None` if these numbers cannot describe the room completely.
    fn of(inventory: &BTreeMap<ResourceClass, Inventory>, claimed: &Resources) -> Option<Self> {
        let free = Free::of(inventory, claimed);
        let class = |class, free, overhead| ClassRoom::of(inventory.get(&class), free, overhead);
        Some(Self {
            vcpus: class(ResourceClass::Vcpu, free.vcpus, 0)?,
            // A claim includes the VMM's own memory, units do not.
            memory_mib: class(ResourceClass::MemoryMb, free.memory_mib, VMM_OVERHEAD_MIB)?,
            disk_gib: class(ResourceClass::DiskGb, free.disk_gib, 0)?,
        })
    }
}

impl ClassRoom {
    fn of(inventory: Option<&Inventory>, free: i64, overhead: u64) -> Option<Self> {
        let free = i32::try_from(free).ok()?;
        let Some(inventory) = inventory else { return Some(Self { free, most: 0 }) };
        let most = match inventory.max_unit.saturating_add(overhead) {
            u64::MAX => u32::MAX,
            most => u32::try_from(most).ok()?,
        };
        inventory.takes_any().then_some(Self { free, most })
    }

    #[inline]
    fn takes(self, wanted: i64) -> bool {
        wanted == 0 || wanted <= i64::from(self.free) && wanted <= i64::from(self.most)
    }
}

/// `amount` as a signed number; absurdly large amounts count as the greatest.
pub fn clamp(amount: u64) -> i64 {
    i64::try_from(amount).unwrap_or(i64::MAX)
}

/// Number of dedicated CPUs and PCI devices of a host that no claim holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DeviceCounts {
    /// Number of free dedicated CPUs.
    pub cpus: u32,
    /// Number of free CPUs on the NUMA node that has most of them.
    pub cpus_of_one: u32,
    /// Number of free PCI devices, whatever their alias.
    pub devices: u32,
}

impl DeviceCounts {
    pub fn of(room: &FreeDevices) -> Self {
        let cpus = || room.free_cpus().values().copied();
        Self {
            cpus: cpus().sum(),
            cpus_of_one: cpus().max().unwrap_or(0),
            devices: room.free_devices().values().sum(),
        }
    }

    /// Whether enough CPUs are free, as the `DedicatedCpu` filter asks, but without the text of a refusal.
    pub fn has_cpus(&self, wanted: &Wanted) -> bool {
        wanted.cpus <= if wanted.one_numa_node { self.cpus_of_one } else { self.cpus }
    }
}
