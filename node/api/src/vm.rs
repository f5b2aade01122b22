//! The record of a VM, and the requests about it.

mod create;
mod screen;

use std::collections::BTreeMap;

pub use holm_model::names::{split_cell, with_cell};
pub use holm_model::vm::{OnNoHost, TaskState, VmStatus, WantPower as Power};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

pub use self::create::{CreateVm, CreatedVms, RefusedVm};
pub use self::screen::{InsertCd, PendingCd, RunScreen, ScreenStatus};
use crate::cell::CellMove;
use crate::explain::{Advice, Decision};
pub use crate::keep::{
    Availability, DISK_BYTES_PER_S, DISK_IOPS, DiskLoss, EvacuateVm, GuestLimits, PatchVm, PendingMove,
    Readiness, ReadinessStatus, Recovery, RestartPolicy, Smbios,
};
use crate::network::Port;
use crate::node::Hypervisor;
use crate::resize::PendingHardware;
use crate::restore::{Origin, Restore};
use crate::scheduling::Scheduling;
use crate::snapshot::SnapshotSchedule;
use crate::time::Timestamp;

/// Body of `POST /v1/vms/{vm}/stop`. The body can be empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct StopVm {
    /// Powers the VM off immediately, without a guest shutdown.
    pub force: bool,
    /// Seconds to wait for the guest to shut down, at most 3600. The default is 60, or 300 for Windows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout_s: Option<u32>,
}

/// Body of `POST /v1/vms/{vm}/reboot`. The body can be empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct RebootVm {
    /// Power cycles the VM immediately, without a guest shutdown.
    pub hard: bool,
    /// Seconds to wait for the guest to shut down, at most 3600. The default is 60, or 300 for Windows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout_s: Option<u32>,
}

/// Body of `POST /v1/vms/{vm}/rename`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RenameVm {
    /// The new name, which must be unique within the project.
    pub name: String,
}

