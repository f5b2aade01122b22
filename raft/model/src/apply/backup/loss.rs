//! A VM that has lost its disks awaits its restore. That restore fills the VM's own record, so a failure deletes nothing.

use crate::apply::context::{Cx, check_expected, wrong_state};
use crate::apply::restored_volumes::{check_saved_volumes, volume_id};
use crate::command::{BeginRestore, CreateLocalVolume};
use crate::records::backup::Loss;
use crate::records::operation::RestoreDisks;
use crate::records::trash::{Cause, TrashItem};
use crate::records::vm::{Fault, RestoredVolume, Vm, VmStatus, WantPower};
use crate::records::volume::{Volume, VolumeFile};
use crate::rules::lost_disks::{is_empty, migrated_disk, needs_node};
use crate::rules::required_node::{RequiredNode, required_node};
use crate::values::id::{Revision, VmId, VolumeId};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    /// Records that an operator takes `vm` from the node that has its disks. Call it before the claim ends.
    pub(in crate::apply) fn record_loss(&mut self, vm: &Vm) {
        let is_temporary = vm.clone_of.is_some() || self.state.vault.drill_vms.contains_key(&vm.id);
        if !self.supports(Feature::LostDisks)
            || vm.keeps_disks()
            || vm.status == VmStatus::Deleting
            || is_temporary
        {
            return;
        }
        let had_root =
            self.may_have_data(vm) || vm.claim.is_none() || self.state.awaited_restore(vm).is_some();
        let had_data =
            had_root && vm.spec.size.disk_gib > 0 || self.state.local_volumes_of(vm).next().is_some();
        let first = self.state.vault.lost.get(&vm.id).filter(|loss| loss.had_data).cloned();
        let revision = self.supports(Feature::AwaitedLosses).then_some(self.revision);
        let loss = first.unwrap_or(Loss { at: self.at, had_data, revision, ..Loss::default() });
        self.state.vault.lost.insert(vm.id, Loss { has_new_disk: false, ..loss });
        self.begin_series(vm.id.into(), false);
        if let Some(item) = migrated_disk(self.state, vm).cloned() {
            self.state.trash.insert(item.id, TrashItem { is_newer: true, ..item });
        }
    }

    /// Finds the lost VMs of an upgraded cluster.
    pub(super) fn record_existing_losses(&mut self) {
        let is_loss = |fault: &Fault| {
            fault.node.is_some_and(|node| !self.state.nodes.contains_key(&node))
                || fault.message.as_coded().is_some_and(|coded| coded.code() == "evacuated")
        };
        // A later command may have replaced the fault, but only a VM that had a node can have a backup.
        let was_placed = |vm: &Vm| !vm.waits() && self.state.backups.contains_key(&vm.id);
        let unplaced = self.state.vms.values().filter(|vm| vm.claim.is_none());
        let lost = unplaced.filter(|vm| vm.fault.as_ref().is_some_and(is_loss) || was_placed(vm));
        let lost: Vec<Vm> = lost.cloned().collect();
        lost.iter().for_each(|vm| self.record_loss(vm));
    }

    /// Notes when the stored VM `id` gets a disk in place of its lost one.
    pub(super) fn follow_loss(&mut self, id: VmId) {
        let Some(vm) = self.state.vms.get(&id) else { return };
        let is_on = vm.claim.is_some() && vm.power.want == WantPower::On;
        // Two copies have a root disk from their placement on.
        let has_disk =
            vm.root.exists && (is_on || vm.mirror.is_none()) || is_on && vm.spec.size.disk_gib == 0;
        if is_on {
            for volume in vm.spec.volumes.clone() {
                self.end_volume_loss(volume);
            }
        }
        let Some(had_data) = self.state.vault.lost.get(&id).map(|loss| loss.had_data) else { return };
        if is_on && !had_data {
            self.end_loss(id);
        } else if has_disk && let Some(loss) = self.state.vault.lost.get_mut(&id) {
            loss.has_new_disk = true;
        }
    }

    pub(super) fn end_volume_loss(&mut self, id: VolumeId) {
        if self.state.volumes.get(&id).is_some_and(|it| it.file.lacks_data)
            && let Some(volume) = self.state.volumes.get_mut(&id)
        {
            (volume.file.lacks_data, volume.revision) = (false, self.revision);
        }
    }

    pub(in crate::apply) fn end_loss(&mut self, vm: VmId) {
        self.state.vault.lost.remove(&vm);
    }

    /// Finds the disks that the evacuations of an upgraded cluster have left. Its losses have only their times.
    pub(in crate::apply) fn record_existing_left_disks(&mut self) {
        for item in Vec::from_iter(self.state.trash.values().filter(|item| item.is_left_behind()).cloned()) {
            let loss = item.vm.as_ref().and_then(|vm| self.state.vault.lost.get_mut(&vm.id));
            if let Some(loss) = loss.filter(|loss| loss.at <= item.since) {
                loss.revision = loss.revision.max(Some(item.began));
            }
            self.state.trash.insert(item.id, TrashItem { is_newer: true, ..item });
        }
    }

    /// The node that a VM was evacuated from can return with the lost disk in its trash.
    pub(in crate::apply) fn end_loss_from_trash(&mut self, vm: VmId, job: &RestoreDisks) {
        let cause = self.state.trash.get(&job.item).map(|item| item.cause);
        if job.former.is_some() && matches!(cause, Some(Cause::Left | Cause::Orphan | Cause::Lost)) {
            self.end_loss(vm);
        }
    }

    pub(super) fn accept_loss(&mut self, id: VmId, expected: Option<Revision>) -> Result<Outcome, Reason> {
        let mut vm = self.vm(id)?;
        check_expected(expected, vm.revision)?;
        // A user who gives up the disks has not been shown the missing parts yet.
        if self.state.vault.lost.remove(&id).is_some() {
            self.event(Kind::Vm, id, &vm.name, "loss-accepted", "");
            self.put_vm(vm);
        } else if !std::mem::take(&mut vm.recovery.hold.missing).is_empty() {
            self.event(Kind::Vm, id, &vm.name, "changed", codes::missing_parts_accepted());
            self.put_vm(vm);
        }
        Ok(Outcome::Vm(id))
    }

    /// Begins a restore. A VM without a node is first queued for one.
    pub(in crate::apply) fn begin_restore_in_place(&mut self, c: &BeginRestore) -> Result<Outcome, Reason> {
        let before = self.vm(c.vm)?;
        if !self.supports(Feature::LostDisks) || !needs_node(self.state, &before) {
            return self.begin_restore(c);
        }
        check_expected(c.expected, before.revision)?;
        check_saved_volumes(&c.request.volumes)?;
        self.all_or_nothing(&mut |cx| {
            let mut vm = before.clone();
            cx.queue_for_restore(&mut vm, &c.request.volumes)?;
            cx.put_vm(vm);
            cx.begin_restore(&BeginRestore { expected: None, ..c.clone() })
        })
    }

    fn queue_for_restore(&mut self, vm: &mut Vm, saved: &[RestoredVolume]) -> Result<(), Reason> {
        self.check_runs_nowhere(vm, None)?;
        if is_empty(self.state, vm) {
            self.record_loss(vm);
        }
        for one in saved {
            self.prepare_volume(vm, one, saved)?;
        }
        self.detach_lost_excluded_volumes(vm);
        if let Some(RequiredNode { node: None, reason }) = required_node(self.state, vm) {
            return Err(wrong_state(codes::vm_has_no_node(&vm.name, &reason)));
        }
        (vm.power.want, vm.fault) = (WantPower::Off, None);
        (vm.recovery.failing_over, vm.recovery.lost_host) = (false, None);
        self.reschedule(vm);
        self.outdate_admissions();
        Ok(())
    }

    /// Gives the VM a volume for `one` if its own is lost, or if the cluster state is older than that volume.
    fn prepare_volume(
        &mut self,
        vm: &mut Vm,
        one: &RestoredVolume,
        all: &[RestoredVolume],
    ) -> Result<(), Reason> {
        let state = &*self.state;
        let is_spare = |it: &Volume| {
            it.is_lost() && it.serial() == one.serial && state.users_of_volume(it.id).next().is_none()
        };
        let attached = state.volume_for_restore(vm, one, all).map(|it| (it.id, it.is_lost()));
        let named =
            state.volumes_of(&vm.project).find(|it| it.name == one.name).map(|it| (it.id, is_spare(it)));
        let may_attach = vm.spec.volumes.len() < limits::VM_VOLUMES_MAX
            && (vm.spec.availability.is_pinned() || vm.spec.policies.is_replicated);
        match (attached, named) {
            (Some((id, true)), _) => self.renew_volume(&vm.project, id, one.size_gib),
            (None, Some((id, true))) if may_attach => {
                vm.spec.volumes.push(id);
                self.renew_volume(&vm.project, id, one.size_gib)
            }
            (Some((_, false)), _) => Ok(()),
            // A volume with that name may be on the node that the VM was evacuated from.
            (None, _) => self.add_volume_for(vm, one),
        }
    }

    fn add_volume_for(&mut self, vm: &mut Vm, one: &RestoredVolume) -> Result<(), Reason> {
        let id = volume_id(vm.id, &format!("{}/{}", one.serial, self.revision));
        let new = self.volumes_to_restore(vm, std::slice::from_ref(one));
        let new: Vec<_> = new.into_iter().map(|it| CreateLocalVolume { id, ..it }).collect();
        self.check_volumes_for(vm, &new)?;
        self.create_volumes_for(vm, &new);
        self.keep_serial(id, &one.serial).file.lacks_data = true;
        Ok(())
    }

    /// Makes a lost volume like a new one with at least `size_gib`, which gets its node with its VM.
    fn renew_volume(&mut self, project: &str, id: VolumeId, size_gib: u64) -> Result<(), Reason> {
        limits::volume_size(size_gib)?;
        let mut disk = self.state.disk_of_volume(id).cloned().expect("a lost volume is local");
        if size_gib > disk.size_gib {
            self.check_disk_quota(project, size_gib - disk.size_gib)?;
            self.charge_project(project, size_gib - disk.size_gib);
            disk.size_gib = size_gib;
            self.state.disks.insert(disk.id, disk);
        }
        let volume = self.state.volumes.get_mut(&id).expect("the caller has found it");
        volume.file = VolumeFile { lacks_data: true, ..VolumeFile::default() };
        volume.revision = self.revision;
        self.begin_series(id.into(), false);
        Ok(())
    }
}
