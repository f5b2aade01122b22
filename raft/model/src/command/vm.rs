//! Commands about VMs.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::command::network::NewGuest;
use crate::command::vm_actions::MetadataChange;
use crate::records::flavor::Size;
use crate::records::operation::MigrationRequest;
use crate::records::readiness::Readiness;
use crate::records::scheduling::Scheduling;
use crate::records::smbios::Smbios;
use crate::records::vm::{
    Availability, DiskLoss, GuestLimits, HostReason, ObservedState, OnNoHost, RestartPolicy, Score, StopMode,
    TaskState, VmPolicies, WantPower,
};
use crate::values::id::{BootId, Epoch, FlavorId, ImageId, NodeId, Revision, VmId, VolumeId};
use crate::values::message::Message;

/// Creates a VM: its record is committed first, and the VM is placed afterwards.
///
/// Tests complete it with `..CreateVm::default()`. The product lists every field, so that it cannot drop a new setting.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateVm {
    pub id: VmId,
    pub name: String,
    pub flavor: FlavorId,
    pub image: ImageId,
    #[serde(default)]
    pub kernel: Option<ImageId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub initramfs: Option<ImageId>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_no_seed: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_screen: bool,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub usb: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub smbios: Option<Box<Smbios>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limits: Option<Box<GuestLimits>>,
    /// None gives a new guest one socket, and a restored one the sockets of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub has_one_socket: Option<bool>,
    #[serde(default)]
    pub cmdline: Option<String>,
    #[serde(default)]
    pub node: Option<NodeId>,
    #[serde(default)]
    pub availability: Availability,
    #[serde(default, skip_serializing_if = "is_default")]
    pub policies: VmPolicies,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readiness: Option<Box<Readiness>>,
    #[serde(default)]
    pub on_no_host: OnNoHost,
    #[serde(default, skip_serializing_if = "Scheduling::is_empty")]
    pub scheduling: Scheduling,
    /// The revision at which N+1 was judged to hold with this VM; 0 if it was not judged. Entries from before apply
    /// checked this have no such field, and are admitted as they were then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admitted: Option<Revision>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<VolumeId>,
    /// Sizes that replace the flavor's. A VM without a flavor (whose id is nil then) has only these.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<Size>,
    #[serde(default, skip_serializing_if = "NewGuest::is_default")]
    pub guest: NewGuest,
    /// Whether the top of this cluster hands the VM over, and has counted it in the project's quota.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub from_top: bool,
}

/// Creates several VMs in one entry. `atomic`: all are created or none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateVms {
    pub items: Vec<CreateVm>,
    #[serde(default)]
    pub atomic: bool,
}

/// The leader's decision for waiting VMs. Apply checks each placement again; with `atomic`, all placements hold or none
/// does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlaceVms {
    /// Revision of the sender's `BeginLeadership`.
    pub leadership: Revision,
    pub placements: Vec<Placement>,
    #[serde(default)]
    pub atomic: bool,
}

/// One VM and the node chosen for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Placement {
    pub vm: VmId,
    pub node: NodeId,
    /// How the node was chosen, for the VM's record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub choice: Option<Choice>,
}

/// The state and scores from which the leader chose a host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Choice {
    /// Revision of the state that the leader decided from.
    pub seen: Revision,
    /// Nodes that the leader did not consider, because they might have been dead.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub withheld: BTreeSet<NodeId>,
    pub candidates: u32,
    /// The chosen host first, then the runners-up; empty where none fitted.
    pub scores: Vec<Score>,
    /// Revision of the policy that the leader applied; another policy may be in force when this entry is applied.
    /// Without it, the policy in force then is recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub policy: Option<Revision>,
}

/// States that the leader found no host. The VM's record keeps the reasons; with `give_up`, the VM goes to ERROR.
/// `refusals` may name only some nodes: then `counts` says how many nodes each filter refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoHost {
    /// Revision of the sender's `BeginLeadership`.
    pub leadership: Revision,
    pub vm: VmId,
    pub refusals: Vec<HostReason>,
    pub give_up: bool,
    /// Number of nodes that each filter refused; empty if `refusals` names all of them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub counts: BTreeMap<String, u32>,
    /// The host to reserve for the VM; `None` ends its reservation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reserve: Option<NodeId>,
    /// Lets the VM try the hosts again where it failed to build.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub retry: bool,
    /// The state and scores of this decision, for the VM's record; without them the record keeps the last decision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub choice: Option<Choice>,
    /// Set if the VM waits with its whole atomic batch, which this result is about; the reasons are those of the first
    /// VM that did not fit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub batch: Option<BatchFit>,
    /// Further VMs with the same result: hundreds of equal VMs fit nowhere for one reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub also: Vec<VmId>,
}

/// How many VMs of an atomic batch fit at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BatchFit {
    pub fit: u32,
    pub of: u32,
}

/// Starts, stops or reboots a VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetVmPower {
    pub vm: VmId,
    pub want: WantPower,
    /// With `want: On` on a VM that is on: end the current run and begin the next.
    #[serde(default)]
    pub reboot: bool,
    pub stop: StopMode,
    /// As in [`CreateVm`]: N+1 does not count a VM that is off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admitted: Option<Revision>,
    #[serde(default)]
    pub expected: Option<Revision>,
}

/// Deletes a VM and its disks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteVm {
    pub vm: VmId,
    #[serde(default)]
    pub expected: Option<Revision>,
}