/// A virtual machine.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Vm {
    pub id: Uuid,
    pub name: String,
    pub project: String,
    pub status: VmStatus,
    /// Current step of a transitional status.
    pub task_state: Option<TaskState>,
    /// The VM's state in the table of allowed actions, such as `running` or `restoring`. Omitted for the VMs of cells in a list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub phase: Option<String>,
    /// The actions that the VM's state and protection allow, such as `stop`. A request can still be refused for another
    /// reason, such as the caller's role or a quota. Omitted together with `phase`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub allowed_actions: Vec<String>,
    /// Whether a user has paused the VM. The status becomes PAUSED when the node has done so.
    #[serde(default)]
    pub pause_requested: bool,
    /// Whether an operation, a drain or a failure has stopped the VM, and Holm will start it again. Omitted if not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub starts_again: bool,
    #[serde(default)]
    pub description: String,
    /// The VM's tags, in sorted order.
    #[serde(default)]
    pub tags: Vec<String>,
    /// Key-value pairs for your own use. The guest does not see them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
    /// Whether requests that delete the VM or overwrite its disks are refused.
    #[serde(default)]
    pub protected: bool,
    /// Name of the VM's cell. Null if the VM runs in this cluster itself, and while a cell is being chosen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cell: Option<String>,
    /// The VM's move to another cell, if it is in progress or has failed.
    #[serde(default)]
    pub cell_move: Option<CellMove>,
    /// Whether the VM's cell is responding. Omitted for a VM without a cell. If false, this record is the last known
    /// state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cell_up: Option<bool>,
    /// `NAME@CELL`, for a VM in a cell. A top before 0.6.0 omits it, and does not accept such names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name_with_cell: Option<String>,
    /// Settings that the VM could not keep in its last move to another cell, one sentence each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub move_changes: Vec<String>,
    /// Name of the node that holds the VM. Null while the VM is unplaced.
    pub node: Option<String>,
    pub node_id: Option<u64>,
    /// Whether the VM's node is up. When false, `status` is the last one known.
    pub node_up: Option<bool>,
    /// Hypervisor on the VM's node. The simulated hypervisor does not run a guest.
    pub hypervisor: Option<Hypervisor>,
    /// Fencing token of the VM's current placement.
    pub epoch: Option<u64>,
    /// The epoch in which the root disk was made, if the VM has migrated with that disk since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk_epoch: Option<u64>,
    pub flavor: VmFlavor,
    /// A change of hardware that the VM's node has not completed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pending: Option<PendingHardware>,
    pub image: ImageRef,
    pub kernel: Option<ImageRef>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub initramfs: Option<ImageRef>,
    /// Whether the guest gets no data for cloud-init.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_seed: bool,
    /// The image that the VM boots during a rescue.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rescue: Option<ImageRef>,
    /// The CD in the first drive, or the installer of a VM without a screen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub iso: Option<ImageRef>,
    /// The CD in the second drive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub second_iso: Option<ImageRef>,
    /// Whether the VM gets a screen, a keyboard, a mouse and two CD drives when it starts.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub screen: bool,
    /// Omitted if the VM is off, or if it neither has nor should have a screen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run_screen: Option<RunScreen>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub usb: Vec<crate::usb::VmUsbDevice>,
    /// The identity that was set explicitly. It applies from the VM's next start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub smbios: Option<Smbios>,
    /// The limits that apply from the VM's next start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limits: Option<GuestLimits>,
    /// For how many seconds a backup is expected to pause the running guest. 0 stands for less than one. Omitted if it is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected_pause_s: Option<u32>,
    /// For how long the guest stood still for its latest snapshot or backup to a repository.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_pause_ms: Option<u64>,
    pub cmdline: Option<String>,
    /// Names of the VM's local and shared volumes, in the order in which they were attached.
    #[serde(default)]
    pub volumes: Vec<String>,
    /// The VM's root disk and local volumes. Omitted if it has none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub disks: Vec<crate::Disk>,
    /// Network interfaces of the VM, in the order in which the guest sees them.
    #[serde(default)]
    pub ports: Vec<Port>,
    /// Name of the node that the operator restricted the VM to.
    pub requested_node: Option<String>,
    pub on_no_host: OnNoHost,
    /// The requested availability.
    pub availability: Availability,
    /// The effective availability on the VM's node. It is `failover` only while all processes of the VM are bound to
    /// the node's lease. Null while the VM is unplaced.
    #[serde(default)]
    pub availability_in_force: Option<Availability>,
    /// The requested number of copies of the VM's disks. Omitted for the VMs of cells in a list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copies: Option<u32>,
    /// The state of the copies. Omitted for a VM that has only one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replication: Option<Box<crate::Replication>>,
    /// When a client last stored a backup of the VM. Omitted if the cluster has no record of one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_backup_at: Option<Timestamp>,
    #[serde(default)]
    pub disk_loss: DiskLoss,
    #[serde(default)]
    pub restart_policy: RestartPolicy,
    #[serde(default)]
    pub start_order: i32,
    #[serde(default)]
    pub start_delay_s: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readiness: Option<Readiness>,
    /// Absent while the check does not run, for example while the VM is off or its node is down.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readiness_status: Option<ReadinessStatus>,
    /// Progress of the VM's recovery from a failure, or of its move to another node.
    #[serde(default)]
    pub recovery: Recovery,
    /// Names of the VM's snapshots, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub snapshots: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshot_schedule: Option<SnapshotSchedule>,
    /// Id of the operation that is running on the VM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation: Option<Uuid>,
    /// The VM's migration to another node, while it is running. It does not change `status`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migration: Option<crate::VmMigration>,
    /// The VM's restore from a backup, until it is closed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore: Option<Restore>,
    /// The identity that the VM has taken from a backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
    /// Present from the loss of the VM's disks until a restore succeeds, or a user gives them up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_disks: Option<Box<crate::backups::LostDisks>>,
    /// The VM's other requirements for its node.
    #[serde(default)]
    pub scheduling: Scheduling,
    /// How the VM's node was chosen. Null if the VM was never placed.
    #[serde(default)]
    pub decision: Option<Decision>,
    /// The requested power state.
    pub power: Power,
    /// Number of requested power-ons.
    pub run: u64,
    /// The reason for the current status.
    pub fault: Option<Fault>,
    /// The node's latest report about the VM.
    pub observed: Option<Observed>,
    /// Nodes on which the VM failed to build.
    pub excluded: Vec<HostReason>,
    /// Up to 32 reasons why nodes refused the VM in the last decision, including at least one per filter. The fault's
    /// message counts all nodes.
    pub refusals: Vec<HostReason>,
    /// Suggested steps to resolve the current refusals. Present only when you read a single VM that has no node.
    #[serde(default)]
    pub advice: Vec<Advice>,
    /// Amounts that the VM holds on its node, by resource class, including the VMM's own memory. Empty while the VM is
    /// unplaced.
    #[serde(default)]
    pub allocations: BTreeMap<String, u64>,
    /// Host CPUs dedicated to the VM, in the order of its vCPUs.
    #[serde(default)]
    pub cpus: Vec<u32>,
    /// Addresses of the host PCI devices that the VM uses.
    #[serde(default)]
    pub pci_devices: Vec<String>,
    /// Name of the node that is reserved for the VM while it waits. Null if there is none.
    #[serde(default)]
    pub reserved_node: Option<String>,
    /// While the VM is unplaced, the time at which it began to wait.
    pub waiting_since: Option<Timestamp>,
    /// While the VM is unplaced, time at which its status becomes ERROR.
    pub build_deadline: Option<Timestamp>,
    pub created_at: Timestamp,
    pub updated_at: Timestamp,
    pub revision: u64,
    /// The published ports that a change of the VM's networks closed. They are returned only in the first response to
    /// that change.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub closed_ports: Vec<String>,
    /// Warnings about the effect of this VM on the cluster. They are returned only when you create, start or change the
    /// VM. A read warns only if the VM's node cannot write its disks or connect it.
    #[serde(default)]
    pub warnings: Vec<String>,
}

