//! Turns facts into conditions. Pure. A condition begins at one threshold and ends at a more comfortable one, so that
//! it does not flap on a host at the edge; its message has no number that changes with every check, since every new
//! message is an entry of the log.

use std::collections::{BTreeMap, BTreeSet};

use holm_model::Timestamp;
use holm_model::condition::{DISK_FULL, DISK_HUNG, DISK_READ_ONLY, KVM_MISSING};
use holm_model::node::Condition;

use super::facts::{Disk, Facts, Link, LinkState, Memory, Space, Watchdog, WriteError};

pub const DISK_LOW: &str = "DiskLow";
pub const DISK_UNREADABLE: &str = "DiskUnreadable";
pub const SNAPSHOT_FAILING: &str = "SnapshotFailing";
pub const MEMORY_LOW: &str = "MemoryLow";
pub const MEMORY_UNREADABLE: &str = "MemoryUnreadable";
pub const OUT_OF_MEMORY: &str = "OutOfMemory";
pub const CLOCK_JUMP: &str = "ClockJump";
pub const CLOCK_WRONG: &str = "ClockWrong";
pub const NIC_DOWN: &str = "NicDown";
/// A device of a running guest has stopped working.
pub const VM_DEVICE_FAILED: &str = "VmDeviceFailed";
pub const VMM_SLOW: &str = "VmmSlow";
/// The host keeps guests off that should run.
pub const GUESTS_HELD: &str = "GuestsHeld";
pub const BINARY_REPLACED: &str = "BinaryReplaced";
pub const WATCHDOG_UNFIT: &str = "WatchdogUnfit";
pub const WATCHDOG_LOST: &str = "WatchdogLost";
pub const PARTS_MISSING: &str = "PartsMissing";
pub const ORPHAN_VOLUMES: &str = "OrphanVolumes";

/// A disk with less free space than this is full: the log keeps the rest (`holm_raft`'s reserve file is taken from it).
const FULL_BYTES: u64 = 64 << 20;
const NO_LONGER_FULL_BYTES: u64 = 96 << 20;
/// Threshold for free space and free inodes, in percent.
const LOW_PERCENT: u64 = 5;
const NO_LONGER_LOW_PERCENT: u64 = 6;
/// Memory reserved for the host, which VMs never get.
const RESERVE_MIB: u64 = 1024;
/// A host full of VMs has about its reserve left, less the memory of the daemon and the kernel; if less than this part
/// of the reserve is left, in percent, another program uses it.
const MEMORY_PERCENT: u64 = 50;
const MEMORY_PERCENT_ENOUGH: u64 = 75;
/// Threshold for stalls within the last ten seconds, in thousandths.
const MEMORY_STALLED: u64 = 100;
const MEMORY_STALLED_ENOUGH: u64 = 50;
/// If this many VMMs do not answer, the host is at fault; so it is if fewer do not, but more than half.
const VMMS_SILENT: usize = 3;

/// Returns the conditions of the host by name; `before` are those of the last check.
pub fn evaluate(facts: &Facts, before: &BTreeSet<&str>) -> BTreeMap<&'static str, String> {
    let mut found = ConditionSet { before, conditions: BTreeMap::new() };
    for disk in &facts.disks {
        found.disk(disk);
    }
    if let Some(problem) = &facts.snapshot_problem {
        let message =
            format!("cannot write a snapshot of the cluster state, so the Raft log keeps growing: {problem}");
        found.add(SNAPSHOT_FAILING, message);
    }
    match &facts.memory {
        Some(memory) => found.memory(*memory),
        None => found.add(MEMORY_UNREADABLE, "/proc/meminfo cannot be read".to_owned()),
    }
    if let Some(problem) = &facts.hypervisor_problem {
        found.add(KVM_MISSING, problem.clone());
    }
    found.clock(facts);
    found.links(&facts.links);
    found.guests(facts);
    if facts.binaries.holmd {
        let message =
            "holmd was replaced on disk. Restart the daemon to use the new version. VMs keep running";
        found.add(BINARY_REPLACED, message.to_owned());
    }
    if facts.binaries.vmm {
        let message = "cloud-hypervisor was replaced on disk. Each running VM uses the new version after its next start";
        found.add(BINARY_REPLACED, message.to_owned());
    }
    if let Some(watchdog) = facts.watchdog {
        found.watchdog(watchdog);
    } else if facts.is_watchdog_lost {
        let message = "the unit holm-watchdog is enabled, but does not run. If /dev/watchdog is missing, load its driver with \
             `modprobe` (iTCO_wdt for Intel, sp5100_tco for AMD). Then run `holmd watchdog --enable`";
        found.add(WATCHDOG_LOST, message.to_owned());
    }
    for problem in &facts.networks {
        found.add(problem.condition(), problem.to_string());
    }
    if !facts.missing_parts.is_empty() {
        let message = format!(
            "the configuration lists CPUs or devices that this host lacks: {}. Repair the host, or remove them from \
             holmd.toml and restart holmd",
            facts.missing_parts.join(", ")
        );
        found.add(PARTS_MISSING, message);
    }
    if let [first, others @ ..] = facts.orphan_volumes.as_slice() {
        let others = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
        let message = format!(
            "the cluster has no record of these volume files on this node: {}{others}. Holm does not use or delete them, and \
             does not count their space. `holm orphan list` shows how to adopt or delete them",
            first.display()
        );
        found.add(ORPHAN_VOLUMES, message);
    }
    found.conditions
}

