//! The output for a VM. A VM on a silent node is marked UNREACHABLE: its status is the last one known. A VM on a
//! simulated hypervisor is marked too.

mod screen;

use holm_api::keep::ReadinessState;
use holm_api::sentences::unprotected_notice;
use holm_api::vm::{HostReason, ObservedState, Power};
use holm_api::{Advice, Decision, Vm, VmStatus};

pub use self::screen::WithScreen;
use super::{
    Record, amounts, field, hypervisor, hypervisor_in_full, migration, network, optional, project, simulated,
};
use crate::in_cell::verbatim;
use crate::output::table;
use crate::output::text::{self, Now};

impl Record for Vm {
    const COLUMNS: &'static [&'static str] =
        &["NAME", "STATUS", "NODE", "HYPERVISOR", "FLAVOR", "IMAGE", "ADDRESS", "AGE"];
    const SPARE: &'static [&'static str] = &["HYPERVISOR", "FLAVOR", "IMAGE", "AGE"];

    name_from_field!();

    fn row(&self, now: Now) -> Vec<String> {
        vec![
            self.name.clone(),
            status(self),
            place(self),
            hypervisor(self.hypervisor.as_ref()),
            flavor(self),
            self.image.name.clone(),
            address(self),
            now.age(&self.created_at),
        ]
    }

    fn detail(&self, now: Now) -> String {
        let sizes = format!("{}, {}", size(self), text::bytes(self.flavor.disk_gib << 30));
        let sizes = match self.flavor.name.as_str() {
            "" => sizes,
            name => format!("{name} ({sizes})"),
        };
        let asked = &self.scheduling;
        let power = match self.power {
            Power::On if self.pause_requested => "paused",
            Power::On => "on",
            Power::Off if self.starts_again && self.recovery.next_restart_at.is_some() => {
                "off until its retry"
            }
            Power::Off => "off",
        };
        table::fields(&[
            field(
                "Name",
                if crate::output::cells::are_shown() { self.full_name() } else { self.name.clone() },
            ),
            field("Id", self.id),
            project(&self.project),
            field("Description", verbatim(&self.description)),
            field("Tags", verbatim(&self.tags.join(", "))),
            optional("Metadata", (!self.metadata.is_empty()).then(|| super::pairs(&self.metadata))),
            optional(
                "Protected",
                self.protected.then_some("yes (the VM cannot be deleted, and its disks cannot be replaced)"),
            ),
            field("Status", status(self)),
            field("Reason", reason(self)),
            field("Snapshots", self.snapshots.join(", ")),
            optional("Snapshot schedule", self.snapshot_schedule.as_ref().map(super::snapshot::brief)),
            optional("Operation", self.operation),
            optional("Migration", self.migration.as_ref().map(migration::running)),
            optional(
                "Rescue",
                self.rescue.as_ref().map(|image| {
                    format!(
                        "boots image {}. To end this, run `holm vm unrescue {}`",
                        image.name,
                        self.full_name()
                    )
                }),
            ),
            optional("Screen", screen::summary(self)),
            optional("ISO", screen::drive(self, 1)),
            optional("Second ISO", screen::drive(self, 2)),
            field("USB", super::usb::of_vm(&self.usb)),
            optional("SMBIOS", self.smbios.as_ref().map(|identity| verbatim(&identity.to_string()))),
            optional("Limits", limits(self)),
            optional("Lost disks", self.lost_disks.as_ref().map(|lost| lost.message.clone())),
            optional("Restore", restore(self)),
            optional("In this step", in_step(self, now)),
            field("Power", format!("should be {power} (run {})", self.run)),
            field("Availability", availability(self)),
            optional("Copies", self.replication.as_deref().map(super::replication::summary)),
            optional(
                "Last backup",
                self.last_backup_at.as_ref().map(|at| format!("{} ago ({at})", now.age(at))),
            ),
            optional("Backup pause", backup_pause(self)),
            optional(
                "Disk loss",
                (self.flavor.disk_gib > 0 && self.replication.is_none()).then_some(self.disk_loss.as_str()),
            ),
            field("Restarts", restarts(self, now)),
            optional("Start order", start_order(self)),
            optional("Readiness", readiness(self)),
            optional("Leaving", leaving(self, now)),
            optional(
                "Stopped for",
                self.recovery
                    .stopped_for_drain_of
                    .as_ref()
                    .map(|node| format!("the drain of {node}. The VM starts when that node is uncordoned")),
            ),
            optional(
                "Moved to",
                self.recovery
                    .moved_to
                    .as_ref()
                    .map(|node| format!("{node}, if that node has capacity when the VM starts")),
            ),
            optional("Cell", self.cell.as_ref()),
            optional("Move", self.cell_move.as_ref().map(moving)),
            field("Changed by move", joined(&self.move_changes)),
            optional("Node", self.node.as_ref()),
            optional("Hypervisor", self.hypervisor.as_ref().map(hypervisor_in_full)),
            field(if self.flavor.name.is_empty() { "Size" } else { "Flavor" }, sizes),
            optional("Pending", super::pending::detail(self)),
            field("Image", &self.image.name),
            optional("Kernel", self.kernel.as_ref().map(|kernel| &kernel.name)),
            optional("Initramfs", self.initramfs.as_ref().map(|initramfs| &initramfs.name)),
            optional("Seed", self.no_seed.then_some("none (cloud-init gets no data)")),
            optional("Command line", self.cmdline.as_deref().map(verbatim)),
            optional("Instance id", self.origin.as_ref().and_then(|origin| origin.instance_id)),
            optional(
                "User data",
                self.origin
                    .as_ref()
                    .filter(|origin| origin.skips_user_data)
                    .map(|_| "not run again on the copied disk"),
            ),
            field("Networks", network::ports(&self.ports)),
            field("Volumes", self.volumes.join(", ")),
            field("Disks", super::disk::lines(&self.disks)),
            optional("Only on", self.requested_node.as_ref()),
            optional("Zone", asked.availability_zone.as_ref()),
            field("Selectors", joined(&asked.node_selector)),
            field("Tolerations", joined(&asked.tolerations)),
            optional("Group", asked.group.as_ref()),
            field("Not with", asked.different_host.join(", ")),
            field("With one of", asked.same_host.join(", ")),
            optional("Near", asked.near.as_ref()),
            optional("Priority", Some(asked.priority).filter(|priority| *priority != 0)),
            optional(
                "Preemptible",
                asked.preemptible.then_some("yes (the VM loses its disk if it is evicted)"),
            ),
            optional("Decision", self.decision.as_ref().map(|made| decision(made, now))),
            optional("Observed", observed(self, now)),
            field("Refusals", hosts(&self.refusals)),
            field("What helps", what_helps(&self.advice)),
            field("Allocations", amounts(&self.allocations)),
            field("Host CPUs", numbers(&self.cpus)),
            field("PCI devices", joined(&self.pci_devices)),
            optional("Kept for it", self.reserved_node.as_ref()),
            field("Failed on", hosts(&self.excluded)),
            optional("Waiting for", self.waiting_since.as_ref().map(|since| now.age(since))),
            optional("Epoch", self.epoch),
            field("Created", format!("{} ago ({})", now.age(&self.created_at), self.created_at)),
            field("Updated", format!("{} ago ({})", now.age(&self.updated_at), self.updated_at)),
            field("Revision", self.revision),
        ])
    }

    fn footer(records: &[Self]) -> Vec<String> {
        let places: Vec<Option<String>> =
            records.iter().map(|vm| vm.node.as_ref().map(|_| place(vm))).collect();
        let mut lines = simulated(
            places.iter().zip(records).map(|(place, vm)| (place.as_deref(), vm.hypervisor.as_ref())),
        );
        let frozen = records.iter().filter(|vm| vm.status == VmStatus::Paused && vm.fault.is_some());
        lines.extend(frozen.map(|vm| format!("{} is paused: {}", vm.full_name(), reason(vm))));
        let stuck =
            records.iter().filter(|vm| vm.pending.as_ref().is_some_and(|pending| pending.obstacle.is_some()));
        lines.extend(stuck.filter_map(super::pending::notice));
        lines.extend(records.iter().filter_map(|vm| Some(vm.lost_disks.as_ref()?.message.clone())));
        lines.extend(records.iter().filter_map(|vm| {
            let next_step = vm.awaited_restore()?.next_step.as_ref()?;
            Some(format!("The restore of VM {} is unfinished. {next_step}", vm.full_name()))
        }));
        lines.extend(records.iter().filter_map(|vm| {
            Some(format!("VM {} is migrating {}", vm.full_name(), migration::running(vm.migration.as_ref()?)))
        }));
        lines.extend(records.iter().filter_map(unprotected_notice));
        lines
    }
}