impl Vm {
    /// The name for messages and commands: `till@berlin` for a VM in a cell.
    pub fn full_name(&self) -> String {
        self.name_with_cell.as_ref().unwrap_or(&self.name).clone()
    }

    /// The VM's image, its kernel and its initramfs, in the order in which backups list them.
    pub fn images(&self) -> impl Iterator<Item = &ImageRef> {
        [&self.image].into_iter().chain(&self.kernel).chain(&self.initramfs)
    }

    /// Whether the VM waits in the queue because every node has refused it.
    pub fn fits_nowhere(&self) -> bool {
        self.task_state == Some(TaskState::Scheduling) && !self.refusals.is_empty()
    }

    /// The VM's restore, while its disk has not arrived.
    pub fn awaited_restore(&self) -> Option<&Restore> {
        self.restore.as_ref().filter(|restore| restore.awaits_disk)
    }
}

/// The requested sizes of the VM, and the flavor that it was created from or resized to. The name is empty if there is none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct VmFlavor {
    pub id: Uuid,
    pub name: String,
    pub vcpus: u32,
    pub memory_mib: u64,
    pub disk_gib: u64,
}

/// An image, by id and name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ImageRef {
    pub id: Uuid,
    pub name: String,
}

/// An error of a VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Fault {
    pub message: String,
    /// Name of the node on which the error occurred, if any.
    pub node: Option<String>,
    pub at: Timestamp,
    /// The places in the web page for the commands in `message`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub next_actions: Vec<crate::check::NextAction>,
}

/// Last report of a node about a VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Observed {
    pub state: ObservedState,
    /// With `progress`, the current step.
    pub step: Option<String>,
    /// With `failed` and `unknown`, the reason.
    pub reason: Option<String>,
    /// The run of the VM that the report is about.
    pub run: u64,
    pub at: Timestamp,
}

/// State of a VM as its node reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ObservedState {
    Progress,
    Running,
    Paused,
    Stopped,
    GuestOff,
    Failed,
    Unknown,
}

/// A node that refused the VM or failed to build it, and the reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HostReason {
    pub node: String,
    pub node_id: u64,
    /// The filter that refused, or the step that failed.
    pub by: String,
    pub message: String,
}