/// Adds the start time of each condition: known ones keep theirs.
pub fn conditions(
    found: BTreeMap<&'static str, String>,
    before: &BTreeMap<String, Condition>,
    now: Timestamp,
) -> BTreeMap<String, Condition> {
    let since = |name: &str| before.get(name).map_or(now, |condition| condition.since);
    found
        .into_iter()
        .map(|(name, message)| (name.to_owned(), Condition { since: since(name), message }))
        .collect()
}

struct ConditionSet<'a> {
    before: &'a BTreeSet<&'a str>,
    conditions: BTreeMap<&'static str, String>,
}

impl ConditionSet<'_> {
    fn guests(&mut self, facts: &Facts) {
        let (vms, silent) = (facts.vmms.vms, facts.vmms.silent);
        if silent >= VMMS_SILENT || silent * 2 > vms {
            let message = "many VMs on this node do not report their state. The host's disks or CPUs may be overloaded or hanging. Run \
             `holm vm list --node NODE` to see the VMs";
            self.add(VMM_SLOW, message.to_owned());
        }
        if facts.holds_guests {
            let message = "the guests of this host are kept off, although they should run. Unless the host is shutting down or its \
             battery is low, run `holmd allow-guests` there";
            self.add(GUESTS_HELD, message.to_owned());
        }
    }

    /// Adds a condition. Two problems under one name are both described.
    fn add(&mut self, name: &'static str, message: String) {
        let text = self.conditions.entry(name).or_default();
        if !text.is_empty() {
            text.push_str(". Also, ");
        }
        text.push_str(&message);
    }

    fn was(&self, name: &str) -> bool {
        self.before.contains(name)
    }

    fn disk(&mut self, disk: &Disk) {
        let dir = disk.dir.display();
        if disk.is_hung {
            let message = format!(
                "the disk under {dir} does not respond, so writes to it hang. Repair the disk, unfreeze the file system, or \
                 power off the host"
            );
            self.add(DISK_HUNG, message);
        }
        let refusal = match &disk.write_error {
            _ if disk.space.as_ref().is_ok_and(|space| space.is_read_only) => Some("is read-only".to_owned()),
            Some(WriteError::Other(error)) => Some(format!("accepts no writes: {error}")),
            Some(WriteError::Full) | None => None,
        };
        if let Some(refusal) = refusal {
            let message = format!(
                "the file system under {dir} {refusal}. Check the kernel log for the reason. Then repair the file system, \
                 mount it again and start the daemon"
            );
            self.add(DISK_READ_ONLY, message);
        }
        let space = match &disk.space {
            Ok(space) => *space,
            Err(why) => return self.add(DISK_UNREADABLE, format!("{dir}: {why}")),
        };
        let exhausted = (disk.write_error == Some(WriteError::Full)).then_some("bytes");
        if let Some(what) = full(space, self.was(DISK_FULL)).or(exhausted) {
            self.add(DISK_FULL, format!("there are no {what} left under {dir}. {}", advice_to_free(what)));
        } else if let Some(what) = low(space, self.was(DISK_LOW)) {
            let message = format!(
                "less than {LOW_PERCENT} % of the {what} under {dir} are free. {}",
                advice_to_free(what)
            );
            self.add(DISK_LOW, message);
        }
    }

    fn memory(&mut self, memory: Memory) {
        let reserve_mib = (memory.total_mib / 20).max(RESERVE_MIB).min(memory.total_mib / 4);
        let percent = if self.was(MEMORY_LOW) { MEMORY_PERCENT_ENOUGH } else { MEMORY_PERCENT };
        let stalled = if self.was(MEMORY_LOW) { MEMORY_STALLED_ENOUGH } else { MEMORY_STALLED };
        if memory.available_mib * 100 < reserve_mib * percent
            || memory.stalled_thousandths.is_some_and(|share| share >= stalled)
        {
            let message = format!(
                "the {reserve_mib} MiB of memory reserved for the host are almost used up. Check for other programs on the \
                 host, or give the VMs less memory"
            );
            self.add(MEMORY_LOW, message);
        }
        if memory.killed_lately {
            let message = "the kernel killed a process because the host ran out of memory. Check the kernel log to see which one";
            self.add(OUT_OF_MEMORY, message.to_owned());
        }
    }

    fn clock(&mut self, facts: &Facts) {
        if let Some(jump_ms) = facts.clock.jump_ms {
            let (seconds, way) =
                (jump_ms.unsigned_abs() / 1000, if jump_ms < 0 { "back" } else { "forward" });
            let message = format!(
                "the wall clock was set {way} by {seconds} s. Timestamps from before and after the change cannot be compared. \
                 Leases and timeouts are not affected"
            );
            self.add(CLOCK_JUMP, message);
        }
        if facts.clock.is_before_build {
            let message = "the wall clock shows a time before this program was built. Set up time synchronisation, or replace the \
             clock's battery";
            self.add(CLOCK_WRONG, message.to_owned());
        }
    }

    /// Checks the watchdog, which guards against a stopped daemon and shim whose VMM runs on after its lease.
    fn watchdog(&mut self, watchdog: Watchdog) {
        let Watchdog { timeout_s, resets, margin_ms } = watchdog;
        if !resets {
            let message = "the device that `holmd watchdog` uses is not a watchdog and cannot reset the host. Select the correct device \
             with --device";
            self.add(WATCHDOG_UNFIT, message.to_owned());
        }
        if !watchdog.is_in_time() {
            let fits_s = timeout_s + 1;
            let message = format!(
                "the watchdog needs up to {timeout_s} s to reset this host after a lease expires, but its VMs can start on \
                 another node after {margin_ms} ms. Raise the margin with `holm cluster policy set --margin {fits_s}s`, or \
                 give `holmd watchdog` a shorter --timeout if the device supports that"
            );
            self.add(WATCHDOG_UNFIT, message);
        }
    }

    fn links(&mut self, links: &[Link]) {
        for Link { address, state } in links {
            let message = match state {
                LinkState::Running => continue,
                LinkState::Down { interface } => {
                    format!("interface {interface} with the address {address} is down")
                }
                LinkState::NoCarrier { interface } => {
                    format!(
                        "interface {interface} with the address {address} has no carrier. Check the cable and the switch"
                    )
                }
                LinkState::Missing => format!(
                    "no interface has the address {address}, which other nodes use to reach this node"
                ),
            };
            self.add(NIC_DOWN, message);
        }
    }
}

fn full(space: Space, was: bool) -> Option<&'static str> {
    let bytes = if was { NO_LONGER_FULL_BYTES } else { FULL_BYTES };
    // The quarter is for tiny file systems, which only tests have.
    if space.free_bytes < bytes.min(space.total_bytes / 4) {
        Some("bytes")
    } else {
        (space.inodes > 0 && space.free_inodes < space.inodes / 1000).then_some("inodes")
    }
}

fn low(space: Space, was: bool) -> Option<&'static str> {
    let percent = if was { NO_LONGER_LOW_PERCENT } else { LOW_PERCENT };
    let is_low = |free: u64, total: u64| u128::from(free) * 100 < u128::from(total) * u128::from(percent);
    if is_low(space.free_bytes, space.total_bytes) {
        Some("bytes")
    } else {
        is_low(space.free_inodes, space.inodes).then_some("inodes")
    }
}

fn advice_to_free(what: &str) -> &'static str {
    if what == "inodes" {
        "Delete small files"
    } else {
        "Delete images or VMs and run `holm trash empty`, or enlarge the disk"
    }
}

#[cfg(test)]
#[path = "evaluate_tests.rs"]
mod tests;