/// The VM's unfinished restore, with the next step.
fn restore(vm: &Vm) -> Option<String> {
    let restore = vm.awaited_restore()?;
    let next_step = restore.next_step.as_deref().unwrap_or_default();
    Some(format!("unfinished, so the VM cannot start\n{next_step}"))
}

fn moving(to: &holm_api::CellMove) -> String {
    let word = if to.under_way { "moving" } else { "was not moved" };
    format!("{word} to cell {}: {}", to.to, to.message)
}

/// The VM's node, after its cell if a cell has it: `berlin/n1`.
pub fn place(vm: &Vm) -> String {
    let parts = [vm.cell.as_deref(), vm.node.as_deref()];
    parts.into_iter().flatten().collect::<Vec<_>>().join("/")
}

/// The first address that Holm gave out.
fn address(vm: &Vm) -> String {
    vm.ports.iter().find_map(|port| port.ip.clone()).unwrap_or_default()
}

/// Sizes of a VM: `2 vCPUs, 2 GiB`.
fn size(vm: &Vm) -> String {
    let vcpus = text::count(vm.flavor.vcpus as usize, "vCPU");
    format!("{vcpus}, {}", text::bytes(vm.flavor.memory_mib << 20))
}

/// The flavor's name, or the sizes of a VM without one.
fn flavor(vm: &Vm) -> String {
    if vm.flavor.name.is_empty() { size(vm) } else { vm.flavor.name.clone() }
}

