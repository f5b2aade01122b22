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
use crate::restore::{BeginRestore, Origin, Restore};
use crate::scheduling::{Requirement, Scheduling, Term, Toleration};
use crate::time::Timestamp;

/// Body of `POST /v1/vms`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateVm {
    /// 1 to 63 of letters, digits, `-`, `_`, `.`; unique within the project.
    pub name: String,
    /// Name or id of a flavor. Without it, `memory_mib` is needed.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub flavor: String,
    /// Number of vCPUs, in place of the flavor's; 1 without a flavor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vcpus: Option<u32>,
    /// Memory, in place of the flavor's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_mib: Option<u64>,
    /// Size of the root disk, in place of the flavor's; without a flavor, as much as the image needs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk_gib: Option<u64>,
    /// Name or id of the image that the VM boots: a kernel or a disk.
    pub image: String,
    /// Name or id of a kernel image that boots the disk instead of the node's firmware.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kernel: Option<String>,
    /// Kernel command line.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cmdline: Option<String>,
    /// Name or id of the only node on which the VM may run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// In a cluster that has cells: name or id of the only cell that may run the VM; the name of the cluster itself for its own
    /// nodes. Any cell if not given, unless the request names a node, server group, VM, volume or network of the cluster itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cell: Option<String>,
    #[serde(default)]
    pub on_no_host: OnNoHost,
    #[serde(default)]
    pub availability: Availability,
    #[serde(default, skip_serializing_if = "is_default")]
    pub disk_loss: DiskLoss,
    #[serde(default, skip_serializing_if = "is_default")]
    pub restart_policy: RestartPolicy,
    /// Order of starts after a boot of the host: lower goes first, equal ones together; from -1000000 to 1000000.
    #[serde(default, skip_serializing_if = "is_default")]
    pub start_order: i32,
    /// Delay after a boot of the host, in seconds after the VMs of lower order have started; at most 3600.
    #[serde(default, skip_serializing_if = "is_default")]
    pub start_delay_s: u32,
    /// Availability zone of the nodes on which the VM may run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub availability_zone: Option<String>,
    /// Demands on the node's labels; all must hold. Each an object, or in short: `disk in (nvme,ssd)`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<Term>)]
    pub node_selector: Vec<Requirement>,
    /// Taints that the VM tolerates.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tolerations: Vec<Toleration>,
    /// Name or id of a server group for the VM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// Names or ids of VMs that must not be on the same host.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub different_host: Vec<String>,
    /// Names or ids of VMs, at least one of which must be on the same host.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub same_host: Vec<String>,
    /// Network that must contain the API address of the host, such as `10.1.0.0/16`; for the filter
    /// `SimpleCidrAffinity`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub near: Option<String>,
    /// Priority: VMs with a higher one are placed first; 0 if not given, from -1000000 to 1000000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<i32>,
    /// Whether the VM may be evicted, and lose its disks, for a VM of higher priority; only if the scheduler's policy
    /// has `preemption` on.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub preemptible: bool,
    /// Names or ids of shared volumes, in the order in which the guest sees them after its root disk.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<String>,
    /// Networks of the VM, in the order in which the guest sees them. The network `default` if this is left out; none
    /// if it is empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub networks: Option<Vec<PortRequest>>,
    /// Ports of the nodes that lead to the VM, the node's port first: `8080:80`, `5353:53/udp`. They belong to the VM's
    /// first network of the kind `nat`.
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
    /// Public SSH keys that may log in if neither `ssh_keys` nor `keypairs` names one and the image is a disk.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub default_ssh_keys: Vec<String>,
    /// User data for the guest's cloud-init, such as `#cloud-config` and YAML; at most 64 KiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user_data: Option<String>,
    /// Gives the VM a host, and leaves it off there until it is started.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub off: bool,
    /// Creates the VM off, with this restore begun.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore: Option<BeginRestore>,
    /// Number of VMs to create, named NAME-1, NAME-2 …; the answer is then a list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 1000)]
    pub count: Option<u32>,
    /// With `count`: creates all records or none, and gives hosts to all VMs at once or to none: if there is room for
    /// only some, all wait or fail, as `on_no_host` says. Once they have hosts, each VM is on its own. No host is
    /// reserved and no VM evicted for them. Otherwise as many VMs are created as the quota allows, and as many run as
    /// there is room for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub atomic: Option<bool>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Answer of `POST /v1/vms` to a request with `count`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CreatedVms {
    /// Created VMs, in the order of their numbers.
    pub items: Vec<Vm>,
    /// VMs that were not created, and why.
    pub refused: Vec<RefusedVm>,
    /// Warnings about the cluster with these VMs; empty when all is well.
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

/// Body of `POST /v1/vms/{vm}/stop`; may be empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct StopVm {
    /// Powers off at once, without asking the guest.
    pub force: bool,
    /// Seconds that the guest gets to shut down; 60 if not given, at most 3600.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout_s: Option<u32>,
}

/// Body of `POST /v1/vms/{vm}/reboot`; may be empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct RebootVm {
    /// Power cycles at once, without asking the guest.
    pub hard: bool,
    /// Seconds that the guest gets to shut down; 60 if not given, at most 3600.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout_s: Option<u32>,
}

