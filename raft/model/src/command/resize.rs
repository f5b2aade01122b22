//! Commands that resize a VM, and the report with which a node confirms any change of hardware.

use serde::{Deserialize, Serialize};

use crate::records::vm::{Hardware, Obstacle};
use crate::values::id::{Epoch, FlavorId, NodeId, Revision, VmId};
use crate::values::resources::Size;

/// Changes the sizes of a VM. An omitted size comes from the flavor, or keeps its value if there is no flavor.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResizeVm {
    pub vm: VmId,
    pub flavor: Option<FlavorId>,
    pub vcpus: Option<u32>,
    pub memory_mib: Option<u64>,
    pub disk_gib: Option<u64>,
    /// Whether to restart the VM if the running guest cannot take the change.
    pub restart: bool,
    /// Whether the request came through this cluster's top, which has checked its quota.
    pub through_top: bool,
    /// The revision at which N+1 was checked.
    pub admitted: Option<Revision>,
    pub expected: Option<Revision>,
    /// Whether the VM remembers its former size until a user confirms the resize.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_confirmation: bool,
}

/// Sets the size that a top counts for a VM of a cell, until the cell next reports the VM. The top reserves quota in this way
/// before it forwards a resize.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResizeCellVm {
    pub vm: VmId,
    pub size: Size,
    pub expected: Option<Revision>,
}

/// The result of a node's attempt to give a VM the hardware in its record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportHardware {
    pub node: NodeId,
    pub vm: VmId,
    pub epoch: Epoch,
    pub run: u64,
    /// The [`Vm::hardware_revision`](crate::vm::Vm::hardware_revision) of the record that the node applied.
    pub revision: Revision,
    /// Why the change is incomplete. None confirms it.
    pub obstacle: Option<Obstacle>,
    /// With an obstacle, the hardware that the guest has. None if the node could not determine it.
    pub has: Option<Hardware>,
}

/// Forgets the way back from a VM's latest resize or migration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfirmVm {
    pub vm: VmId,
}
