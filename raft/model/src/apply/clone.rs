//! Clones. One entry creates the VM, places it beside its source and begins the job that copies the disks.
//!
//! Until that job succeeds, the VM has `clone_of`. Its node does not start such a VM. The VM is never placed again, and its
//! volumes are deleted with it.

use crate::apply::context::{Cx, check_expected, not_found, wrong_state};
use crate::apply::described::Described;
use crate::apply::restored_volumes::{prefixed, volume_id};
use crate::command::{CloneVm, CreateLocalVolume, Placement};
use crate::records::description::VmDescription;
use crate::records::disk_snapshot::{Snapshot, SnapshotDisk};
use crate::records::operation::{CloneDisks, CopiedDisk, Job, OperationResult, SourceSnapshot, Work};
use crate::records::vm::{TaskState, Vm, VmStatus, WantPower};
use crate::records::volume::{Volume, serial};
use crate::rules::actions::VmAction;
use crate::rules::holds;
use crate::values::codes;
use crate::values::id::{ImageId, NodeId, SnapshotId, VmId, VolumeId};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;

impl Cx<'_> {
    pub(super) fn clone_vm(&mut self, c: &CloneVm) -> Result<Outcome, Reason> {
        // The creation, the placement and the volumes each have checks of their own, and each needs the step before it.
        self.all_or_nothing(&mut |cx| cx.create_clone(c))
    }

    fn create_clone(&mut self, c: &CloneVm) -> Result<Outcome, Reason> {
        let source = self.vm(c.source)?;
        if source.project != self.actor.project {
            return Err(not_found(Kind::Vm, c.source));
        }
        check_expected(c.expected, source.revision)?;
        self.check_action(VmAction::Clone, &source)?;
        let node = source.claim.as_ref().ok_or_else(|| wrong_state(codes::vm_not_placed(&source.name)))?.node;
        let snapshot = self.source_snapshot(&source, c.snapshot)?;
        let image = snapshot.as_ref().map_or(source.spec.image, |snapshot| snapshot.image);
        let volumes = match &snapshot {
            Some(snapshot) => snapshot.disks.clone(),
            None => self.readable_disks_of(&source)?,
        };
        // The steps below would each name only their own part of the space.
        let volumes_gib: u64 =
            volumes.iter().filter(|disk| disk.volume.is_some()).map(|disk| disk.size_gib).sum();
        if volumes_gib > 0 {
            self.check_disk_quota(&source.project, source.spec.size.disk_gib + volumes_gib)?;
            self.check_node_space(node, source.spec.size.disk_gib + volumes_gib)?;
        }
        let new = Described {
            id: c.id,
            name: c.name.clone(),
            off: c.off,
            admitted: c.admitted,
            keeps_identity: false,
            from_top: false,
        };
        self.create_copy(&self.describe_for_clone(c, &source, image), &new)?;
        self.place_one(&Placement { vm: c.id, node, choice: None }).map_err(|reason| match reason {
            Reason::Infeasible { message, .. } => {
                let node = &self.state.nodes[&node].name;
                Reason::Limit { message: codes::clone_does_not_fit(&source.name, node, &message) }
            }
            other => other,
        })?;
        let mut vm = self.vm(c.id)?;
        let size_gib = source.spec.size.disk_gib;
        let root = (size_gib > 0).then(|| CopiedDisk { from: source.id.into(), to: vm.id.into(), size_gib });
        let mut disks = Vec::from_iter(root);
        for SnapshotDisk { id, volume, size_gib } in volumes {
            let Some(volume) = volume else { continue };
            let kept_serial = snapshot.as_ref().and_then(|snapshot| snapshot.kept_serials.get(&id));
            let copy = self.create_copy_of_volume(&mut vm, VolumeId(id.0), &volume, kept_serial, size_gib)?;
            disks.push(CopiedDisk { from: id, to: copy.into(), size_gib });
        }
        vm.clone_of = Some(source.id);
        self.hold_clone(&mut vm, &source);
        let snapshot = snapshot.map(|Snapshot { id, name, .. }| SourceSnapshot { id, name });
        let job = CloneDisks { source: source.id, source_name: source.name, snapshot, disks };
        self.begin_operation(&mut vm, Work::Job(Job::Clone(job)));
        let operation = vm.operation.expect("the operation has just begun");
        self.put_vm(vm);
        Ok(Outcome::Operation(operation))
    }

    /// The snapshot of `vm` that a job is to read, if the command names one.
    pub(super) fn source_snapshot(
        &self,
        vm: &Vm,
        id: Option<SnapshotId>,
    ) -> Result<Option<Snapshot>, Reason> {
        match id {
            Some(id) if !vm.snapshots.ids.contains(&id) => Err(not_found(Kind::Snapshot, id)),
            _ => id.map(|id| self.ready_snapshot(id)).transpose(),
        }
    }

    /// The local disks of `vm`, unless one of its volumes has lost its data.
    fn readable_disks_of(&self, vm: &Vm) -> Result<Vec<SnapshotDisk>, Reason> {
        let mut volumes = vm.spec.volumes.iter().filter_map(|id| self.state.volumes.get(id));
        volumes.try_for_each(|volume| volume.check_usable().map_err(wrong_state))?;
        Ok(self.state.snapshot_disks_of(vm))
    }

    /// The settings of `source` for a clone whose root disk was made from `image`.
    fn describe_for_clone(&self, c: &CloneVm, source: &Vm, image: ImageId) -> VmDescription {
        let mut described = self.state.describe(source);
        // Clones are often short-lived, and scheduled snapshots would use the project's quota.
        described.snapshot_schedule = None;
        described.has_booted &= !c.runs_user_data;
        if image != source.spec.image {
            let properties = self.state.images.get(&image).map(|image| image.properties.clone());
            (described.spec.image, described.spec.image_properties) = (image, properties.unwrap_or_default());
        }
        described
    }

    /// Gives `clone` a volume for the data of the volume `source`, which may have been deleted since a snapshot.
    fn create_copy_of_volume(
        &mut self,
        clone: &mut Vm,
        source: VolumeId,
        name: &str,
        kept_serial: Option<&String>,
        size_gib: u64,
    ) -> Result<VolumeId, Reason> {
        // The copied guest finds the volume by this number, for example in its fstab.
        let recorded = || kept_serial.cloned().unwrap_or_else(|| serial(source, name));
        let serial = self.state.volumes.get(&source).map_or_else(recorded, Volume::serial);
        // The volumes of an earlier clone with this name may still exist.
        let is_free = |name: &String| self.state.volumes_of(&clone.project).all(|other| other.name != *name);
        let name = (1..).map(|number| prefixed(clone, name, number)).find(is_free);
        let name = name.expect("the number of volumes is limited");
        let id = volume_id(clone.id, &source.to_string());
        let no_backup = self.state.volumes.get(&source).is_some_and(|volume| volume.no_backup);
        let new = [CreateLocalVolume { id, name, size_gib, no_backup }];
        self.check_volumes_for(clone, &new)?;
        self.create_volumes_for(clone, &new);
        self.await_data(id, &serial);
        Ok(id)
    }

    /// Records the end of the job that copies a clone's disks. The caller stores the VM.
    pub(super) fn end_clone_job(&mut self, vm: &mut Vm, job: &CloneDisks, result: &OperationResult) {
        self.end_filling(vm, &job.disks, result);
        if result.may_have_succeeded() {
            self.event(Kind::Vm, vm.id, &vm.name, "cloned", codes::cloned_from(&job.source_name));
        }
    }

    /// Records the end of a job that fills the `disks` of a new VM. The caller stores the VM.
    pub(super) fn end_filling(&mut self, vm: &mut Vm, disks: &[CopiedDisk], result: &OperationResult) {
        if !result.may_have_succeeded() {
            // Another node would give the VM new disks. Everyone who ends a claim forgets a VM with this status.
            if vm.claim.is_none() {
                vm.status = VmStatus::Deleting;
            }
            return;
        }
        let is_copy = vm.clone_of.take() != Some(vm.id);
        if is_copy && vm.spec.size.disk_gib > 0 && self.supports(Feature::IncompleteVms) {
            self.begin_series(vm.id.into(), true);
        }
        if holds::obstacle(self.state, vm).is_some() {
            vm.power.want = WantPower::Off;
        }
        // A VM in BUILD that fails to start is moved to another node, without its disks.
        vm.status = VmStatus::Shutoff;
        if vm.recovery.vacate.is_none() {
            vm.task_state = (vm.power.want == WantPower::On).then_some(TaskState::PoweringOn);
        }
        for disk in disks {
            if let Some(volume) = self.state.volumes.get_mut(&VolumeId(disk.to.0)) {
                (volume.file.confirmed_gib, volume.revision) = (disk.size_gib, self.revision);
                volume.file.awaits_restore = false;
            }
        }
    }

    /// Fails the clones of a VM that has lost its disks with its claim on `node`.
    pub(super) fn fail_clones_of(&mut self, source: VmId, node: NodeId) {
        for operation in self.state.clonings_of(source, node).cloned().collect::<Vec<_>>() {
            let node = self.state.nodes[&node].name.clone();
            self.end_job(&operation, OperationResult::SourceLeftNode { node });
        }
    }
}
