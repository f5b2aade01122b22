//! Local volumes: creating, growing and deleting them, and the reports of their nodes.
//!
//! A volume counts against its project's quota from its creation, and against a node's capacity from the moment it gets
//! that node. Both are released only when the file is gone.

use std::collections::BTreeSet;

use crate::apply::context::{Cx, check_expected, invalid, not_found, some_names, wrong_state};
use crate::command::{
    CreateLocalVolume, CreateVolumeFromImage, DeleteVolume, ReportVolume, ResizeVolume, VolumeReport,
};
use crate::records::disk::{Disk, DiskOwner};
use crate::records::image::ImageKind;
use crate::records::node::Node;
use crate::records::vm::Vm;
use crate::records::volume::{FileProblem, Volume, VolumeFile, VolumeLock};
use crate::rules::actions::VmAction;
use crate::values::codes;
use crate::values::id::{DiskId, NodeId, TrashId, VolumeId};
use crate::values::limits;
use crate::values::reply::{Kind, Outcome, Reason};

impl Cx<'_> {
    pub(super) fn create_local_volume(&mut self, c: &CreateLocalVolume) -> Result<Outcome, Reason> {
        let project = &self.actor.project;
        self.check_project(project)?;
        self.check_new_volumes(project, std::slice::from_ref(c))?;
        self.check_disk_quota(project, c.size_gib)?;
        self.insert_local_volume(project, c);
        Ok(Outcome::Volume(c.id))
    }

    /// Creates a volume of the actor's project for a file that `node` has already.
    pub(super) fn create_volume_on(&mut self, c: &CreateLocalVolume, node: NodeId) -> Result<(), Reason> {
        self.create_volume_in(&self.actor.project, c, node)
    }

    pub(super) fn create_volume_in(
        &mut self,
        project: &str,
        c: &CreateLocalVolume,
        node: NodeId,
    ) -> Result<(), Reason> {
        self.check_project(project)?;
        self.check_new_volumes(project, std::slice::from_ref(c))?;
        self.check_disk_quota(project, c.size_gib)?;
        self.check_node_space(node, c.size_gib)?;
        self.insert_local_volume(project, c);
        self.state.disks.get_mut(&c.id.into()).expect("it was just created").nodes = vec![node];
        self.charge_node(node, c.size_gib);
        Ok(())
    }

    /// Records that the file of a volume is on `node`.
    pub(super) fn move_volume(&mut self, id: VolumeId, node: NodeId) -> Result<(), Reason> {
        let (mut volume, Some(disk)) = self.volume_and_disk(id)? else { return Ok(()) };
        self.check_node_space(node, disk.size_gib)?;
        disk.nodes.iter().for_each(|former| self.release_node(*former, disk.size_gib));
        self.charge_node(node, disk.size_gib);
        (volume.file.problem, volume.file.image) = (None, None);
        volume.file.confirmed_gib = volume.file.confirmed_gib.max(1);
        self.put_local_volume(volume, Disk { nodes: vec![node], ..disk });
        self.separate_series(id);
        Ok(())
    }

    pub(super) fn create_volume_from_image(&mut self, c: &CreateVolumeFromImage) -> Result<Outcome, Reason> {
        let image = self.image_in_reach(&self.actor.project, c.image)?;
        // Only the first release stored qcow2 images that have no raw disk.
        if image.kind != ImageKind::RawDisk && image.disk.is_none() {
            return Err(invalid("image", codes::volume_needs_disk_image(&image.name)));
        }
        let needed_gib = image.disk_bytes().div_ceil(1 << 30);
        if c.volume.size_gib < needed_gib {
            return Err(invalid("size_gib", codes::volume_smaller_than_image(&image.name, &needed_gib)));
        }
        let created = self.create_local_volume(&c.volume)?;
        self.state.volumes.get_mut(&c.volume.id).expect("it was just created").file.image = Some(c.image);
        Ok(created)
    }

    /// Checks that [`Self::create_volumes_for`] may give these volumes to `vm`. If the VM is not stored yet, its own root
    /// disk is counted against the quota too.
    pub(super) fn check_volumes_for(&self, vm: &Vm, volumes: &[CreateLocalVolume]) -> Result<(), Reason> {
        let Some(first) = volumes.first() else { return Ok(()) };
        self.check_new_volumes(&vm.project, volumes)?;
        if vm.spec.volumes.len() + volumes.len() > limits::VM_VOLUMES_MAX {
            return Err(Reason::Limit {
                message: codes::vm_volumes_limit(&vm.name, &limits::VM_VOLUMES_MAX),
            });
        }
        if !vm.spec.availability.is_pinned() && !vm.spec.policies.is_replicated {
            return Err(invalid("volumes", codes::failover_with_local_volume(&first.name)));
        }
        let gib = volumes.iter().map(|volume| volume.size_gib).sum::<u64>();
        let root_gib = if self.state.vms.contains_key(&vm.id) { 0 } else { vm.spec.size.disk_gib };
        self.check_disk_quota(&vm.project, gib + root_gib)?;
        vm.claim.as_ref().map_or(Ok(()), |claim| self.check_node_space(claim.node, gib))
    }

    /// Creates volumes that passed [`Self::check_volumes_for`], and attaches them to `vm`. They get the VM's node now, or
    /// when the VM is placed. The caller stores the VM, and calls `begin_hardware_change` first if the guest may be running.
    pub(super) fn create_volumes_for(&mut self, vm: &mut Vm, volumes: &[CreateLocalVolume]) {
        for volume in volumes {
            self.insert_local_volume(&vm.project, volume);
            vm.spec.volumes.push(volume.id);
        }
        self.place_volumes_of(vm);
    }

    fn check_new_volumes(&self, project: &str, volumes: &[CreateLocalVolume]) -> Result<(), Reason> {
        let (mut names, mut ids) = (BTreeSet::new(), BTreeSet::new());
        for CreateLocalVolume { id, name, size_gib, .. } in volumes {
            limits::name("name", name)?;
            limits::volume_size(*size_gib)?;
            if !names.insert(name) || self.state.volumes_of(project).any(|other| other.name == *name) {
                return Err(Reason::NameTaken { kind: Kind::Volume, name: name.clone() });
            }
            let is_taken =
                self.state.volumes.contains_key(id) || self.state.disks.contains_key(&DiskId::from(*id));
            if is_taken || !ids.insert(id) {
                return Err(invalid("id", codes::id_taken()));
            }
        }
        if self.state.volumes.len() + volumes.len() > limits::CATALOG_MAX {
            return Err(Reason::Limit { message: codes::too_many_volumes(&limits::CATALOG_MAX) });
        }
        Ok(())
    }

    fn insert_local_volume(&mut self, project: &str, c: &CreateLocalVolume) {
        let disk = Disk {
            id: c.id.into(),
            project: project.to_owned(),
            owner: DiskOwner::Volume(c.id),
            size_gib: c.size_gib,
            nodes: Vec::new(),
        };
        let volume = Volume {
            id: c.id,
            project: project.to_owned(),
            name: c.name.clone(),
            path: String::new(),
            read_only: false,
            lock: VolumeLock::None,
            file: VolumeFile::default(),
            kept_serial: None,
            no_backup: c.no_backup,
            created_at: self.at,
            revision: self.revision,
        };
        self.charge_project(project, c.size_gib);
        self.put_local_volume(volume, disk);
        self.event(Kind::Volume, c.id, &c.name, "created", "");
        // A volume from the trash has its earlier id, and with that its series.
        self.separate_series(c.id);
    }

    fn put_local_volume(&mut self, volume: Volume, disk: Disk) {
        self.state.disks.insert(disk.id, disk);
        self.state.volumes.insert(volume.id, Volume { revision: self.revision, ..volume });
    }

    /// Copies of the records of a volume. A shared volume has no disk.
    fn volume_and_disk(&self, id: VolumeId) -> Result<(Volume, Option<Disk>), Reason> {
        let volume = self.state.volumes.get(&id).ok_or_else(|| not_found(Kind::Volume, id))?;
        Ok((volume.clone(), self.state.disk_of_volume(id).cloned()))
    }

    /// Gives the VM's node to its local volumes that have none. The caller has checked the node's capacity.
    pub(super) fn place_volumes_of(&mut self, vm: &Vm) {
        let Some(claim) = &vm.claim else { return };
        let unplaced: Vec<(Volume, Disk)> =
            self.state.unplaced_volumes_of(vm).map(|(volume, disk)| (volume.clone(), disk.clone())).collect();
        for (volume, disk) in unplaced {
            self.charge_node(claim.node, disk.size_gib);
            let node = self.state.nodes[&claim.node].name.clone();
            self.event(Kind::Volume, volume.id, &volume.name, "placed", codes::volume_placed(&node));
            self.put_local_volume(volume, Disk { nodes: vec![claim.node], ..disk });
        }
    }

    pub(super) fn resize_volume(&mut self, c: &ResizeVolume) -> Result<Outcome, Reason> {
        let (volume, disk) = self.volume_and_disk(c.id)?;
        check_expected(c.expected, volume.revision)?;
        let disk = disk.ok_or_else(|| wrong_state(codes::resize_of_shared_volume(&volume.name)))?;
        volume.check_usable().map_err(wrong_state)?;
        limits::volume_size(c.size_gib)?;
        let Some(more_gib) = c.size_gib.checked_sub(disk.size_gib) else {
            return Err(invalid("size_gib", codes::volume_cannot_shrink(&volume.name, &disk.size_gib)));
        };
        if more_gib == 0 {
            return Ok(Outcome::Volume(c.id));
        }
        let user = self.state.users_of_volume(c.id).find(|vm| vm.spec.volumes.contains(&c.id)).cloned();
        if let Some(vm) = &user {
            self.check_action(VmAction::Resize, vm)?;
        }
        self.check_disk_quota(&volume.project, more_gib)?;
        disk.nodes.iter().try_for_each(|node| self.check_node_space(*node, more_gib))?;
        user.iter().try_for_each(|vm| self.check_copies_fit(vm, &disk.nodes, more_gib))?;
        self.admit(c.admitted)?;
        if let Some(mut vm) = user {
            self.begin_hardware_change(&mut vm);
            self.put_vm(vm);
        }
        self.charge_project(&volume.project, more_gib);
        disk.nodes.iter().for_each(|node| self.charge_node(*node, more_gib));
        let message = codes::volume_resized(&disk.size_gib, &c.size_gib);
        self.event(Kind::Volume, c.id, &volume.name, "resized", message);
        self.put_local_volume(volume, Disk { size_gib: c.size_gib, ..disk });
        if let Some(vm) = self.state.mirror_with(c.id.into()).map(|(vm, _)| vm.clone()) {
            self.put_vm(vm);
        }
        Ok(Outcome::Volume(c.id))
    }

    /// Marks a local volume for deletion by its node. A volume without a node is removed at once.
    pub(super) fn delete_volume_data(&mut self, c: &DeleteVolume) -> Result<Outcome, Reason> {
        let (mut volume, disk) = self.volume_and_disk(c.id)?;
        check_expected(c.expected, volume.revision)?;
        let disk =
            disk.ok_or_else(|| invalid("delete_data", codes::shared_volume_keeps_data(&volume.name)))?;
        self.check_volume_unused(&volume)?;
        if disk.nodes.is_empty() {
            self.forget_local_volume(&volume, &disk);
        } else if !volume.file.is_deleting {
            let keeps = !volume.file.awaits_restore;
            disk.nodes.iter().for_each(|node| self.trash_volume(volume.id, *node, keeps));
            volume.file.from_trash.take().into_iter().for_each(|file| self.end_volume_restore(file, false));
            (volume.file.is_deleting, volume.file.problem) = (true, None);
            self.event(Kind::Volume, c.id, &volume.name, "deleting", "");
            self.put_local_volume(volume, disk);
        }
        Ok(Outcome::Volume(c.id))
    }

    /// Ends the restores from an item that gave way before its node knew of them. A volume that they created is removed.
    pub(super) fn abandon_volume_restores(&mut self, item: TrashId) {
        let restores = self.state.volumes.values().filter_map(|it| Some((it.id, it.file.from_trash?)));
        for (id, file) in restores.filter(|(_, file)| file.item == item).collect::<Vec<_>>() {
            let Ok((mut volume, Some(disk))) = self.volume_and_disk(id) else { continue };
            self.end_volume_restore(file, false);
            if volume.file.confirmed_gib == 0 {
                self.forget_local_volume(&volume, &disk);
            } else {
                (volume.file.from_trash, volume.file.problem) = (None, Some(FileProblem::Missing));
                self.put_local_volume(volume, disk);
            }
        }
    }

    fn forget_local_volume(&mut self, volume: &Volume, disk: &Disk) {
        self.event(Kind::Volume, volume.id, &volume.name, "deleted", "");
        disk.nodes.iter().for_each(|node| self.release_node(*node, disk.size_gib));
        self.release_project(&volume.project, disk.size_gib);
        self.state.disks.remove(&disk.id);
        self.state.volumes.remove(&volume.id);
    }

    pub(super) fn report_volume(&mut self, c: &ReportVolume) -> Result<Outcome, Reason> {
        // A node may repeat its report about a volume that is already gone.
        let Ok((mut volume, Some(disk))) = self.volume_and_disk(c.volume) else {
            return Ok(Outcome::Nothing);
        };
        let node = self.state.nodes.get(&c.node).ok_or_else(|| not_found(Kind::Node, c.node))?;
        let is_this_boot = node.report.as_ref().is_some_and(|report| report.boot_id == c.boot_id);
        if !is_this_boot || !disk.nodes.contains(&c.node) {
            return Err(Reason::StaleReport);
        }
        let (node, before) = (node.name.clone(), volume.file.clone());
        let file = &mut volume.file;
        match &c.report {
            VolumeReport::Deleted if file.is_deleting => {
                self.forget_local_volume(&volume, &disk);
                return Ok(Outcome::Volume(c.volume));
            }
            VolumeReport::Present { size_gib } => {
                file.confirmed_gib = file.confirmed_gib.max(*size_gib).clamp(1, disk.size_gib);
                (file.problem, file.image) = (None, None);
                file.from_trash.take().into_iter().for_each(|file| self.end_volume_restore(file, true));
            }
            VolumeReport::Missing if file.confirmed_gib > 0 => file.problem = Some(FileProblem::Missing),
            VolumeReport::Failed { reason } => file.problem = Some(FileProblem::Failed(limits::clip(reason))),
            VolumeReport::Deleted | VolumeReport::Missing => return Err(Reason::StaleReport),
        }
        if volume.file != before {
            match volume.problem(&node) {
                Some(problem) => self.event(Kind::Volume, c.volume, &volume.name, "error", problem),
                None => self.event(Kind::Volume, c.volume, &volume.name, "reported", ""),
            }
            self.put_local_volume(volume, disk);
        }
        Ok(Outcome::Volume(c.volume))
    }

    /// Refuses to remove a node that stores volumes, unless it is down and confirmed to be off.
    pub(super) fn check_no_volumes_on(&self, node: &Node, confirm_node_off: bool) -> Result<(), Reason> {
        let names = some_names(self.single_volumes_on(node.id).map(|(volume, _)| volume.name.as_str()));
        if names.is_empty() || confirm_node_off && !node.up {
            return Ok(());
        }
        Err(wrong_state(codes::node_has_volumes(&node.name, &names)))
    }

    /// Marks the volumes of a node that is being removed as lost, and finishes the deletion of those that were marked.
    pub(super) fn lose_volumes_on(&mut self, node: NodeId, node_name: &str) {
        let stored: Vec<(Volume, Disk)> =
            self.single_volumes_on(node).map(|(volume, disk)| (volume.clone(), disk.clone())).collect();
        for (volume, disk) in stored {
            if volume.file.is_deleting {
                self.forget_local_volume(&volume, &disk);
            } else {
                self.lose_volume(volume.id, node, node_name);
            }
        }
    }

    /// Marks a volume that is recorded on `node` as lost with the node `lost_with`.
    pub(super) fn lose_volume(&mut self, id: VolumeId, node: NodeId, lost_with: &str) {
        let Ok((mut volume, Some(disk))) = self.volume_and_disk(id) else { return };
        self.release_node(node, disk.size_gib);
        (volume.file.problem, volume.file.from_trash) = (Some(FileProblem::Lost(lost_with.to_owned())), None);
        self.event(Kind::Volume, id, &volume.name, "lost", codes::volume_lost(&volume.name, &lost_with));
        self.put_local_volume(volume, Disk { nodes: Vec::new(), ..disk });
    }

    /// The volumes on `node` that have no copy on another node.
    fn single_volumes_on(&self, node: NodeId) -> impl Iterator<Item = (&Volume, &Disk)> {
        self.state
            .volumes_on(node)
            .filter(|(_, disk)| self.state.mirror_with(disk.id).is_none_or(|(vm, _)| !vm.keeps_disks()))
    }
}