/// A virtual machine.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Vm {
    pub id: Uuid,
    pub name: String,
    pub project: String,
    pub status: VmStatus,
    /// Present step of a transitional status.
    pub task_state: Option<TaskState>,
    /// Name of the cell that has the VM; null for a VM of the answering cluster itself, and while a cell is being chosen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cell: Option<String>,
    /// Its move to another cell, under way or failed.
    #[serde(default)]
    pub cell_move: Option<CellMove>,
    /// Whether the VM's cell responds; left out for a VM without a cell. When false, this record is the last known state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cell_up: Option<bool>,
    /// Settings that the VM could not keep in its last move to another cell, one sentence each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub move_changes: Vec<String>,
    /// Name of the node that holds the VM; null while the VM is unplaced.
    pub node: Option<String>,
    pub node_id: Option<u64>,
    /// Whether the VM's node is up. When false, `status` is the last one known.
    pub node_up: Option<bool>,
    /// Hypervisor on the VM's node; a simulated one runs no guest.
    pub hypervisor: Option<Hypervisor>,
    /// Fencing token of the VM's present placement.
    pub epoch: Option<u64>,
    pub flavor: VmFlavor,
    pub image: ImageRef,
    pub kernel: Option<ImageRef>,
    pub cmdline: Option<String>,
    /// Names of the VM's shared volumes, in the order in which the guest sees them after its root disk.
    #[serde(default)]
    pub volumes: Vec<String>,
    /// Network interfaces of the VM, in the order in which the guest sees them.
    #[serde(default)]
    pub ports: Vec<Port>,
    /// Name of the only node on which the operator allowed the VM.
    pub requested_node: Option<String>,
    pub on_no_host: OnNoHost,
    /// Availability that the operator asked for.
    pub availability: Availability,
    /// Availability in force on the VM's node: `failover` only while all processes of the VM are bound to the node's
    /// lease. Null while the VM is unplaced.
    #[serde(default)]
    pub availability_in_force: Option<Availability>,
    #[serde(default)]
    pub disk_loss: DiskLoss,
    #[serde(default)]
    pub restart_policy: RestartPolicy,
    #[serde(default)]
    pub start_order: i32,
    #[serde(default)]
    pub start_delay_s: u32,
    /// Progress of the VM's recovery from a failure, or of its way to another node.
    #[serde(default)]
    pub recovery: Recovery,
    /// The VM's restore from a backup, until it is closed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore: Option<Restore>,
    /// The identity that the VM has taken from a backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
    /// Further demands of the VM on its host.
    #[serde(default)]
    pub scheduling: Scheduling,
    /// How the VM's host was chosen; null if it was never placed.
    #[serde(default)]
    pub decision: Option<Decision>,
    /// Power state that the operator asked for.
    pub power: Power,
    /// Number of power-ons that were asked for.
    pub run: u64,
    /// Why the status is what it is.
    pub fault: Option<Fault>,
    /// Last report of the VM's node about it.
    pub observed: Option<Observed>,
    /// Hosts on which the VM failed to build.
    pub excluded: Vec<HostReason>,
    /// Why hosts refused the VM at the last decision: reasons of 32 at most, with at least one of every filter. The
    /// fault's message counts all.
    pub refusals: Vec<HostReason>,
    /// Next steps against the refusals that still hold; only when this VM alone is read, and has no host.
    #[serde(default)]
    pub advice: Vec<Advice>,
    /// Amounts that the VM holds on its node, by resource class, the VMM's own memory included; empty while it is
    /// unplaced.
    #[serde(default)]
    pub allocations: BTreeMap<String, u64>,
    /// Host CPUs dedicated to the VM, in the order of its vCPUs.
    #[serde(default)]
    pub cpus: Vec<u32>,
    /// Addresses of host PCI devices that the VM has.
    #[serde(default)]
    pub pci_devices: Vec<String>,
    /// Name of the node that is reserved for the VM while it waits; null if there is none.
    #[serde(default)]
    pub reserved_node: Option<String>,
    /// While the VM is unplaced: time since which it waits.
    pub waiting_since: Option<Timestamp>,
    /// While the VM is unplaced: time at which its status becomes ERROR.
    pub build_deadline: Option<Timestamp>,
    pub created_at: Timestamp,
    pub updated_at: Timestamp,
    pub revision: u64,
    /// Only in the first answer to a change of the VM's networks: the published ports that the change closed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub closed_ports: Vec<String>,
    /// Only in the answer to the VM's creation, start or change: warnings about the cluster with this VM.
    #[serde(default)]
    pub warnings: Vec<String>,
}

impl Vm {
    /// The VM's restore, while its disk has not arrived.
    pub fn awaited_restore(&self) -> Option<&Restore> {
        self.restore.as_ref().filter(|restore| restore.awaits_disk)
    }
}

/// The flavor that the VM was made from, with the sizes it had then.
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
    /// Name of the node where the error happened, if on one.
    pub node: Option<String>,
    pub at: Timestamp,
}

/// Last report of a node about a VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Observed {
    pub state: ObservedState,
    /// With `progress`: the present step.
    pub step: Option<String>,
    /// With `failed` and `unknown`: the reason.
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

/// A host that refused or failed a VM, and the reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HostReason {
    pub node: String,
    pub node_id: u64,
    /// The filter that refused, or the step that failed.
    pub by: String,
    pub message: String,
}
