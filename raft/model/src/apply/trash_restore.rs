//! Restores from the trash. A VM returns through a job on the item's node, and a volume through its own record.
//!
//! An item is deleted only when all its disks have arrived, so a restore that fails can be repeated.

use crate::apply::context::{Cx, invalid, not_found, wrong_state};
use crate::apply::described::Described;
use crate::apply::restored_volumes::{prefixed, volume_id};
use crate::command::{CreateLocalVolume, Placement, RestoreTrash};
use crate::records::description::VmDescription;
use crate::records::disk::Disk;
use crate::records::disk_snapshot::{Snapshot, SnapshotState};
use crate::records::node_files::recovered_name;
use crate::records::operation::{
    CopiedDisk, GuestOrigin, Job, Operation, OperationResult, RestoreDisks, Work,
};
use crate::records::trash::{Source, Stage, TrashItem, TrashedDisk};
use crate::records::vm::Vm;
use crate::records::volume::{FileProblem, TrashedFile};
use crate::rules::actions::VmAction;
use crate::rules::names::qualified_name;
use crate::values::codes;
use crate::values::id::{DiskId, NodeId, SnapshotId, TrashId, VmId, VolumeId};
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;

impl Cx<'_> {
    pub(super) fn restore_trash(&mut self, c: &RestoreTrash) -> Result<Outcome, Reason> {
        let is_visible = |item: &&TrashItem| {
            item.keeps
                && item.stage != Stage::Deleting
                && (item.project.is_empty() || item.project == self.actor.project)
        };
        let item = self.state.trash.get(&c.item).filter(is_visible).cloned();
        let item = item.ok_or_else(|| not_found(Kind::Trash, c.item))?;
        match item.stage {
            Stage::Pending => {
                return Err(wrong_state(codes::trash_item_pending(
                    &item.name,
                    &self.name_of_node(item.node),
                )));
            }
            Stage::Restoring => return Err(wrong_state(codes::trash_item_restoring(&item.name))),
            Stage::Stored | Stage::Deleting => {}
        }
        if c.replaces && c.name.is_some() {
            return Err(invalid("name", codes::name_with_replacement()));
        }
        self.all_or_nothing(&mut |cx| {
            let outcome = match item.vm.as_deref() {
                Some(described) if c.replaces && cx.state.vms.contains_key(&described.id) => {
                    cx.restore_over_vm(&item, described)?
                }
                Some(described) if item.root().is_some() && !c.replaces => {
                    cx.restore_as_vm(c, &item, described)?
                }
                _ if c.image.is_some() => return Err(invalid("image", codes::image_for_volumes(&item.name))),
                _ => cx.restore_as_volumes(c, &item)?,
            };
            cx.state.trash.get_mut(&item.id).expect("the item was checked").stage = Stage::Restoring;
            cx.event(Kind::Trash, item.id, &item.name, "restoring", "");
            Ok(outcome)
        })
    }

    /// Undoes the earlier steps of `change` if a later one is refused.
    pub(super) fn all_or_nothing(
        &mut self,
        change: &mut dyn FnMut(&mut Self) -> Result<Outcome, Reason>,
    ) -> Result<Outcome, Reason> {
        let (state, events) = (self.state.clone(), self.events.len());
        change(self).inspect_err(|_| {
            *self.state = state;
            self.events.truncate(events);
        })
    }

    /// Creates a VM. It continues the former one if that is gone, and is otherwise like a clone of it.
    fn restore_as_vm(
        &mut self,
        c: &RestoreTrash,
        item: &TrashItem,
        described: &VmDescription,
    ) -> Result<Outcome, Reason> {
        let former = self.state.vms.get(&described.id);
        if let Some(former) = former.filter(|_| c.name.is_none()) {
            return Err(wrong_state(codes::trashed_vm_exists(
                &qualified_name(&former.project, &former.name),
                &item.id.to_string(),
            )));
        }
        let keeps_identity = former.is_none();
        let id =
            if keeps_identity { described.id } else { VmId(Operation::id_for(item.id.0, self.revision).0) };
        let mut described = described.clone();
        if let Some(image) = c.image {
            described.spec.image = image;
        } else if !self.state.images.contains_key(&described.spec.image) {
            return Err(wrong_state(codes::trashed_vm_lacks_image(&item.name)));
        }
        if self.supports(Feature::BootOptions) {
            described.spec.kernel = c.kernel.or(described.spec.kernel);
            described.spec.initramfs = c.initramfs.or(described.spec.initramfs);
        }
        let size_gib = item.root().map_or(0, |root| root.size_gib).max(described.spec.size.disk_gib);
        described.spec.size.disk_gib = size_gib;
        described.spec.node = described.spec.node.map(|_| item.node);
        let name = c.name.clone().unwrap_or_else(|| described.name.clone());
        let new = Described {
            id,
            name,
            off: c.off || !described.is_on,
            admitted: c.admitted,
            keeps_identity,
            from_top: c.is_reserved && item.from_top && keeps_identity,
        };
        let mut notes = self.create_described(&described, &new)?;
        self.place_on(id, item.node)?;
        let mut vm = self.vm(id)?;
        let mut disks = vec![CopiedDisk { from: described.id.into(), to: id.into(), size_gib }];
        for (disk, volume) in item.volumes() {
            let copy = self.create_volume_for(&mut vm, disk, &volume.name, &volume.serial)?;
            disks.push(CopiedDisk { from: disk.id, to: copy.into(), size_gib: disk.size_gib });
        }
        let has_data = |id: &VolumeId| item.disks.iter().any(|disk| disk.id == DiskId::from(*id));
        for volume in described.spec.volumes.iter().filter(|id| !has_data(id)) {
            notes.extend(self.attach_former_volume(&mut vm, *volume, keeps_identity));
        }
        let snapshots = if keeps_identity { self.take_back_snapshots(&mut vm, item)? } else { Vec::new() };
        notes.extend(self.snapshots_left_out(item, &snapshots));
        vm.clone_of = Some(described.id);
        if keeps_identity {
            self.inherit_backups(&vm);
        }
        let job = RestoreDisks { item: item.id, disks, snapshots, creates_vm: true, former: None, notes };
        self.begin_operation(&mut vm, Work::Job(Job::RestoreTrash(job)));
        let operation = vm.operation.expect("the operation has just begun");
        self.put_vm(vm);
        Ok(Outcome::Operation(operation))
    }

    /// Places a waiting VM on the node that has its files.
    pub(super) fn place_on(&mut self, vm: VmId, node: NodeId) -> Result<(), Reason> {
        self.place_one(&Placement { vm, node, choice: None }).map_err(|reason| match reason {
            Reason::Infeasible { message, .. } => {
                Reason::Limit { message: codes::files_node_refuses(&self.name_of_node(node), &message) }
            }
            other => other,
        })
    }

    fn create_volume_for(
        &mut self,
        vm: &mut Vm,
        disk: &TrashedDisk,
        name: &str,
        serial: &str,
    ) -> Result<VolumeId, Reason> {
        let is_free = |name: &String| self.state.volumes_of(&vm.project).all(|other| other.name != *name);
        let mut names =
            std::iter::once(name.to_owned()).chain((1..).map(|number| prefixed(vm, name, number)));
        let name = names.find(is_free).expect("the number of volumes is limited");
        let id = volume_id(vm.id, &format!("{} {}", disk.id, self.revision));
        let new = [CreateLocalVolume { id, name, size_gib: disk.size_gib, no_backup: disk.has_no_backup() }];
        self.check_volumes_for(vm, &new)?;
        self.create_volumes_for(vm, &new);
        self.await_data(id, serial);
        Ok(id)
    }

    /// Attaches a volume that outlived the VM. Returns a note if that is not possible.
    fn attach_former_volume(&mut self, vm: &mut Vm, id: VolumeId, keeps_identity: bool) -> Option<Message> {
        let Some(volume) = self.state.volumes.get(&id) else { return Some(codes::former_volume_deleted()) };
        let is_here = |disk: &Disk| vm.claim.as_ref().is_some_and(|claim| disk.nodes == [claim.node]);
        let is_free = volume.read_only || self.state.users_of_volume(id).next().is_none();
        let fits = self.state.disk_of_volume(id).is_none_or(is_here) && volume.check_usable().is_ok();
        if keeps_identity && is_free && fits && volume.project == vm.project {
            vm.spec.volumes.push(id);
            return None;
        }
        Some(codes::former_volume_not_attached(&volume.name))
    }

    fn take_back_snapshots(&mut self, vm: &mut Vm, item: &TrashItem) -> Result<Vec<SnapshotId>, Reason> {
        for snapshot in item.snapshots.iter().filter(|snapshot| snapshot.state == SnapshotState::Ready) {
            if !self.state.snapshots.contains_key(&snapshot.id) {
                self.add_ready_snapshot(vm, snapshot.clone())?;
            }
        }
        Ok(vm.snapshots.ids.clone())
    }

    /// Gives a placed VM a snapshot whose files exist already. The caller stores the VM.
    pub(super) fn add_ready_snapshot(&mut self, vm: &mut Vm, snapshot: Snapshot) -> Result<(), Reason> {
        let node = vm.claim.as_ref().expect("the caller has placed the VM").node;
        self.check_snapshot_space(&vm.project, node, snapshot.space_gib())?;
        let image =
            if self.state.images.contains_key(&snapshot.image) { snapshot.image } else { vm.spec.image };
        let snapshot =
            Snapshot { project: vm.project.clone(), node, image, revision: self.revision, ..snapshot };
        self.charge_snapshot(&snapshot);
        vm.snapshots.ids.push(snapshot.id);
        self.state.snapshots.insert(snapshot.id, snapshot);
        Ok(())
    }

    /// Names the snapshots that exist only in the item, and end with it.
    fn snapshots_left_out(&self, item: &TrashItem, restored: &[SnapshotId]) -> Option<Message> {
        let left_out = item.snapshots.iter().filter(|it| {
            it.state == SnapshotState::Ready
                && !restored.contains(&it.id)
                && !self.state.snapshots.contains_key(&it.id)
        });
        let names: Vec<_> = left_out.map(|snapshot| snapshot.name.clone()).collect();
        (!names.is_empty()).then(|| codes::trashed_snapshots_left_out(&names))
    }

    /// Replaces the disks of the VM that the item came from. Its present disks become another item.
    fn restore_over_vm(&mut self, item: &TrashItem, described: &VmDescription) -> Result<Outcome, Reason> {
        let mut vm = self.vm(described.id)?;
        let name = qualified_name(&vm.project, &vm.name);
        if vm.project != self.actor.project {
            return Err(not_found(Kind::Vm, vm.id));
        }
        self.check_action(VmAction::RestoreSnapshot, &vm)?;
        if vm.claim.as_ref().is_none_or(|claim| claim.node != item.node) {
            return Err(wrong_state(codes::trash_item_on_other_node(&name, &self.name_of_node(item.node))));
        }
        let (present, mut disks) = (self.state.local_disks_of(&vm), Vec::new());
        for disk in &item.disks {
            let shown = disk.volume.as_ref().map_or(&vm.name, |volume| &volume.name);
            let target =
                present.iter().find(|target| target.id == disk.id && target.size_gib >= disk.size_gib);
            let target = target
                .ok_or_else(|| wrong_state(codes::trashed_disk_does_not_fit(shown, &disk.size_gib, &name)))?;
            // Skipping the volume would delete its old data together with the item.
            if let Some(volume) =
                self.state.volumes.get(&VolumeId(disk.id.0)).filter(|it| it.refuses_restore())
            {
                return Err(wrong_state(codes::trashed_disk_of_excluded_volume(&volume.name)));
            }
            disks.push(CopiedDisk { from: disk.id, to: disk.id, size_gib: target.size_gib });
        }
        let recorded =
            item.snapshots.iter().map(|snapshot| snapshot.id).filter(|id| vm.snapshots.ids.contains(id));
        let snapshots: Vec<_> = recorded.collect();
        let mut notes = Vec::from_iter(self.snapshots_left_out(item, &snapshots));
        let former = item.root().map(|_| GuestOrigin {
            image: described.spec.image,
            origin: Some(Box::new(described.origin.clone())).filter(|it| **it != Default::default()),
        });
        if former.is_some() && !self.state.images.contains_key(&described.spec.image) {
            notes.push(codes::former_image_deleted());
        }
        let job = RestoreDisks { item: item.id, disks, snapshots, creates_vm: false, former, notes };
        let operation = self.begin_job(&mut vm, Job::RestoreTrash(job));
        self.put_vm(vm);
        Ok(Outcome::Operation(operation))
    }

    /// Records the end of the job. The caller stores the VM.
    pub(super) fn end_trash_job(&mut self, vm: &mut Vm, job: &RestoreDisks, result: &OperationResult) {
        if job.creates_vm {
            self.end_filling(vm, &job.disks, result);
        }
        if *result != OperationResult::Succeeded {
            if let Some(item) = self.state.trash.get_mut(&job.item) {
                item.stage = Stage::Stored;
            }
            return;
        }
        if job.creates_vm {
            let has_own_name = self.state.trash.get(&job.item).is_some_and(|item| item.name == vm.name);
            self.reverse_succession(vm, has_own_name);
        }
        self.discard_item(job.item);
        if let Some(former) = &job.former {
            (vm.origin, vm.restored) = (self.origin_after_revert(vm, former.origin.clone()), None);
            if let Some(image) =
                self.state.images.get(&former.image).filter(|image| image.id != vm.spec.image)
            {
                (vm.spec.image, vm.spec.image_properties) = (image.id, image.properties.clone());
            }
        }
        self.event(Kind::Vm, vm.id, &vm.name, "restored", codes::restored_from_trash());
    }

    /// Makes each disk of the item a volume, or gives a volume its missing file.
    fn restore_as_volumes(&mut self, c: &RestoreTrash, item: &TrashItem) -> Result<Outcome, Reason> {
        let mut first = None;
        for (number, disk) in item.disks.iter().enumerate() {
            let id = match c.replaces {
                true => self.volume_without_file(item, disk)?,
                false => self.create_restored_volume(c, item, disk, number)?,
            };
            let volume = self.state.volumes.get_mut(&id).expect("the volume was checked or created");
            (volume.file.from_trash, volume.revision) =
                (Some(TrashedFile { item: item.id, disk: disk.id }), self.revision);
            first.get_or_insert(id);
        }
        first.map(Outcome::Volume).ok_or_else(|| wrong_state(codes::trash_item_has_no_disk(&item.name)))
    }

    fn volume_without_file(&self, item: &TrashItem, disk: &TrashedDisk) -> Result<VolumeId, Reason> {
        let id = VolumeId(disk.id.0);
        let is_missing = self.state.volumes.get(&id).is_some_and(|volume| {
            volume.project == self.actor.project
                && volume.file.problem == Some(FileProblem::Missing)
                && volume.file.from_trash.is_none()
        });
        let is_here = self.state.disk_of_volume(id).is_some_and(|disk| disk.nodes == [item.node]);
        if is_missing && is_here { Ok(id) } else { Err(wrong_state(codes::nothing_to_replace(&item.name))) }
    }

    fn create_restored_volume(
        &mut self,
        c: &RestoreTrash,
        item: &TrashItem,
        disk: &TrashedDisk,
        number: usize,
    ) -> Result<VolumeId, Reason> {
        let former = disk.volume.as_ref().map_or(&item.name, |volume| &volume.name);
        let name = match &c.name {
            Some(name) if number > 0 => format!("{name}-{}", number + 1),
            Some(name) => name.clone(),
            // A name that Holm made up is not worth a refusal.
            None if *former == recovered_name(disk.id.0) => {
                let is_free =
                    |name: &String| self.state.volumes_of(&self.actor.project).all(|it| it.name != *name);
                let mut names =
                    std::iter::once(former.clone()).chain((2..).map(|number| format!("{former}-{number}")));
                names.find(is_free).expect("the number of volumes is limited")
            }
            None => former.clone(),
        };
        // A volume keeps its id where it can, because snapshots refer to it. The files of a VM must not meet the volume's.
        let keeps_id = item.source == Source::Volumes && !self.state.disks.contains_key(&disk.id);
        let id = VolumeId(if keeps_id { disk.id.0 } else { Operation::id_for(disk.id.0, self.revision).0 });
        self.create_volume_on(
            &CreateLocalVolume { id, name, size_gib: disk.size_gib, no_backup: disk.has_no_backup() },
            item.node,
        )?;
        if let Some(former) = &disk.volume {
            let volume = self.state.volumes.get_mut(&id).expect("the volume has just been created");
            volume.kept_serial = Some(former.serial.clone()).filter(|serial| *serial != volume.serial());
        }
        Ok(id)
    }

    /// Records that a volume no longer waits for its file from the trash, which `has_arrived` or not.
    pub(super) fn end_volume_restore(&mut self, file: TrashedFile, has_arrived: bool) {
        let is_from = |id: TrashId| {
            self.state
                .volumes
                .values()
                .any(|it| it.file.from_trash.is_some_and(|it| it.item == id && it != file))
        };
        let is_last = !is_from(file.item);
        let Some(item) = self.state.trash.get_mut(&file.item) else { return };
        item.disks.retain(|disk| !has_arrived || disk.id != file.disk);
        if is_last {
            item.stage = if item.disks.is_empty() { Stage::Deleting } else { Stage::Stored };
        }
    }
}
