//! A disk that Holm stores on its nodes: the root disk of a VM, or a local volume.

use serde::{Deserialize, Serialize};

use crate::records::vm::Vm;
use crate::values::id::{DiskId, NodeId, VmId, VolumeId};

/// One disk. It has the UUID of its owner.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disk {
    pub id: DiskId,
    pub project: String,
    pub owner: DiskOwner,
    pub size_gib: u64,
    /// The nodes that hold a copy. Empty until the disk is placed.
    pub nodes: Vec<NodeId>,
}

/// The record whose deletion also deletes the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DiskOwner {
    Vm(VmId),
    Volume(VolumeId),
}

impl Disk {
    /// The root disk of `vm`, if it has one.
    pub fn root_of(vm: &Vm) -> Option<Self> {
        (vm.spec.size.disk_gib > 0).then(|| Self {
            id: vm.id.into(),
            project: vm.project.clone(),
            owner: DiskOwner::Vm(vm.id),
            size_gib: vm.spec.size.disk_gib,
            nodes: vm.claim.iter().map(|claim| claim.node).collect(),
        })
    }

    pub fn is_root(&self) -> bool {
        matches!(self.owner, DiskOwner::Vm(_))
    }
}
