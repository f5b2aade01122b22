//! A VM: the record of its specification, its placement and its node's latest report.
//!
//! ```text
//!            CreateVm                PlaceVms               report Running
//!   (none) ───────────► BUILD ───────────────► BUILD ───────────────────────► ACTIVE ◄──────┐
//!                     scheduling   claim(epoch) spawning                     │   │   │      │ start
//!                        ▲  │                     │ Released(BuildFailed)    │   │   │      │
//!                        │  │ no host, or three   │                  paused ◄┘   │   │ off  │
//!                        └──┼── hosts failed ─────┤                              │   └────► SHUTOFF
//!                           ▼                     ▼                 VMM died     ▼
//!                         ERROR ◄──────────────────────────────────────────── ERROR
//!
//!   any ── DeleteVm ──► DELETING ── Released(Deleted), at once where there is no claim ──► (none)
//! ```
//!
//! A claim begins with `PlaceVms` or `HandOver`. It ends only by its own node's `Released` or `HandOver`, by a fence (failover VMs
//! only) or by an operator's statement that the node is off (FENCING.md, rule 1): no status frees it.

mod decision;
mod guest_limits;
mod hardware;
mod hold;
mod lost_data;
mod metadata;
mod observed;
mod power;
mod recovery;
mod rescue;
mod restore;
mod root;
pub(crate) mod screen;
mod spec;
mod unconfirmed;

use serde::{Deserialize, Serialize};
use std::fmt;

use crate::records::disk_snapshot::VmSnapshots;
use crate::records::host_devices::HeldDevices;
use crate::records::migration_facts::KeptWidth;
use crate::records::mirror::Mirror;
use crate::records::readiness::ReadinessRecord;
use crate::values::codes;
use crate::values::defaults::is_default;
use crate::values::id::{
    DiskId, Epoch, GroupId, ImageId, NodeId, OperationId, Revision, Timestamp, VmId, VolumeId,
};
use crate::values::message::Message;
use crate::values::resources::Resources;

pub use self::decision::{Decision, HostReason, RUNNERS_UP_MAX, Reservation, Score};
pub use self::guest_limits::{DISK_BYTES_PER_S, DISK_IOPS, GuestLimits};
pub use self::hardware::{AttachedVolume, GuestProfile, Hardware, Obstacle, PendingHardware};
pub use self::hold::{Hold, MissingPart};
pub use self::lost_data::{LostData, LostRange};
pub use self::metadata::{DESCRIPTION_MAX, TAG_MAX, TAGS_MAX, VmMetadata, check_tag};
pub use self::observed::{Observed, ObservedState};
pub use self::power::{Power, StopMode, WantPower};
pub use self::recovery::{Recovery, Vacate};
pub use self::rescue::Rescue;
pub use self::restore::{
    Completion, Origin, PREDECESSORS_MAX, Predecessor, Restore, RestoreRequest, Restored, RestoredVolume,
    UNKNOWN_DIGEST, Unattended,
};
pub use self::root::RootDisk;
pub use self::spec::{Availability, DiskLoss, OnNoHost, RestartPolicy, VmPolicies, VmSpec};
pub use self::unconfirmed::Unconfirmed;

