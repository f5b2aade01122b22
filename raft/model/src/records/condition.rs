//! Conditions of a node: what is wrong with it, since when, in words. Nodes report most conditions themselves; two are
//! visible only to the cluster, and apply keeps those. Every condition makes the scheduler prefer other nodes;
//! conditions in [`REFUSING`] keep new VMs away.

use crate::records::node::{Condition, Finding, Node};
use crate::records::problem_kind::AlertKind;
use crate::values::codes;
use crate::values::id::Timestamp;
use crate::values::legacy;
use crate::values::message::Message;
use crate::values::resources::{Inventory, ResourceClass};

/// No free space, or no free inodes, on the disk of the log or of the VMs.
pub const DISK_FULL: &str = "DiskFull";
/// A file system accepts no writes.
pub const DISK_READ_ONLY: &str = "DiskReadOnly";
/// A disk does not answer.
pub const DISK_HUNG: &str = "DiskHung";
/// The directory of the VMs is not on the file system that the node has used so far. From cluster version 7.
pub const STORAGE_UNRECOGNISED: &str = "StorageUnrecognised";
/// The node is to run real VMs, and its hypervisor cannot.
pub const KVM_MISSING: &str = "KvmMissing";
/// The test guest or the firmware does not boot with the present programs.
pub const TEST_GUEST_FAILED: &str = "TestGuestFailed";
/// An image needs the boot helper, and the node cannot make it. Only the VMs that need it avoid the node.
pub const BOOT_HELPER_MISSING: &str = "BootHelperMissing";
/// The node's UPS has no mains power.
pub const ON_BATTERY: &str = "OnBattery";
/// The node cannot read its UPS.
pub const UPS_UNREADABLE: &str = "UpsUnreadable";
/// The UPS requests a new battery.
pub const UPS_BATTERY_WORN: &str = "UpsBatteryWorn";
/// A physical disk reports a fault.
pub const DISK_FAILING: &str = "DiskFailing";
/// A physical disk has used up its rated wear.
pub const DISK_WORN: &str = "DiskWorn";
/// A background task of the daemon keeps failing.
pub const TASK_FAILING: &str = "TaskFailing";
/// The node has met another recovery of its cluster, so the cluster refuses the changes of users.
pub const RIVAL_RECOVERY: &str = "RivalRecovery";
/// The capability that names the disks without SMART data. A condition would make the scheduler avoid the node.
pub const NO_SMART_DATA: &str = "no_smart_data";
/// Two hosts report as this node. Found by the cluster.
pub const IDENTITY_CLONED: &str = "IdentityCloned";
/// Claims on the node exceed its inventory. Found by the cluster.
pub const INVENTORY_BELOW_ALLOCATIONS: &str = "InventoryBelowAllocations";

/// Conditions that keep new VMs away from a node: a VM would fail there, or take what other VMs hold.
pub const REFUSING: &[&str] = &[
    DISK_FULL,
    DISK_READ_ONLY,
    DISK_HUNG,
    STORAGE_UNRECOGNISED,
    KVM_MISSING,
    IDENTITY_CLONED,
    INVENTORY_BELOW_ALLOCATIONS,
];

/// How long only one host must have used an identity before it is no longer reported as cloned.
pub const CLONE_QUIET_MS: u64 = 60_000;

/// The kind of problem that a condition is. None if it does not restrict the node's work. An unknown one is a problem.
pub fn problem_kind(condition: &str) -> Option<AlertKind> {
    Some(match condition {
        "BinaryReplaced" | "ClockJump" => return None,
        ON_BATTERY => AlertKind::OnBattery,
        UPS_UNREADABLE => AlertKind::UpsUnreadable,
        UPS_BATTERY_WORN => AlertKind::UpsBatteryWorn,
        DISK_FAILING => AlertKind::DiskFailing,
        DISK_WORN => AlertKind::DiskWorn,
        TASK_FAILING => AlertKind::TaskFailing,
        name if REFUSING.contains(&name) => AlertKind::NodeUnusable,
        _ => AlertKind::NodeDegraded,
    })
}

impl Node {
    /// The conditions that the node reports, then those that the cluster found.
    pub fn conditions(&self) -> impl Iterator<Item = (&str, Finding)> {
        let reported = self.report.iter().flat_map(|report| &report.conditions);
        let reported = reported.map(|(name, Condition { since, message })| {
            (name.as_str(), Finding { since: *since, message: message.as_str().into() })
        });
        reported.chain(self.findings.iter().map(|(name, finding)| (name.as_str(), finding.clone())))
    }

    /// Whether the node has no condition.
    pub fn is_well(&self) -> bool {
        self.findings.is_empty() && self.report.as_ref().is_none_or(|report| report.conditions.is_empty())
    }

    /// The first condition that keeps new VMs away.
    pub fn refusing_condition(&self) -> Option<(&str, Finding)> {
        if self.is_well() {
            return None;
        }
        self.conditions().find(|(name, _)| REFUSING.contains(name))
    }

    /// Sets or clears [`INVENTORY_BELOW_ALLOCATIONS`]: after a hardware failure a node may have less than its VMs hold.
    pub(crate) fn compare_inventory(&mut self, at: Timestamp, rules: u32) {
        let short = self.allocated.0.iter().filter_map(|(class, held)| {
            // The host's own reserve of disk space may grow beside the claims, as images do, so it is not counted.
            let capacity = |inventory: &Inventory| match class {
                ResourceClass::DiskGb => Inventory { reserved: 0, ..inventory.clone() }.capacity(),
                _ => inventory.capacity(),
            };
            let capacity = self.inventory.get(class).map_or(0, capacity);
            (*held > capacity).then(|| codes::claims_exceed_capacity(&class, &held, &capacity))
        });
        let short = short.collect::<Vec<_>>();
        if short.is_empty() {
            self.findings.remove(INVENTORY_BELOW_ALLOCATIONS);
            return;
        }
        let message = codes::inventory_below_claims(&short);
        self.find(INVENTORY_BELOW_ALLOCATIONS, at, legacy::stored(message, rules));
    }

    /// Records that a host reported whose boot had ended by another host's report.
    pub(crate) fn identity_cloned(&mut self, at: Timestamp, rules: u32) {
        let message = codes::identity_cloned();
        self.find(IDENTITY_CLONED, at, legacy::stored(message, rules));
        self.cloned_at = Some(at);
    }

    /// Clears [`IDENTITY_CLONED`] if only one host has reported for [`CLONE_QUIET_MS`].
    pub(crate) fn identity_clear(&mut self, at: Timestamp) {
        if self.cloned_at.is_some_and(|cloned_at| at.since_ms(cloned_at) >= CLONE_QUIET_MS) {
            self.findings.remove(IDENTITY_CLONED);
            self.cloned_at = None;
        }
    }

    fn find(&mut self, name: &str, at: Timestamp, message: Message) {
        let since = self.findings.get(name).map_or(at, |before| before.since);
        self.findings.insert(name.to_owned(), Finding { since, message });
    }
}
