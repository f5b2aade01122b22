//! Lookups of disks, and the space that is stored outside the claims of VMs.

use crate::records::disk::Disk;
use crate::records::vm::{AttachedVolume, Hardware, Vm};
use crate::state::replicated::State;
use crate::values::id::{NodeId, VolumeId};

/// Space that counts against a quota or a node although it is not part of a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredSpace<'a> {
    pub project: Option<&'a String>,
    pub node: Option<NodeId>,
    pub gib: u64,
}

impl State {
    /// The disk of a local volume. A shared volume has none.
    pub fn disk_of_volume(&self, volume: VolumeId) -> Option<&Disk> {
        self.disks.get(&volume.into())
    }

    /// The root disk of `vm`, followed by the disks of its local volumes. This also works before cluster version 6, which has no
    /// stored disk records.
    pub fn local_disks_of(&self, vm: &Vm) -> Vec<Disk> {
        let volumes = vm.spec.volumes.iter().filter_map(|volume| self.disk_of_volume(*volume));
        Disk::root_of(vm).into_iter().chain(volumes.cloned()).collect()
    }

    /// The hardware that the record of `vm` asks for.
    pub fn wanted_hardware(&self, vm: &Vm) -> Hardware {
        let attached = |id: &VolumeId| AttachedVolume {
            id: *id,
            size_gib: self.disk_of_volume(*id).map_or(0, |disk| disk.size_gib),
        };
        let size = vm.spec.size;
        let volumes = vm.spec.volumes.iter().map(attached).collect();
        let interfaces = self.ports_of(vm.id).iter().map(|port| port.mac).collect();
        Hardware {
            vcpus: size.vcpus,
            memory_mib: size.memory_mib,
            disk_gib: size.disk_gib,
            volumes,
            interfaces,
        }
    }

    /// All space outside claims. This reads every record, so it is meant for checks.
    pub fn stored_space(&self) -> Vec<StoredSpace<'_>> {
        let mut spaces = Vec::new();
        for disk in self.disks.values().filter(|disk| !disk.is_root()) {
            let gib = disk.size_gib;
            spaces.push(StoredSpace { project: Some(&disk.project), node: None, gib });
            spaces.extend(disk.nodes.iter().map(|node| StoredSpace {
                project: None,
                node: Some(*node),
                gib,
            }));
        }
        spaces.extend(self.snapshots.values().map(|snapshot| StoredSpace {
            project: Some(&snapshot.project),
            node: Some(snapshot.node),
            gib: snapshot.space_gib(),
        }));
        for vm in self.vms.values() {
            let node = vm.claim.as_ref().map(|claim| claim.node);
            spaces.extend(vm.rescue.map(|rescue| StoredSpace { project: None, node, gib: rescue.disk_gib }));
            let copies = vm.mirror.iter().flat_map(|mirror| &mirror.charged);
            spaces.extend(copies.map(|(node, gib)| StoredSpace {
                project: None,
                node: Some(*node),
                gib: *gib,
            }));
        }
        spaces
    }
}