/// One VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vm {
    pub id: VmId,
    pub project: String,
    /// Unique within the project.
    pub name: String,
    pub spec: VmSpec,
    pub power: Power,
    /// Whether a user wants the guest paused. The status is also PAUSED while Holm pauses the guest to copy its disks.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub paused: bool,
    #[serde(default, skip_serializing_if = "VmMetadata::is_empty")]
    pub metadata: VmMetadata,
    pub status: VmStatus,
    pub task_state: Option<TaskState>,
    /// Why the status is what it is, if that is not plain: the last error, or what the VM waits for.
    pub fault: Option<Fault>,
    pub claim: Option<Claim>,
    /// While the VM migrates: the reservation that the hand-over turns into its claim. The resources include the space of
    /// snapshots and local volumes. A reservation does not allow the VM to run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub destination: Option<Box<Claim>>,
    /// The epoch of the latest hand-over, and the epoch in which the disks that it moved were made. See [`Vm::disk_epoch`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub handed_over: Option<(Epoch, Epoch)>,
    /// The latest report of the node that holds the claim.
    pub observed: Option<Observed>,
    /// Hosts where this VM failed to build, and why. After [`MAX_BUILD_HOSTS`] in a round the VM goes to ERROR; a VM
    /// that failed over is tried on others after a pause, and when there are none left, on all again.
    pub excluded: Vec<HostReason>,
    /// Why hosts refused the VM at the last decision; if there are many, only some are listed and the fault counts all.
    /// Empty once the VM is placed.
    pub refusals: Vec<HostReason>,
    /// While the VM waits: the atomic batch in which it was created, by the id of the batch's first VM. All VMs of the
    /// batch get hosts in one entry, or none does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub batch: Option<VmId>,
    /// While the VM waits: the host that is reserved for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reserved: Option<Reservation>,
    /// How the VM's host was chosen, or that none fitted; none before the first decision.
    #[serde(default)]
    pub decision: Option<Decision>,
    /// While the VM waits unplaced: the beginning of its build time-out.
    pub waiting_since: Option<Timestamp>,
    #[serde(default, skip_serializing_if = "Recovery::is_default")]
    pub recovery: Recovery,
    /// Whether the top of this cluster handed the VM over, and counts it in the project's quota.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub from_top: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub snapshots: VmSnapshots,
    /// The operation that is running on the VM. A VM has at most one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation: Option<OperationId>,
    /// The restore that gave the VM its disk, until it is closed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored: Option<Restored>,
    /// The identity that the VM has taken from a backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Box<Origin>>,
    /// A change of hardware that the VM's node has not confirmed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pending: Option<Box<PendingHardware>>,
    /// While a job fills the disks of a new VM: the VM that it is cloned from, or that had these disks before the trash.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clone_of: Option<VmId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rescue: Option<Rescue>,
    /// The CD in the first drive, or without a screen the installer. Always `None` before cluster version 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub iso: Option<ImageId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub second_iso: Option<ImageId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub screen: Option<Box<screen::ScreenRecord>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mirror: Option<Box<Mirror>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unconfirmed: Option<Box<Unconfirmed>>,
    /// The latest rebuild did not succeed, and nobody has started, stopped or rebooted the VM since.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_failed_rebuild: bool,
    /// Always the default before cluster version 7.
    #[serde(default, skip_serializing_if = "is_default")]
    pub root: RootDisk,
    /// Set by a live migration since cluster version 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kept_width: Option<KeptWidth>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readiness: Option<Box<ReadinessRecord>>,
    pub created_at: Timestamp,
    pub updated_at: Timestamp,
    pub revision: Revision,
}

impl Vm {
    /// The epoch in which the root disk was made. A migration and a mirror keep it, and any other new claim has a new disk.
    pub fn disk_epoch(&self) -> Option<Epoch> {
        let epoch = self.claim.as_ref()?.epoch;
        Some(self.handed_over.filter(|(to, _)| *to == epoch).map_or(epoch, |(_, first)| first))
    }

    /// The VM's entry in [`crate::State::building`], if it has one.
    pub fn building(&self) -> Option<(NodeId, VmId)> {
        let claim = self.claim.as_ref().filter(|_| self.status == VmStatus::Build)?;
        Some((claim.node, self.id))
    }

    /// The volumes for which [`Self::uses_volume`] holds.
    pub fn used_volumes(&self) -> impl Iterator<Item = VolumeId> {
        let confirmed = self.pending.iter().flat_map(|pending| &pending.has.volumes).map(|volume| volume.id);
        self.spec.volumes.iter().copied().chain(confirmed.filter(|id| !self.spec.volumes.contains(id)))
    }

    /// Whether the VM has `volume`, or may still have it open because its detachment is pending.
    pub fn uses_volume(&self, volume: VolumeId) -> bool {
        self.spec.volumes.contains(&volume)
            || self.pending.as_ref().is_some_and(|pending| pending.has.has_volume(volume))
    }

