//! The hardware of a VM, and changes to it that the VM's node has not confirmed.

use serde::{Deserialize, Serialize};

use super::Vm;
use crate::records::port::Mac;
use crate::values::codes;
use crate::values::id::{Revision, VolumeId};
use crate::values::message::Message;

/// The parts of a VM's hardware that can change after its creation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hardware {
    pub vcpus: u32,
    pub memory_mib: u64,
    /// The size of the root disk.
    pub disk_gib: u64,
    pub volumes: Vec<AttachedVolume>,
    /// The MACs of the network interfaces.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub interfaces: Vec<Mac>,
}

/// A volume as a guest sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttachedVolume {
    pub id: VolumeId,
    /// Zero for a shared volume, whose size Holm does not manage.
    pub size_gib: u64,
}

/// The difference between a VM's specification and the hardware that its node has confirmed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingHardware {
    /// The revision of the latest change. The node names it in its report.
    pub revision: Revision,
    /// The hardware that the node last confirmed.
    pub has: Hardware,
    /// Why the node cannot finish the change while the guest runs. None until the node has tried.
    pub obstacle: Option<Obstacle>,
    /// Whether the user has allowed one restart to complete the change.
    pub restart: bool,
}

/// A reason why a change of hardware is incomplete.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Obstacle {
    /// An earlier release started the guest.
    StartedByEarlierRelease,
    /// The guest was started with too little headroom.
    NoHeadroom,
    /// A running guest can take memory only in multiples of this size.
    MemoryStep { step_mib: u64 },
    /// A running guest cannot give up vCPUs or memory.
    CannotShrink,
    /// This volume can only be attached or detached while the VM is off.
    VolumeNeedsRestart,
    /// The guest has not released a device.
    GuestKeepsDevice,
    /// The guest can take the change when it is resumed.
    GuestPaused,
    /// The hypervisor or the host reported an error.
    Failed { reason: String },
}

/// The virtual hardware that a VM gets at boot. A VM keeps its profile, because its guest could notice a change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum GuestProfile {
    /// The hardware of VMs that were created before cluster version 6.
    #[default]
    Original,
    /// The original hardware, with headroom for more vCPUs and memory.
    Resizable,
    /// Also an SMBIOS UUID, free page reporting, and queues that scale with the vCPUs.
    Current,
}

impl PendingHardware {
    /// A change at `revision` that the node has not tried yet.
    pub fn new(revision: Revision, has: Hardware) -> Self {
        Self { revision, has, obstacle: None, restart: false }
    }
}

impl Obstacle {
    /// Whether the change must wait for a restart.
    pub fn needs_restart(&self) -> bool {
        !matches!(self, Self::GuestPaused | Self::Failed { .. })
    }

    /// The name of the obstacle in the REST API.
    pub fn code(&self) -> &'static str {
        match self {
            Self::StartedByEarlierRelease => "started_by_earlier_release",
            Self::NoHeadroom => "no_headroom",
            Self::MemoryStep { .. } => "memory_step",
            Self::CannotShrink => "cannot_shrink",
            Self::VolumeNeedsRestart => "volume_needs_restart",
            Self::GuestKeepsDevice => "guest_keeps_device",
            Self::GuestPaused => "guest_paused",
            Self::Failed { .. } => "failed",
        }
    }

    pub fn message(&self) -> Message {
        match self {
            Self::StartedByEarlierRelease => codes::started_by_earlier_release(),
            Self::NoHeadroom => codes::no_headroom(),
            Self::MemoryStep { step_mib } => codes::memory_step(step_mib),
            Self::CannotShrink => codes::guest_cannot_shrink(),
            Self::VolumeNeedsRestart => codes::volume_needs_restart(),
            Self::GuestKeepsDevice => codes::guest_keeps_device(),
            Self::GuestPaused => codes::guest_is_paused(),
            Self::Failed { reason } => reason.as_str().into(),
        }
    }
}

impl Vm {
    /// The revision that a report about the VM's hardware must name to be current.
    pub fn hardware_revision(&self) -> Revision {
        self.pending.as_ref().map_or(self.revision, |pending| pending.revision)
    }
}

impl Hardware {
    pub fn has_volume(&self, volume: VolumeId) -> bool {
        self.volumes.iter().any(|attached| attached.id == volume)
    }
}
