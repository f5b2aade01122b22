//! Nova's status of a VM. Clients wait for certain statuses, so a change must show from its acceptance until its end.

use holm_model::operation::{Job, Work};
use holm_model::vm::{ObservedState, Obstacle, StopMode, TaskState, Vm, VmStatus};
use holm_model::{State, Timestamp};
use holm_node_ops::node_name;
use holm_wording::Worded;

/// Every status that Nova knows.
pub const STATUSES: [&str; 20] = [
    "ACTIVE",
    "BUILD",
    "DELETED",
    "ERROR",
    "HARD_REBOOT",
    "MIGRATING",
    "PASSWORD",
    "PAUSED",
    "REBOOT",
    "REBUILD",
    "RESCUE",
    "RESIZE",
    "REVERT_RESIZE",
    "SHELVED",
    "SHELVED_OFFLOADED",
    "SHUTOFF",
    "SOFT_DELETED",
    "SUSPENDED",
    "UNKNOWN",
    "VERIFY_RESIZE",
];
/// Most refusals of nodes that a fault quotes.
const REFUSALS_SHOWN: usize = 5;

pub struct Status {
    pub status: &'static str,
    pub vm_state: &'static str,
    pub task: Option<&'static str>,
    pub power: u8,
}

impl Status {
    pub fn of(state: &State, vm: &Vm) -> Self {
        let (status, vm_state, power) = settled(vm);
        let busy = |status, task| Self { status, vm_state, task: Some(task), power };
        let work = state.operation_on(vm).map(|operation| &operation.work);
        let is_starting = matches!(vm.task_state, Some(TaskState::PoweringOn | TaskState::Rebooting));
        match (work, vm.task_state) {
            (_, Some(TaskState::Deleting)) => busy(status, "deleting"),
            _ if vm.status == VmStatus::Error || vm.has_failed_rebuild || failed_resize(vm).is_some() => {
                Self { status: "ERROR", vm_state: "error", task: vm.task_state.map(TaskState::as_str), power }
            }
            (Some(Work::Migration(migration)), _) if migration.is_live => busy("MIGRATING", "migrating"),
            (Some(Work::Migration(_)), _) => busy("RESIZE", "resize_migrating"),
            (Some(Work::Job(job)), _) if job.needs_vm_off() => busy("REBUILD", "rebuilding"),
            (Some(Work::Job(Job::Image(_) | Job::Snapshot(_))), _) => busy(status, "image_snapshot"),
            _ if is_resizing(vm) || vm.unconfirmed.is_some() && is_starting => {
                busy("RESIZE", "resize_finish")
            }
            (_, Some(TaskState::Rebooting)) if vm.power.stop == StopMode::Force => {
                busy("HARD_REBOOT", "rebooting_hard")
            }
            (_, Some(TaskState::Rebooting)) => busy("REBOOT", "rebooting"),
            (_, Some(task)) => busy(status, task.as_str()),
            _ if vm.unconfirmed.is_some() => {
                Self { status: "VERIFY_RESIZE", vm_state: "resized", task: None, power }
            }
            _ if vm.paused && vm.status == VmStatus::Active => busy(status, "pausing"),
            _ if !vm.paused && vm.status == VmStatus::Paused => busy("PAUSED", "unpausing"),
            _ if vm.rescue.is_some() && vm.status == VmStatus::Active => {
                Self { status: "RESCUE", vm_state: "rescued", task: None, power }
            }
            _ => Self { status, vm_state, task: None, power },
        }
    }
}

/// The status, the VM state and the power state without regard to running changes.
fn settled(vm: &Vm) -> (&'static str, &'static str, u8) {
    let runs = vm.observed.as_ref().is_some_and(|observed| observed.state == ObservedState::Running);
    match vm.status {
        VmStatus::Build => ("BUILD", "building", 0),
        VmStatus::Paused if vm.paused => ("PAUSED", "paused", 3),
        // Holm pauses a guest briefly to copy its disks.
        VmStatus::Active | VmStatus::Migrating | VmStatus::Paused => ("ACTIVE", "active", 1),
        // Nova has no status for a deletion, and Terraform fails on one that it does not know.
        VmStatus::Deleting if runs => ("ACTIVE", "active", 1),
        VmStatus::Shutoff | VmStatus::Deleting => ("SHUTOFF", "stopped", 4),
        VmStatus::Error => ("ERROR", "error", 0),
    }
}

fn is_resizing(vm: &Vm) -> bool {
    let size = vm.spec.size;
    vm.pending.as_ref().is_some_and(|pending| {
        (pending.obstacle.is_none() || vm.unconfirmed.is_some())
            && (pending.has.vcpus, pending.has.memory_mib, pending.has.disk_gib)
                != (size.vcpus, size.memory_mib, size.disk_gib)
    })
}

fn failed_resize(vm: &Vm) -> Option<&str> {
    match vm.pending.as_ref().filter(|_| vm.unconfirmed.is_some() && is_resizing(vm))?.obstacle.as_ref()? {
        Obstacle::Failed { reason } => Some(reason),
        _ => None,
    }
}

/// The reason for the status ERROR, and its time.
pub fn fault(state: &State, vm: &Vm) -> Option<(String, Timestamp)> {
    if let Some(reason) = failed_resize(vm) {
        return Some((format!("the resize failed: {reason}"), vm.updated_at));
    }
    if vm.has_failed_rebuild && vm.status != VmStatus::Error {
        let reason = "the rebuild did not complete. `holm operation list` shows why. Rebuild again, or reboot the server";
        return Some((reason.to_owned(), vm.updated_at));
    }
    let fault = vm.fault.as_ref().filter(|_| vm.status == VmStatus::Error)?;
    let refusals = vm.refusals.iter().chain(&vm.excluded).take(REFUSALS_SHOWN);
    let reasons = refusals.map(|it| format!("{}: {}", node_name(state, it.node), it.message.worded()));
    Some((std::iter::once(fault.message.worded()).chain(reasons).collect::<Vec<_>>().join(". "), fault.at))
}
