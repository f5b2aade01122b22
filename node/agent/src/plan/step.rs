//! The steps that the plan can choose.

use holm_model::operation::Arrival;
use holm_model::vm::{ObservedState, StopMode};
use holm_model::{Epoch, OperationId, Revision};
use holm_vmm::lease::LeaseId;

/// One step for a VM. The worker performs it, observes again and asks for the next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Nothing to do until the record or the host changes.
    Nothing,
    /// Nothing may be done yet; ask again later.
    Wait(&'static str),
    /// Other VMs of this host start first. The worker plans again soon.
    WaitForTurn,
    /// Report the VM to the cluster.
    Report(Report),
    /// Begin a run. `confirm`: only after a linearizable read still asks for it.
    Start { epoch: Epoch, run: u64, confirm: bool },
    /// End the run.
    Stop(StopMode),
    /// Pause the guest for its user.
    Pause { epoch: Epoch, run: u64 },
    /// End the user's pause.
    Resume,
    /// Give the VM the hardware in its record, and report the result.
    Reconfigure(HardwareTarget),
    /// Record on disk whether the epoch may run only under a lease.
    Bind { epoch: Epoch, bound: bool },
    /// End a run whose lease has ended, since its shim did not.
    Enforce,
    /// Bind the run to the lease, so that it ends with it.
    Arm(LeaseId),
    /// Release the run from its lease.
    Disarm,
    /// Mark the epoch released, durably; the next step depends on the record.
    Release(Epoch),
    /// Mark the epoch of a failed build released, only after a linearizable read confirms that it never ran.
    GiveUp { epoch: Epoch, run: u64, reason: String },
    /// The epoch is marked: delete its disks and report the claim as deleted.
    FinishDelete(Epoch),
    /// Report the claim as deleted without touching the directory, which belongs to an orphan.
    Abandon(Epoch),
    /// The epoch is marked and the VM has left: give the claim back. Its disk is deleted once that is applied.
    FinishVacate(Epoch),
    /// The epoch is marked and the VM could not be built here: give the claim back.
    GiveBack { epoch: Epoch, reason: String },
    /// Remove the seal of an epoch that was not handed over, and let its guest continue.
    Unseal { epoch: Epoch, to: Epoch },
    /// Let the guest that has migrated here continue.
    ResumeIncoming { epoch: Epoch, keep_paused: bool },
    /// Report how the VM has arrived. The executor adds the pause that it has measured.
    FinishMigration { operation: OperationId, arrival: Arrival },
    /// End the live migration of a guest that has ended. `restart` requests the next run.
    FailMigration { operation: OperationId, restart: bool },
    /// Remove the last files of a VM that no longer belongs here.
    Forget,
}

/// One record and one state of the guest. Holm tries each of them once, and after that only after a pause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HardwareTarget {
    pub epoch: Epoch,
    pub run: u64,
    pub guest: Guest,
    /// The revision of the pending change. None checks that the run was not started from an outdated record.
    pub change: Option<Revision>,
}

/// The state of the guest, as far as it decides what can be changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guest {
    Running,
    Paused,
    Off,
}

/// The report of one VM to the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    pub epoch: Epoch,
    pub run: u64,
    pub state: ObservedState,
    /// Revision of the availability under which all processes of the VM are bound to the node's lease.
    pub armed_for: Option<Revision>,
    /// A demand that the running VM does not meet.
    pub note: Option<String>,
}