/// Reports the state of a node's VMs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportVms {
    pub node: NodeId,
    pub boot_id: BootId,
    /// Rises with every report of this node, also across daemon restarts of one boot.
    pub sequence: u64,
    pub reports: Vec<VmReport>,
}

/// One VM of a [`ReportVms`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VmReport {
    pub vm: VmId,
    pub epoch: Epoch,
    pub run: u64,
    pub state: ObservedState,
    /// Revision of the availability for which the node has bound this VM to its lease (FENCING.md, rule 12).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub armed_for: Option<Revision>,
    /// A setting that the node could not apply to the running VM, in words for users.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
}

/// States that a node has durably marked an epoch released and will never start it again: the claim ends (FENCING.md,
/// rules 1 and 2).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Released {
    pub node: NodeId,
    pub vm: VmId,
    pub epoch: Epoch,
    pub cause: ReleaseCause,
}

/// Why a node gave a claim back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReleaseCause {
    /// The VM was being deleted and is gone.
    Deleted,
    /// The VM could not be built on this node; another node may try.
    BuildFailed { reason: String },
    /// The VM was to leave this node and has stopped there.
    Vacated,
}

/// Changes the settings of a VM. Fields that are `None` stay as they are.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetVmPolicies {
    pub vm: VmId,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub availability: Option<Availability>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk_loss: Option<DiskLoss>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restart_policy: Option<RestartPolicy>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_order: Option<i32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_delay_s: Option<u32>,
    /// True also sets failover. False also pins the VM, unless the command sets the availability.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_replicated: Option<bool>,
    /// Frees the VM from the node that it was created for.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub any_node: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Box<MetadataChange>>,
    /// Applies from the next start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub has_screen: Option<bool>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub add_usb: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub remove_usb: BTreeSet<String>,
    /// Replaces the identity from the next start. An empty one removes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub smbios: Option<Box<Smbios>>,
    /// Replaces the limits from the next start. Empty ones remove them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limits: Option<Box<GuestLimits>>,
    /// Replaces the readiness check. An empty one removes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readiness: Option<Box<Readiness>>,
    /// As in [`CreateVm`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admitted: Option<Revision>,
    #[serde(default)]
    pub expected: Option<Revision>,
}

/// Makes VMs leave their nodes: for a drain, a VM of greater priority, or a better balance. Each VM is checked on its
/// own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VacateVms {
    /// Revision of the sender's `BeginLeadership`.
    pub leadership: Revision,
    pub vms: Vec<VmId>,
    pub reason: Message,
    pub stop: StopMode,
    /// The node that the VMs prefer. It needs `Feature::FitNodes`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<NodeId>,
}

/// Makes VMs leave a node for a VM of greater priority that fits nowhere (preemption): all of them or none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreemptVms {
    /// Revision of the sender's `BeginLeadership`.
    pub leadership: Revision,
    /// The waiting VM for which the node is reserved.
    pub vm: VmId,
    pub node: NodeId,
    pub victims: Vec<VmId>,
    pub stop: StopMode,
}

/// Moves VMs as an operator asked, for a better balance. Each move is checked on its own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MoveVms {
    pub moves: Vec<Relocation>,
    pub stop: StopMode,
    /// Number of moves in the whole plan, of which these are a part. If set, a move begins only if its node has room
    /// for the VM now. Entries from before this check lack the field, and begin every move.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub planned: Option<u32>,
    /// As in [`CreateVm`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admitted: Option<Revision>,
    /// If set, each move is a migration with these options and with the node of the move.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migration: Option<MigrationRequest>,
    /// The migrations of the plan that must wait for others. The leader begins them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub later: Vec<Relocation>,
}

/// One move of a [`MoveVms`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relocation {
    pub vm: VmId,
    /// Epoch of the placement for which the plan was made.
    pub epoch: Epoch,
    pub to: NodeId,
    /// Improvement of the balance by this move, in millionths; returned in the reply.
    #[serde(default, skip_serializing_if = "is_default")]
    pub gain: u64,
    /// Whether the guest is stopped for its migration. From cluster version 11.
    #[serde(default, skip_serializing_if = "is_default")]
    pub cold: bool,
}

/// Stops pinned VMs because their node is being drained.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StopForDrain {
    /// Revision of the sender's `BeginLeadership`.
    pub leadership: Revision,
    pub vms: Vec<VmId>,
}

/// Begins the next run of a VM after the pause that its restart policy asks for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestartVm {
    /// Revision of the sender's `BeginLeadership`.
    pub leadership: Revision,
    pub vm: VmId,
    /// The run that ended.
    pub run: u64,
}

/// States that a step of a VM took too long: the record says so, and the VM may go to ERROR.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskOverdue {
    /// Revision of the sender's `BeginLeadership`.
    pub leadership: Revision,
    pub vm: VmId,
    pub task_state: TaskState,
    pub run: u64,
}

/// States, by an operator's word, that the VM's node is off: the claim ends, the disk there is lost, and the VM is
/// placed anew (FENCING.md, rule 1).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EvacuateVm {
    pub vm: VmId,
    pub confirm_node_off: bool,
    /// As in [`CreateVm`], since the VM takes room on another node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admitted: Option<Revision>,
    #[serde(default)]
    pub expected: Option<Revision>,
}

/// Takes a VM out of a transitional state by hand. The claim stays as it is; the node's next report moves the
/// status on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResetVmState {
    pub vm: VmId,
    #[serde(default)]
    pub expected: Option<Revision>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Removes a VM's installer, and restarts the VM if it is on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EjectIso {
    pub vm: VmId,
    pub stop: StopMode,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<Revision>,
}
