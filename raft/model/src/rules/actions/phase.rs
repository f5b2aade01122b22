//! The states of a VM that decide which actions it allows.

use crate::records::operation::Work;
use crate::records::vm::{TaskState, Vm, VmStatus, WantPower};
use crate::state::replicated::State;

/// A state of a VM. A VM is always in exactly one basic phase, and can also be in [additional](Self::ADDITIONAL) ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VmPhase {
    /// The VM is in the scheduler's queue.
    Waiting,
    /// The VM has no node, and is not waiting for one.
    Unplaced,
    Building,
    /// The VM is starting, rebooting, or waiting for a restart by its policy.
    Starting,
    Running,
    Paused,
    Stopping,
    Stopped,
    /// The VM is in ERROR on its node.
    Failed,
    Leaving,
    Deleting,
    Rescued,
    /// A restore from a backup is waiting for its disk.
    Restoring,
    /// A job reads the VM's disks.
    Copying,
    /// A job replaces the VM's disks.
    Replacing,
    /// The VM is migrating to another node, or is queued to do so.
    Migrating,
}

impl VmPhase {
    pub const BASIC: [Self; 11] = [
        Self::Waiting,
        Self::Unplaced,
        Self::Building,
        Self::Starting,
        Self::Running,
        Self::Paused,
        Self::Stopping,
        Self::Stopped,
        Self::Failed,
        Self::Leaving,
        Self::Deleting,
    ];
    pub const ADDITIONAL: [Self; 5] =
        [Self::Rescued, Self::Restoring, Self::Copying, Self::Replacing, Self::Migrating];

    /// The phase that describes the VM best.
    pub fn of(state: &State, vm: &Vm) -> Self {
        Self::additional(state, vm).next().unwrap_or_else(|| Self::basic(vm))
    }

    pub fn basic(vm: &Vm) -> Self {
        match (vm.status, vm.task_state) {
            (VmStatus::Deleting, _) => Self::Deleting,
            (VmStatus::Build, _) if vm.claim.is_none() => Self::Waiting,
            _ if vm.claim.is_none() => Self::Unplaced,
            (VmStatus::Build, _) => Self::Building,
            _ if vm.recovery.vacate.is_some() => Self::Leaving,
            (_, Some(TaskState::PoweringOff)) => Self::Stopping,
            (_, Some(_)) => Self::Starting,
            (VmStatus::Error, None) => Self::Failed,
            _ if vm.power.want == WantPower::Off => Self::Stopped,
            _ if vm.paused => Self::Paused,
            _ => Self::Running,
        }
    }

    /// The additional phases that the VM is in.
    pub fn additional(state: &State, vm: &Vm) -> impl Iterator<Item = Self> {
        let of_operation = state.operation_on(vm).map(|operation| match &operation.work {
            Work::Restore(_) => Self::Restoring,
            Work::Job(job) if job.needs_vm_off() => Self::Replacing,
            Work::Job(_) | Work::Mirror(_) | Work::Backup(_) => Self::Copying,
            Work::Migration(_) => Self::Migrating,
        });
        of_operation.into_iter().chain(vm.rescue.map(|_| Self::Rescued))
    }

    /// The name in REST, in refusals and in the manual.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Waiting => "waiting",
            Self::Unplaced => "unplaced",
            Self::Building => "building",
            Self::Starting => "starting",
            Self::Running => "running",
            Self::Paused => "paused",
            Self::Stopping => "stopping",
            Self::Stopped => "stopped",
            Self::Failed => "failed",
            Self::Leaving => "leaving",
            Self::Deleting => "deleting",
            Self::Rescued => "rescued",
            Self::Restoring => "restoring",
            Self::Copying => "copying",
            Self::Replacing => "replacing",
            Self::Migrating => "migrating",
        }
    }
}
