//! An administrator's decisions about orphans: adopting them, and moving them to the trash.

use uuid::Uuid;

use crate::apply::context::{Cx, invalid, not_found, wrong_state};
use crate::apply::trash_intake::Leaving;
use crate::command::{AdoptOrphan, CreateLocalVolume, DeleteOrphan, TrashContent};
use crate::records::disk_snapshot::{Snapshot, SnapshotDisk, SnapshotState};
use crate::records::node_files::{FoundDisk, Orphan, OrphanKind, OrphanVm, recovered_name};
use crate::records::trash::{Cause, Source, TrashItem};
use crate::records::vm::{Availability, RootDisk, Vm, VmStatus, WantPower};
use crate::rules::actions::VmAction;
use crate::rules::disk_faults::{describe_orphan, is_adoptable, orphan_name};
use crate::rules::names::qualified_name;
use crate::values::id::{DiskId, NodeId, SnapshotId, TrashId, VmId, VolumeId};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn adopt_orphan(&mut self, c: &AdoptOrphan) -> Result<Outcome, Reason> {
        let orphan = self.orphan(c.node, c.orphan)?;
        self.all_or_nothing(&mut |cx| {
            let outcome = match &orphan.kind {
                OrphanKind::Vm(found) if is_adoptable(cx.state, c.node, &orphan) => {
                    cx.adopt_vm(c, &orphan, found)?
                }
                OrphanKind::Vm(_) | OrphanKind::Copy { .. } => {
                    return Err(wrong_state(describe_orphan(cx.state, c.node, &orphan)));
                }
                OrphanKind::Volume => cx.adopt_volume_of_guest(c, &orphan)?,
                OrphanKind::Snapshot { vm } => cx.adopt_snapshot(c, &orphan, *vm)?,
            };
            cx.forget_orphan(c.node, c.orphan);
            Ok(outcome)
        })
    }

    /// Moves the VM's claim to the orphan's node. A running guest keeps its epoch and its run, so it is not interrupted.
    fn adopt_vm(&mut self, c: &AdoptOrphan, orphan: &Orphan, found: &OrphanVm) -> Result<Outcome, Reason> {
        let id = VmId(orphan.id);
        if found.is_foreign && found.run.is_some() {
            return Err(wrong_state(codes::foreign_orphan_runs(&id, &self.name_of_node(c.node))));
        }
        let snapshots = match c.vm.as_deref().filter(|new| new.id == id) {
            _ if self.state.vms.contains_key(&id) => self.withdraw_for_adoption(c, found)?,
            Some(new) => self.create_vm(new).map(|_| Vec::new())?,
            None => return Err(invalid("image", codes::orphan_needs_settings())),
        };
        self.place_on(id, c.node)?;
        let mut vm = self.vm(id)?;
        for volume in
            found.volumes.iter().filter(|volume| !self.state.volumes.contains_key(volume)).collect::<Vec<_>>()
        {
            if let Ok(file) = self.orphan(c.node, volume.0) {
                self.adopt_volume(&vm.project, c.node, &file, None)?;
                vm.spec.volumes.push(*volume);
            }
        }
        snapshots.into_iter().try_for_each(|snapshot| self.add_ready_snapshot(&mut vm, snapshot))?;
        vm.root = RootDisk { exists: vm.spec.size.disk_gib > 0, ..RootDisk::default() };
        (vm.task_state, vm.fault, vm.handed_over) = (None, None, None);
        match (found.run, &mut vm.claim) {
            (Some(run), Some(claim)) => {
                // The node must bind the guest to its lease before a fence may take the VM.
                (claim.epoch, claim.availability) = (found.epoch, Availability::Pinned);
                (vm.status, vm.power.want, vm.power.run) = (VmStatus::Active, WantPower::On, run);
                if let Some(generation) = self.state.generations.last_mut() {
                    generation.adopted.insert(found.epoch);
                }
            }
            _ => {
                (vm.status, vm.power.want) = (VmStatus::Shutoff, WantPower::Off);
                vm.root.adopted_from = Some(found.epoch);
            }
        }
        self.end_loss(id);
        self.event(Kind::Vm, id, &vm.name, "adopted", codes::adopted_on(&self.name_of_node(c.node)));
        self.put_vm(vm);
        Ok(Outcome::Vm(id))
    }

    /// Ends the recorded claim of an orphan's VM, and moves the records of the volumes that its node has. The files of that
    /// claim go to the trash. Returns the snapshots that the orphan has too.
    fn withdraw_for_adoption(&mut self, c: &AdoptOrphan, found: &OrphanVm) -> Result<Vec<Snapshot>, Reason> {
        let mut vm = self.vm(VmId(c.orphan))?;
        self.check_may_adopt(&vm, c.node, found)?;
        let is_elsewhere =
            |id: &VolumeId| self.state.disk_of_volume(*id).is_some_and(|disk| disk.nodes != [c.node]);
        let elsewhere = vm.spec.volumes.iter().copied().filter(is_elsewhere);
        let (moved, absent): (Vec<_>, Vec<_>) = elsewhere.partition(|id| self.orphan(c.node, id.0).is_ok());
        let is_found = |it: &&Snapshot| it.state == SnapshotState::Ready && found.snapshots.contains(&it.id);
        let snapshots: Vec<_> = self.state.snapshots_of(&vm).filter(is_found).cloned().collect();
        if let Some(claim) = vm.claim.clone().filter(|claim| claim.node != c.node) {
            // The administrator may have chosen the wrong files, so these are kept even without a trash.
            let cause = if self.state.policy.trash_ms == 0 { Cause::Lost } else { Cause::Left };
            self.trash_placement(&vm, &claim, &Leaving { cause, keeps: true, volumes: moved.clone() });
        }
        snapshots.iter().for_each(|snapshot| self.forget_snapshot(&mut vm, snapshot.id));
        let own = vm.claim.as_ref().map(|claim| TrashItem::id_of_placement(vm.id, c.node, claim.epoch));
        self.end_claim(&mut vm);
        // A VM has one directory on each node, and on this one it is the orphan's.
        if let Some(id) = own {
            self.state.trash.remove(&id);
        }
        for id in absent {
            vm.spec.volumes.retain(|other| *other != id);
            let name = self.state.volumes[&id].name.clone();
            self.event(
                Kind::Vm,
                vm.id,
                &vm.name,
                "volume-detached",
                codes::former_volume_not_attached(&name),
            );
        }
        for id in moved {
            self.move_volume(id, c.node)?;
            self.forget_orphan(c.node, id.0);
        }
        vm.spec.node = vm.spec.node.map(|_| c.node);
        self.reschedule(&mut vm);
        self.put_vm(vm);
        Ok(snapshots)
    }

    /// The VM must not run anywhere but on `node`.
    fn check_may_adopt(&self, vm: &Vm, node: NodeId, found: &OrphanVm) -> Result<(), Reason> {
        let name = qualified_name(&vm.project, &vm.name);
        if vm.status == VmStatus::Deleting || vm.operation.is_some() || vm.recovery.vacate.is_some() {
            return Err(wrong_state(codes::adoption_while_busy(&name)));
        }
        if vm.mirror.is_some() {
            return Err(wrong_state(codes::adoption_with_copies(&name, &vm.id)));
        }
        let is_off = vm.power.want == WantPower::Off && vm.task_state.is_none();
        if let Some(claim) = vm.claim.as_ref().filter(|claim| claim.node != node && !is_off) {
            return Err(wrong_state(codes::adoption_needs_vm_off(&name, &self.name_of_node(claim.node))));
        }
        if found.run.is_none() { self.check_runs_nowhere(vm, Some(node)) } else { Ok(()) }
    }

    /// Adopts a volume, and attaches it to the VM whose guest has it open.
    fn adopt_volume_of_guest(&mut self, c: &AdoptOrphan, orphan: &Orphan) -> Result<Outcome, Reason> {
        let id = VolumeId(orphan.id);
        let user = self
            .state
            .files
            .get(&c.node)
            .and_then(|files| self.state.vms.get(files.unrecorded_users.get(&id)?));
        let user = user.filter(|vm| vm.claim.as_ref().is_some_and(|claim| claim.node == c.node)).cloned();
        let project = user.as_ref().map_or(&self.actor.project, |vm| &vm.project).clone();
        self.adopt_volume(&project, c.node, orphan, c.name.as_ref())?;
        if let Some(mut vm) =
            user.filter(|vm| !vm.uses_volume(id) && self.state.volumes[&id].project == vm.project)
        {
            self.check_action(VmAction::Attach, &vm)?;
            vm.spec.volumes.push(id);
            self.put_vm(vm);
        }
        Ok(Outcome::Volume(id))
    }

    fn adopt_volume(
        &mut self,
        project: &str,
        node: NodeId,
        orphan: &Orphan,
        name: Option<&String>,
    ) -> Result<(), Reason> {
        let id = VolumeId(orphan.id);
        if let Some(known) = self.state.volumes.get(&id) {
            let is_elsewhere = |vm: &Vm| vm.claim.as_ref().is_some_and(|claim| claim.node != node);
            let has_file =
                known.file.confirmed_gib > 0 && known.file.problem.is_none() || known.file.is_deleting;
            if has_file || !known.is_local() || self.state.users_of_volume(id).any(is_elsewhere) {
                return Err(wrong_state(codes::orphan_volume_has_record(
                    &known.name,
                    &id.to_string(),
                    &self.name_of_node(node),
                )));
            }
            self.move_volume(id, node)?;
        } else {
            let is_free = |name: &&String| self.state.volumes_of(project).all(|other| other.name != **name);
            let serial = orphan.name.as_ref().filter(|serial| limits::name("name", serial).is_ok());
            let name = name.or(serial.filter(is_free)).cloned().unwrap_or_else(|| recovered_name(id.0));
            let size_gib = orphan.disks.first().map_or(1, |disk| disk.size_gib.max(1));
            self.create_volume_in(
                project,
                &CreateLocalVolume { id, name, size_gib, no_backup: false },
                node,
            )?;
            let volume = self.state.volumes.get_mut(&id).expect("the volume has just been created");
            volume.kept_serial = serial.cloned().filter(|serial| *serial != volume.serial());
            volume.file.confirmed_gib = size_gib;
        }
        self.forget_orphan(node, id.0);
        Ok(())
    }

    fn adopt_snapshot(&mut self, c: &AdoptOrphan, orphan: &Orphan, vm: VmId) -> Result<Outcome, Reason> {
        let (id, mut vm) = (SnapshotId(orphan.id), self.vm(vm)?);
        let is_here = vm.claim.as_ref().is_some_and(|claim| claim.node == c.node);
        if !is_here
            || vm.operation.is_some()
            || vm.status == VmStatus::Deleting
            || self.state.snapshots.contains_key(&id)
        {
            return Err(wrong_state(codes::adoption_while_busy(&qualified_name(&vm.project, &vm.name))));
        }
        let name = c.name.clone().unwrap_or_else(|| recovered_name(id.0));
        limits::name("name", &name)?;
        if self.is_snapshot_name_taken(&vm, &name) {
            return Err(Reason::NameTaken { kind: Kind::Snapshot, name });
        }
        let kept_serial = |disk: &FoundDisk| {
            Some((disk.id, self.state.volumes.get(&VolumeId(disk.id.0))?.kept_serial.clone()?))
        };
        let snapshot = Snapshot {
            id,
            project: vm.project.clone(),
            vm: vm.id,
            name,
            node: c.node,
            state: SnapshotState::Ready,
            disks: self.snapshot_disks(vm.id, &orphan.disks),
            kept_serials: orphan.disks.iter().filter_map(kept_serial).collect(),
            shared_volumes: Vec::new(),
            image: vm.spec.image,
            origin: vm.origin.clone(),
            data_bytes: orphan.data_bytes,
            paused_ms: 0,
            is_scheduled: false,
            created_at: self.at,
            revision: self.revision,
        };
        self.add_ready_snapshot(&mut vm, snapshot)?;
        self.put_vm(vm);
        Ok(Outcome::Snapshot(id))
    }

    /// The disks of a snapshot that has only files.
    fn snapshot_disks(&self, vm: VmId, found: &[FoundDisk]) -> Vec<SnapshotDisk> {
        let name = |id: DiskId| {
            self.state.volumes.get(&VolumeId(id.0)).map_or(recovered_name(id.0), |it| it.name.clone())
        };
        let disk = |&FoundDisk { id, size_gib }: &FoundDisk| SnapshotDisk {
            id,
            volume: (id.0 != vm.0).then(|| name(id)),
            size_gib,
        };
        let mut disks: Vec<_> = found.iter().map(disk).collect();
        disks.sort_by_key(|disk| disk.volume.is_some());
        disks
    }

    pub(super) fn delete_orphan(&mut self, c: &DeleteOrphan) -> Result<Outcome, Reason> {
        let orphan = self.orphan(c.node, c.orphan)?;
        let name = orphan_name(self.state, &orphan).map_or_else(|| recovered_name(orphan.id), str::to_owned);
        let (vm, fresh) = (VmId(orphan.id), TrashItem::id_of_copy(VmId(orphan.id), c.node, self.revision));
        let has_user = self
            .state
            .files
            .get(&c.node)
            .is_some_and(|it| it.unrecorded_users.contains_key(&VolumeId(orphan.id)));
        let claim = self.state.vms.get(&vm).and_then(|vm| vm.claim.as_ref());
        let is_claimed = |epoch| claim.is_some_and(|claim| (claim.node, claim.epoch) == (c.node, epoch));
        let (id, source, snapshots): (TrashId, _, _) = match orphan.kind {
            OrphanKind::Vm(found) if found.run.is_some() && !c.force => {
                return Err(wrong_state(codes::orphan_is_running(&name)));
            }
            OrphanKind::Vm(found) if is_claimed(found.epoch) => {
                return Err(wrong_state(codes::orphan_is_claimed(&name, &vm, &self.name_of_node(c.node))));
            }
            OrphanKind::Vm(OrphanVm { epoch, snapshots, .. }) => {
                (TrashItem::id_of_placement(vm, c.node, epoch), Source::Placement { vm, epoch }, snapshots)
            }
            OrphanKind::Copy { began } => {
                (TrashItem::id_of_copy(vm, c.node, began), Source::Copy { vm, began }, Vec::new())
            }
            OrphanKind::Volume if has_user => return Err(wrong_state(codes::orphan_volume_in_use(&name))),
            OrphanKind::Volume => (fresh, Source::Volumes, Vec::new()),
            OrphanKind::Snapshot { vm } => {
                (fresh, Source::Snapshot { vm, snapshot: SnapshotId(orphan.id) }, Vec::new())
            }
        };
        let item = self.item_of_files(c.node, source, &TrashContent { id, disks: orphan.disks, snapshots });
        self.record_trash(TrashItem { name: name.clone(), ..item });
        self.forget_orphan(c.node, c.orphan);
        self.event(Kind::Node, c.node, &self.name_of_node(c.node), "orphan-deleted", name);
        Ok(Outcome::Nothing)
    }

    fn orphan(&self, node: NodeId, id: Uuid) -> Result<Orphan, Reason> {
        let orphan = self.state.files.get(&node).and_then(|files| files.orphan(id));
        orphan.cloned().ok_or_else(|| not_found(Kind::Orphan, id))
    }

    fn forget_orphan(&mut self, node: NodeId, id: Uuid) {
        if let Some(files) = self.state.files.get_mut(&node) {
            files.orphans.retain(|orphan| orphan.id != id);
        }
    }
}