/// Numbers separated by commas: `4, 5, 12`.
fn numbers(numbers: &[u32]) -> String {
    numbers.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

/// Joins items, one a line.
fn joined(items: &[impl ToString]) -> String {
    items.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
}

/// Describes how a host was chosen: `n1 (2.500) of 3 nodes, then n3 (1.250)`; or that none was.
pub fn decision(made: &Decision, now: Now) -> String {
    let scores: Vec<_> =
        made.scores.iter().map(|score| format!("{} ({:.3})", score.node, score.score)).collect();
    let (chosen, others) = scores.split_first().map_or(("?", &[][..]), |(chosen, others)| (chosen, others));
    let others = if others.is_empty() { String::new() } else { format!(", then {}", others.join(", ")) };
    let of = text::count(made.candidates as usize, "node");
    let withheld = match made.withheld.as_slice() {
        [] => String::new(),
        nodes => format!("\nnodes skipped because they did not respond: {}", nodes.join(", ")),
    };
    let withheld = match made.evicted.as_slice() {
        [] => withheld,
        vms => format!("{withheld}\nevicted VMs: {}", vms.join(", ")),
    };
    let chosen = match made.chosen {
        Some(_) => format!("{chosen} of {of} that passed the filters{others}"),
        None => "every node was refused".to_owned(),
    };
    format!(
        "{chosen}{withheld}\ndecided {} ago from cluster state revision {} with policy revision {}",
        now.age(&made.at),
        made.seen,
        made.policy,
    )
}

/// Status of a VM: `ACTIVE`, `BUILD (spawning)`, `ACTIVE UNREACHABLE`.
pub fn status(vm: &Vm) -> String {
    let mut text = vm.status.to_string();
    if let Some(step) = vm.task_state {
        text += &format!(" ({step})");
    }
    if vm.rescue.is_some() {
        text += " (rescue)";
    }
    if vm.migration.is_some() {
        text += " (migrating)";
    }
    if vm.awaited_restore().is_some() {
        text += " (restore unfinished)";
    }
    if let Some(pending) = &vm.pending {
        text += super::pending::mark(pending);
    }
    if vm.node_up == Some(false) {
        text += " UNREACHABLE";
    }
    text
}

/// Why the VM has its status, unless that is plain.
fn reason(vm: &Vm) -> String {
    if let (Some(cell), Some(false)) = (&vm.cell, vm.cell_up) {
        let fault = vm.fault.as_ref().map(|fault| format!("\n{}", fault.message)).unwrap_or_default();
        return format!("its cell {cell} is disconnected, so this is the last known status{fault}");
    }
    match &vm.fault {
        Some(fault) => match &fault.node {
            Some(node) => format!("{} (on {node})", fault.message),
            None => fault.message.clone(),
        },
        None if vm.node_up == Some(false) => {
            "its node does not respond, so this is the last known status".into()
        }
        None => String::new(),
    }
}

/// Duration of the present step, and when it is late.
fn in_step(vm: &Vm, now: Now) -> Option<String> {
    let since = vm.recovery.task_since.as_ref()?;
    let late = match (&vm.recovery.task_deadline, vm.recovery.overdue) {
        (_, true) => ", which is longer than expected. The node keeps trying".to_owned(),
        (Some(deadline), false) => format!(", overdue at {deadline}"),
        (None, false) if vm.recovery.failing_over => ", without a time limit".to_owned(),
        (None, false) => String::new(),
    };
    Some(format!("for {}{late}", now.age(since)))
}

/// The requested availability, and the one in force if it differs.
fn availability(vm: &Vm) -> String {
    let asked = vm.availability.as_str();
    let failing_over = match (&vm.recovery.lost_host, vm.recovery.failing_over) {
        (Some(why), true) => format!(", waiting for another node: {why}"),
        (None, true) => ", waiting for another node after losing its own".to_owned(),
        (_, false) => String::new(),
    };
    match vm.availability_in_force {
        Some(now) if now != vm.availability => {
            format!(
                "{asked} requested, but {} until its node has applied the change to the running VM",
                now.as_str()
            )
        }
        _ => format!("{asked}{failing_over}"),
    }
}

/// The restart policy, its recent restarts, and the time of the next one.
fn restarts(vm: &Vm, now: Now) -> String {
    let of = &vm.recovery;
    let mut text = vm.restart_policy.as_str().to_owned();
    if of.restarts > 0 {
        text += &format!(", {} within 10 minutes", text::count(of.restarts as usize, "restart"));
    }
    if let Some(next) = &of.next_restart_at {
        let wait_ms = text::unix_ms(next).map_or(0, |next| u64::try_from(next - now.0).unwrap_or(0));
        text += &format!(", next in {} ({next})", text::span(std::time::Duration::from_millis(wait_ms)));
    }
    text
}

fn limits(vm: &Vm) -> Option<String> {
    let limits = holm_api::settings::describe_limits(vm.limits.as_ref()?).join(", ");
    Some(if vm.power == Power::On {
        format!("{limits} (a change applies from the next start)")
    } else {
        limits
    })
}

fn backup_pause(vm: &Vm) -> Option<String> {
    let expected = vm.expected_pause_s.map(|seconds| match seconds {
        0 => "less than 1s expected".to_owned(),
        _ => format!("about {} expected", super::snapshot::seconds(seconds)),
    });
    let last = vm.last_pause_ms.map(|ms| format!("last {}", super::snapshot::milliseconds(ms)));
    let parts = Vec::from_iter(expected.into_iter().chain(last));
    (!parts.is_empty() && !vm.disks.is_empty()).then(|| parts.join(", "))
}

/// The VM's place in the start order of its host, if it has one.
pub fn start_order(vm: &Vm) -> Option<String> {
    match (vm.start_order, vm.start_delay_s) {
        (0, 0) => None,
        (order, 0) => Some(order.to_string()),
        (order, delay_s) => Some(format!("{order}, with a delay of {delay_s} s")),
    }
}

fn readiness(vm: &Vm) -> Option<String> {
    let result = match vm.readiness_status.as_ref().map(|it| (it.state, it.cause.as_deref())) {
        None => "not checked at present".to_owned(),
        Some((ReadinessState::Waiting, _)) => "waiting".to_owned(),
        Some((ReadinessState::Ready, _)) => "ready".to_owned(),
        Some((ReadinessState::Failed, cause)) => format!("failed: {}", cause.unwrap_or_default()),
    };
    vm.readiness.as_ref().map(|check| format!("{result} ({check})"))
}

fn leaving(vm: &Vm, now: Now) -> Option<String> {
    let leaving = vm.recovery.leaving.as_ref()?;
    Some(format!("{} (for {})", leaving.reason, now.age(&leaving.since)))
}

/// Reasons of hosts, one a line: `n1: Capacity: VCPU: 4 wanted, 2 free of 8`.
pub fn hosts(reasons: &[HostReason]) -> String {
    let line = |host: &HostReason| format!("{}: {}: {}", host.node, host.by, host.message);
    reasons.iter().map(line).collect::<Vec<_>>().join("\n")
}

/// Greatest number of nodes that are named; further ones are counted.
const NAMED_MAX: usize = 4;

/// Next steps, one a line: `Capacity (n1, n2): move or delete VMs …`.
pub fn what_helps(advice: &[Advice]) -> String {
    let nodes = |names: &[String]| match names.len() {
        ..=NAMED_MAX => names.join(", "),
        count => text::count(count, "node"),
    };
    let line = |advice: &Advice| format!("{} ({}): {}", advice.by, nodes(&advice.nodes), advice.fix);
    advice.iter().map(line).collect::<Vec<_>>().join("\n")
}

fn observed(vm: &Vm, now: Now) -> Option<String> {
    let observed = vm.observed.as_ref()?;
    let state = match observed.state {
        ObservedState::Progress => observed.step.as_deref().unwrap_or("working"),
        ObservedState::Running => "running",
        ObservedState::Paused => "paused",
        ObservedState::Stopped => "stopped",
        ObservedState::GuestOff => "the guest powered itself off",
        ObservedState::Failed => "failed",
        ObservedState::Unknown => "unknown",
    };
    let reason = observed.reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
    Some(format!("{state}{reason} (run {}, {} ago)", observed.run, now.age(&observed.at)))
}
