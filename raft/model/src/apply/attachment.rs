//! Attaching volumes to existing VMs, and detaching them. The VM's node applies the change, and a detached volume stays
//! in use until the node has confirmed that the guest no longer has it.

use crate::apply::context::{Cx, check_expected, not_found, wrong_state};
use crate::apply::hold::release_for_volume;
use crate::command::{AttachVolume, DetachVolume};
use crate::records::vm::{AttachedVolume, Vm};
use crate::records::volume::Volume;
use crate::rules::actions::VmAction;
use crate::rules::required_node::required_node;
use crate::values::codes;
use crate::values::id::VolumeId;
use crate::values::limits;
use crate::values::reply::{Kind, Outcome, Reason};

impl Cx<'_> {
    pub(super) fn attach_volume(&mut self, c: &AttachVolume) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        let volume = self.volume_for(&vm, c.volume)?;
        self.check_action(VmAction::Attach, &vm)?;
        if vm.spec.volumes.contains(&volume.id) {
            return Ok(Outcome::Vm(c.vm));
        }
        volume.check_usable().map_err(wrong_state)?;
        self.check_no_other_writer(&volume, Some(vm.id))?;
        if vm.spec.volumes.len() >= limits::VM_VOLUMES_MAX {
            return Err(Reason::Limit {
                message: codes::vm_volumes_limit(&vm.name, &limits::VM_VOLUMES_MAX),
            });
        }
        if !vm.spec.availability.is_pinned() {
            self.check_volume_allows_failover(&vm.spec, "volume", &volume)?;
        }
        self.check_serials_differ("volume", &[&vm.spec.volumes[..], &[volume.id]].concat())?;
        self.check_volume_node(&vm, &volume)?;
        if let Some(disk) = self.state.disk_of_volume(volume.id).filter(|_| !vm.uses_volume(volume.id)) {
            self.check_copies_fit(&vm, &disk.nodes, disk.size_gib)?;
        }
        self.admit(c.admitted)?;
        self.begin_hardware_change(&mut vm);
        vm.spec.volumes.push(volume.id);
        release_for_volume(&mut vm, &volume.name);
        self.place_volumes_of(&vm);
        self.event(Kind::Vm, vm.id, &vm.name, "attaching", codes::of_volume(&volume.name));
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }

    pub(super) fn detach_volume(&mut self, c: &DetachVolume) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        let volume = self.volume_for(&vm, c.volume)?;
        self.check_action(VmAction::Detach, &vm)?;
        if !vm.uses_volume(volume.id) {
            return Err(wrong_state(codes::volume_not_attached(&volume.name, &vm.name)));
        }
        if vm.mirrors(volume.id.into()) {
            self.check_has_current_copy(&vm)?;
        }
        if vm.spec.volumes.contains(&volume.id) {
            self.begin_hardware_change(&mut vm);
            // The node may have attached the volume without having reported that yet.
            if let Some(pending) = vm.pending.as_mut().filter(|pending| !pending.has.has_volume(volume.id)) {
                let size_gib = self.state.disk_of_volume(volume.id).map_or(0, |disk| disk.size_gib);
                pending.has.volumes.push(AttachedVolume { id: volume.id, size_gib });
            }
            vm.spec.volumes.retain(|id| *id != volume.id);
            self.event(Kind::Vm, vm.id, &vm.name, "detaching", codes::of_volume(&volume.name));
            self.put_vm(vm);
            // The new revision makes the volume's node examine the file, whose growth no VM confirms any more.
            self.state.volumes.insert(volume.id, Volume { revision: self.revision, ..volume });
        }
        Ok(Outcome::Vm(c.vm))
    }

    /// A copy of the volume `id`, if it belongs to the VM's project.
    fn volume_for(&self, vm: &Vm, id: VolumeId) -> Result<Volume, Reason> {
        let volume = self.state.volumes.get(&id).filter(|volume| volume.project == vm.project);
        volume.cloned().ok_or_else(|| not_found(Kind::Volume, id))
    }

    /// Checks that a local volume is on the VM's node, or that the VM's node has space for it.
    pub(super) fn check_volume_node(&self, vm: &Vm, volume: &Volume) -> Result<(), Reason> {
        let Some(disk) = self.state.disk_of_volume(volume.id) else { return Ok(()) };
        let claimed = vm.claim.as_ref().map(|claim| claim.node);
        if disk.nodes.is_empty() {
            return claimed.map_or(Ok(()), |node| self.check_node_space(node, disk.size_gib));
        }
        let node = claimed.or_else(|| required_node(self.state, vm)?.node).or(vm.spec.node);
        match node.filter(|node| !disk.nodes.contains(node) && !vm.mirrors(disk.id)) {
            Some(node) => {
                let (there, here) = (self.name_of_node(disk.nodes[0]), self.name_of_node(node));
                Err(wrong_state(codes::volume_on_other_node(&volume.name, &there, &vm.name, &here)))
            }
            None => Ok(()),
        }
    }
}
