//! VMs: the request to create one, and its record.

use std::collections::BTreeMap;

pub use holm_model::vm::{OnNoHost, TaskState, VmStatus, WantPower as Power};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::cell::CellMove;
use crate::explain::{Advice, Decision};
pub use crate::keep::{Availability, DiskLoss, EvacuateVm, PatchVm, PendingMove, Recovery, RestartPolicy};
use crate::network::{Port, PortRequest};
use crate::node::Hypervisor;
use crate::resize::PendingHardware;
use crate::restore::{BeginRestore, Origin, Restore};
use crate::scheduling::{Requirement, Scheduling, Term, Toleration};
use crate::snapshot::SnapshotSchedule;
use crate::time::Timestamp;

/// Body of `POST /v1/vms`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateVm {
    /// A name of 1 to 63 letters, digits, `-`, `_` and `.` that is unique within the project.
    pub name: String,
    /// Name or id of a flavor. If you omit it, `memory_mib` is required.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub flavor: String,
    /// Number of vCPUs, which overrides the flavor. Without a flavor, the default is 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vcpus: Option<u32>,
    /// Memory in MiB, which overrides the flavor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_mib: Option<u64>,
    /// Size of the root disk, which overrides the flavor. Without a flavor, the default is the size that the image
    /// needs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk_gib: Option<u64>,
    /// Name or id of the kernel or disk image that the VM boots. It is required unless you give `iso`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub image: String,
    /// Name or id of an installer's image, instead of `image`. The VM gets an empty root disk of `disk_gib`, and boots the
    /// installer until it is ejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub iso: Option<String>,
    /// Name or id of a kernel image that boots the disk instead of the node's firmware.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kernel: Option<String>,
    /// Name or id of the image that the kernel gets as its initramfs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub initramfs: Option<String>,
    /// Gives the guest no data for cloud-init, so that an existing system keeps its host name, its SSH host keys and its
    /// network settings. SSH keys and the password then reach only a rescue system.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_seed: bool,
    /// Kernel command line.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cmdline: Option<String>,
    /// Name or id of the only node on which the VM may run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// In a cluster with cells, the name or id of the cell that must run the VM. Use the cluster's own name for its own
    /// nodes. If you omit it, any cell can be chosen, unless the request refers to a node, server group, VM, volume or
    /// network of the cluster itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cell: Option<String>,
    #[serde(default)]
    pub on_no_host: OnNoHost,
    /// The default is `pinned`, or `failover` for a VM with two copies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub availability: Option<Availability>,
    /// Number of nodes that store the root disk and the local volumes. The default is 1. With 2, the VM fails over with its
    /// data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 2)]
    pub copies: Option<u32>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub disk_loss: DiskLoss,
    #[serde(default, skip_serializing_if = "is_default")]
    pub restart_policy: RestartPolicy,
    /// Position in the start order after the host boots, from -1000000 to 1000000. Lower values start first, and equal
    /// values start together.
    #[serde(default, skip_serializing_if = "is_default")]
    pub start_order: i32,
    /// After the host boots, the delay in seconds after the VMs with a lower order have started. The maximum is 3600.
    #[serde(default, skip_serializing_if = "is_default")]
    pub start_delay_s: u32,
    /// Availability zone of the nodes on which the VM may run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub availability_zone: Option<String>,
    /// Requirements for the node's labels, all of which must be met. Each is an object or a short form such as
    /// `disk in (nvme,ssd)`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<Term>)]
    pub node_selector: Vec<Requirement>,
    /// Taints that the VM tolerates.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tolerations: Vec<Toleration>,
    /// Name or id of a server group for the VM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// Names or ids of VMs that must not be on the same node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub different_host: Vec<String>,
    /// Names or ids of VMs, at least one of which must be on the same node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub same_host: Vec<String>,
    /// Network that must contain the node's API address, such as `10.1.0.0/16`. It requires the filter
    /// `SimpleCidrAffinity`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub near: Option<String>,
    /// Priority from -1000000 to 1000000. VMs with a higher priority are placed first. The default is 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<i32>,
    /// Whether the VM may be evicted, and lose its disks, for a VM with a higher priority. This has an effect only if
    /// `preemption` is enabled in the scheduler policy.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub preemptible: bool,
    /// Names or ids of local or shared volumes. A local volume that already has a node decides the VM's node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<String>,
    /// Networks of the VM, in the order in which the guest sees them. If you omit this field, the VM gets the network
    /// `default`. An empty list means no network.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub networks: Option<Vec<PortRequest>>,
    /// Node ports to forward to the VM, with the node's port first, such as `8080:80` or `5353:53/udp`. They use the
    /// VM's first `nat` network.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub publish: Vec<String>,
    /// Allows ports that the nodes need themselves: 22, 7460, 7461, 4789/udp and the configured ports of their daemons.
    /// For administrators only.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allow_reserved_ports: bool,
    /// Public SSH keys that may log in, each a line of `authorized_keys`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ssh_keys: Vec<String>,
    /// Names of key pairs that may log in.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub keypairs: Vec<String>,
    /// Public SSH keys to use if the image is a disk and both `ssh_keys` and `keypairs` are empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub default_ssh_keys: Vec<String>,
    /// User data for the guest's cloud-init, such as `#cloud-config` and YAML. The maximum is 64 KiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user_data: Option<String>,
    /// The console password of the image's default user, as a bcrypt or SHA-512 hash, for example from `openssl passwd -6`.
    /// The API never accepts the password itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_hash: Option<String>,
    /// One line of text about the VM, of at most 1024 bytes.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub description: String,
    /// Up to 32 tags. A tag has 1 to 63 bytes, without spaces and commas.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tags: Vec<String>,
    /// Key-value pairs for your own use: up to 64, with up to 255 bytes in a key and in a value. The guest does not see them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
    /// Refuses requests that delete the VM or overwrite its disks.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub protected: bool,
    /// Places the VM on a node without starting it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub off: bool,
    /// Creates the VM powered off and begins this restore.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore: Option<BeginRestore>,
    /// Number of VMs to create, named NAME-1, NAME-2 and so on. The response is then a list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 1000)]
    pub count: Option<u32>,
    /// With `count`, creates and places either all VMs or none. If only some VMs fit, all of them wait or fail,
    /// depending on `on_no_host`. After placement, the VMs are independent. No node is reserved and no VM is evicted
    /// for them. Without `atomic`, Holm creates as many VMs as the quota allows and runs as many as fit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub atomic: Option<bool>,
}

impl Vm {
    /// The VM's image, its kernel and its initramfs, in the order in which backups list them.
    pub fn images(&self) -> impl Iterator<Item = &ImageRef> {
        [&self.image].into_iter().chain(&self.kernel).chain(&self.initramfs)
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Response of `POST /v1/vms` to a request with `count`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CreatedVms {
    /// Created VMs, in the order of their numbers.
    pub items: Vec<Vm>,
    /// VMs that were not created, with the reasons.
    pub refused: Vec<RefusedVm>,
    /// Warnings about the effect of these VMs on the cluster. Empty if there are none.
    #[serde(default)]
    pub warnings: Vec<String>,
    pub revision: u64,
}

/// A VM of a batch that was not created.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RefusedVm {
    pub name: String,
    pub code: crate::problem::Code,
    pub detail: String,
}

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
    /// Whether an operation or a drain has stopped the VM, and will start it again. Omitted if not.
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
    /// The installer that the VM has until it is ejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub iso: Option<ImageRef>,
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
    /// VM.
    #[serde(default)]
    pub warnings: Vec<String>,
}

impl Vm {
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