    /// The VM's server group, and the node that its claim is on.
    pub fn seat(&self) -> Option<(GroupId, NodeId)> {
        Some((self.spec.scheduling.group?, self.claim.as_ref()?.node))
    }

    /// The VM's server group, and the node that its reservation is on.
    pub fn reserved_seat(&self) -> Option<(GroupId, NodeId)> {
        Some((self.spec.scheduling.group?, self.destination.as_ref()?.node))
    }

    /// Whether the VM is in the queue, [`crate::State::waiting`].
    pub fn waits(&self) -> bool {
        self.status == VmStatus::Build && self.claim.is_none()
    }

    /// Number of hosts on which the VM failed to build in this round.
    pub fn failed_this_round(&self) -> usize {
        self.excluded.len().saturating_sub(self.recovery.tried_before as usize)
    }

    /// Whether the VM failed to build on so many hosts that the VM is at fault, not they: no other host is tried in
    /// this round.
    pub fn has_spent_its_round(&self) -> bool {
        self.failed_this_round() >= MAX_BUILD_HOSTS
    }

    /// Ends the pause of a guest that is ending or has ended, so that the next boot is not paused.
    pub(crate) fn forget_spent_pause(&mut self) {
        self.paused &= self.power.want == WantPower::On && self.claim.is_some() && self.task_state.is_none();
    }

    /// Clears the failed builds: the VM may be built anywhere, as if it had never been tried.
    pub fn forget_failed_builds(&mut self) {
        self.excluded.clear();
        (self.recovery.tried_before, self.recovery.build_rounds) = (0, 0);
    }
}

impl Vm {
    /// Whether the VM is on, or is off only until a retry.
    pub fn should_run(&self) -> bool {
        self.power.want == WantPower::On || self.recovery.retry_at.is_some()
    }

    /// Whether the VM's claim is a failover claim, which a fence ends.
    pub fn is_failover_in_force(&self) -> bool {
        self.claim.as_ref().is_some_and(|claim| claim.availability == Availability::Failover)
    }

    /// Whether the VM's disks and snapshots outlive its claim, because they are in a mirror.
    pub fn keeps_disks(&self) -> bool {
        self.mirror.as_ref().is_some_and(|mirror| mirror.is_established)
    }

    /// Whether the VM's established mirror contains `disk`.
    pub fn mirrors(&self, disk: DiskId) -> bool {
        self.mirror.as_ref().is_some_and(|mirror| mirror.is_established && mirror.disk(disk).is_some())
    }

    /// Whether a fenced node loses the VM's claim. It keeps a VM that has run, until its mirror has taken over its disks.
    pub fn yields_to_fence(&self) -> bool {
        let has_no_data = matches!(self.status, VmStatus::Build | VmStatus::Deleting);
        self.is_failover_in_force() && (self.mirror.is_none() || self.keeps_disks() || has_no_data)
    }

    /// Whether a fence of its node takes the VM away. A VM that is off stays with its disk until somebody starts it.
    pub fn fails_over(&self) -> bool {
        self.yields_to_fence() && (self.power.want == WantPower::On || self.status == VmStatus::Deleting)
    }

    /// Checks that an operator may move the VM to another node now.
    ///
    /// # Errors
    /// The obstacle, and what would clear it.
    pub fn may_move(&self) -> Result<(), Message> {
        let off = self.power.want == WantPower::Off && self.task_state.is_none();
        let failover = self.is_failover_in_force();
        if self.claim.is_none() {
            return Err(codes::move_unplaced());
        }
        if self.status == VmStatus::Deleting || self.recovery.vacate.is_some() {
            return Err(codes::move_already_leaving());
        }
        if self.recovery.stopped_for.is_some() {
            return Err(codes::move_stopped_by_drain());
        }
        if self.spec.node.is_some() {
            return Err(codes::move_fixed_node());
        }
        if !self.spec.is_movable() {
            return Err(codes::move_loses_disk());
        }
        if !self.snapshots.ids.is_empty() && !self.keeps_disks() {
            return Err(codes::move_loses_snapshots());
        }
        if !off && !failover {
            return Err(codes::move_running_pinned());
        }
        if !off && self.task_state.is_some() {
            return Err(codes::move_busy());
        }
        Ok(())
    }
}

/// Status of a VM, as users see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum VmStatus {
    Build,
    Active,
    Paused,
    Shutoff,
    Error,
    Migrating,
    Deleting,
}

impl VmStatus {
    /// Every status.
    pub const ALL: [Self; 7] = [
        Self::Build,
        Self::Active,
        Self::Paused,
        Self::Shutoff,
        Self::Error,
        Self::Migrating,
        Self::Deleting,
    ];

    /// The status as users write it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Build => "BUILD",
            Self::Active => "ACTIVE",
            Self::Paused => "PAUSED",
            Self::Shutoff => "SHUTOFF",
            Self::Error => "ERROR",
            Self::Migrating => "MIGRATING",
            Self::Deleting => "DELETING",
        }
    }
}

impl fmt::Display for VmStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// The step that a VM is in while its status changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum TaskState {
    Scheduling,
    Spawning,
    PoweringOn,
    PoweringOff,
    Rebooting,
    Deleting,
    /// The VM's run ended, and its restart policy begins the next.
    Restarting,
    /// The VM leaves its node to be placed on another.
    Moving,
}

impl TaskState {
    /// The step as users write it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Scheduling => "scheduling",
            Self::Spawning => "spawning",
            Self::PoweringOn => "powering-on",
            Self::PoweringOff => "powering-off",
            Self::Rebooting => "rebooting",
            Self::Deleting => "deleting",
            Self::Restarting => "restarting",
            Self::Moving => "moving",
        }
    }
}

impl fmt::Display for TaskState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// An error of a VM, with place and time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    pub message: Message,
    pub node: Option<NodeId>,
    pub at: Timestamp,
}

/// A VM's claim on resources of its node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    pub node: NodeId,
    pub epoch: Epoch,
    pub resources: Resources,
    /// CPUs and PCI devices of the host that the VM holds for itself.
    #[serde(default, skip_serializing_if = "HeldDevices::is_empty")]
    pub parts: HeldDevices,
    /// The availability in force: `Failover` only while the VM's run is bound to the node's lease.
    #[serde(default, skip_serializing_if = "Availability::is_pinned")]
    pub availability: Availability,
}

/// Memory that a [`Claim`] holds beside the flavor's: the VMM's own overhead on the host, in MiB.
pub const VMM_OVERHEAD_MIB: u64 = 16;
/// Time that a guest has to answer the power button before it is powered off, unless the user gives another.
pub const DEFAULT_STOP_TIMEOUT_S: u32 = 60;
/// The same for Windows, which may install updates when it shuts down.
pub const WINDOWS_STOP_TIMEOUT_S: u32 = 300;
/// A VM with this tag gets the device for a guest agent at its next start.
pub const GUEST_AGENT_TAG: &str = "guest-agent";
/// A VM that failed to build on this many hosts goes to ERROR, or pauses if it failed over; Nova's `max_attempts`.
pub const MAX_BUILD_HOSTS: usize = 3;
/// A VM that its policy restarted [`RESTARTS_MAX`] times within this long is in a crash loop.
pub const RESTART_WINDOW_MS: u64 = 600_000;
/// Restarts within the window before the VM is reported as a crash loop.
pub const RESTARTS_MAX: u32 = 5;
/// Pause before the first restart; it doubles with each restart, up to [`RESTART_PAUSE_MAX_MS`].
pub const RESTART_PAUSE_MS: u64 = 1_000;
/// Longest pause before a restart.
pub const RESTART_PAUSE_MAX_MS: u64 = 60_000;
/// Longest start-up delay, in seconds.
pub const START_DELAY_S_MAX: u32 = 3_600;
