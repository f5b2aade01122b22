//! Restores: a VM stays off from the beginning of its restore until its node reports the disk.

use crate::apply::context::{Cx, check_expected, invalid, wrong_state};
use crate::apply::restore_completion::check_completion;
use crate::apply::restored_volumes::check_saved_volumes;
use crate::command::{BeginRestore, CancelOperation, CloseRestore};
use crate::records::operation::{Operation, OperationResult, Work};
use crate::records::vm::{
    PREDECESSORS_MAX, Restore, RestoreRequest, Restored, UNKNOWN_DIGEST, Vm, VmStatus, WantPower,
};
use crate::rules::actions::VmAction;
use crate::values::codes;
use crate::values::defaults::is_default;
use crate::values::id::DiskId;
use crate::values::limits;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::secret::Digest;

/// Longest time of a backup, in bytes.
const TAKEN_AT_MAX: usize = 64;

impl Cx<'_> {
    pub(super) fn begin_restore(&mut self, c: &BeginRestore) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        check_request(&c.request)?;
        self.check_takes_restore(vm.clone(), &c.request)?;
        self.provide_volumes(&mut vm, &c.request.volumes)?;
        let created_vm = self.state.awaited_restore(&vm).is_some_and(|(_, restore)| restore.created_vm);
        // Otherwise the end of the drain would start the VM.
        vm.recovery.stopped_for = None;
        self.open_restore(&mut vm, &c.request, created_vm);
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }

    /// Checks the VM as it will be after any stop that the request includes.
    fn check_takes_restore(&self, mut vm: Vm, request: &RestoreRequest) -> Result<(), Reason> {
        if request.stops_vm() {
            (vm.power.want, vm.task_state) = (WantPower::Off, None);
        }
        self.check_action(VmAction::Restore, &vm)?;
        if vm.status == VmStatus::Deleting {
            return Err(wrong_state(codes::vm_being_deleted(&vm.name)));
        }
        if vm.power.want == WantPower::On || vm.task_state.is_some() && vm.status != VmStatus::Build {
            return Err(wrong_state(codes::restore_needs_vm_off(&vm.name)));
        }
        Ok(())
    }

    /// Begins or continues the operation for a checked request. The caller stores the VM.
    pub(super) fn open_restore(&mut self, vm: &mut Vm, request: &RestoreRequest, created_vm: bool) {
        let lost_disk = self.state.awaited_restore(vm).is_some_and(|(_, restore)| restore.lost_disk);
        let work =
            Work::Restore(Restore { request: request.clone(), created_vm, lost_disk, losses: Vec::new() });
        let awaited =
            self.state.awaited_restore(vm).filter(|(_, awaited)| request.continues(&awaited.request));
        if let Some(id) = awaited.map(|(operation, _)| operation.id) {
            self.change_operation(id).work = work;
        } else {
            vm.restored = None;
            let was_stopped = self.state.awaited_restore(vm).is_some_and(|(earlier, _)| earlier.starts_vm);
            self.begin_operation(vm, work);
            self.inherit_start(vm, was_stopped);
            self.event(Kind::Vm, vm.id, &vm.name, "restoring", codes::restoring_from(&request.source));
        }
        if let Some(id) = vm.operation.filter(|_| request.stops_vm()) {
            self.stop_for_operation(vm, id);
        }
        // This ends an earlier restore that still waits for the VM's start.
        self.follow_restored_vm(vm);
        if let Some(profile) = request.profile.filter(|_| created_vm) {
            vm.spec.profile = profile;
        }
        if !request.has_disks() {
            self.finish_restore(vm);
        }
    }

    /// Records the disks of the VM's restore, if it has one, and gives the VM their identity. The caller stores the VM.
    pub(super) fn finish_restore(&mut self, vm: &mut Vm) {
        let Some((operation, restore)) = self.state.awaited_restore(vm) else { return };
        let completed = operation.completion().map(|_| operation.clone());
        let origin = &restore.request.origin;
        vm.origin = (!is_default(origin)).then(|| Box::new(origin.clone()));
        // No command repeats a move between cells.
        vm.restored =
            restore.request.place.as_ref().map(|_| Restored { operation: operation.id, run: vm.power.run });
        let volumes = restore.request.volumes.clone();
        let filled = volumes.iter().filter_map(|one| self.state.volume_for_restore(vm, one, &volumes));
        let root = restore.request.disk_sha256.as_ref().map(|_| vm.id.into());
        let written: Vec<DiskId> = filled.map(|volume| volume.id.into()).chain(root).collect();
        self.continue_series(vm, &restore.clone());
        self.confirm_disks(vm, written);
        self.inherit_backups(vm);
        self.finish_restored_volumes(vm, &volumes);
        if let Some(operation) = completed {
            return self.complete_restore(vm, &operation);
        }
        self.end_operation(vm, OperationResult::Succeeded);
        self.event(Kind::Vm, vm.id, &vm.name, "restored", "");
    }

    pub(super) fn close_restore(&mut self, c: &CloseRestore) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        if let Some((operation, restore)) = self.state.awaited_restore(&vm) {
            let name = &vm.name;
            if !c.abandon {
                return Err(unfinished(operation));
            }
            if restore.created_vm {
                return Err(wrong_state(codes::restore_created_vm(name)));
            }
            let operation = operation.id;
            self.cancel_operation(&CancelOperation {
                operation,
                force: false,
                damaged_input: false,
                expected: None,
            })?;
        } else if vm.restored.take().is_some() {
            self.put_vm(vm);
        }
        Ok(Outcome::Vm(c.vm))
    }

    /// Notes that the VM has lost its node, and with it any restored disk. Returns the restore that the VM still needs.
    pub(super) fn lose_restored_disk(&self, vm: &mut Vm) -> Option<Restore> {
        if vm.keeps_disks() && self.state.awaited_restore(vm).is_none() {
            return None;
        }
        let is_needed = self.state.awaited_restore(vm).is_some() || self.state.has_unused_restored_disk(vm);
        let needed = self.state.restore_of(vm).filter(|_| is_needed).map(|(_, restore)| restore.clone());
        vm.restored = None;
        // The next disk is made from the image, and needs its first boot.
        vm.origin.iter_mut().for_each(|origin| origin.skips_user_data = false);
        needed.map(|restore| Restore { lost_disk: true, losses: Vec::new(), ..restore })
    }

    /// Refuses to start a VM that would run without the data of its restore.
    pub(super) fn check_has_restored_data(&self, vm: &Vm) -> Result<(), Reason> {
        if let Some((operation, _)) = self.state.awaited_restore(vm) {
            return Err(unfinished(operation));
        }
        if self.state.has_unused_restored_disk(vm) && self.is_lost(vm) && !vm.keeps_disks() {
            return Err(wrong_state(codes::restored_disk_fenced(&vm.name)));
        }
        Ok(())
    }
}

fn unfinished(operation: &Operation) -> Reason {
    wrong_state(codes::restore_unfinished(&operation.target.name, &operation.advice().unwrap_or_default()))
}

pub(super) fn check_request(request: &RestoreRequest) -> Result<(), Reason> {
    limits::text("taken_at", &request.taken_at, TAKEN_AT_MAX)?;
    limits::text("place", request.place.as_deref().unwrap_or_default(), limits::PATH_MAX)?;
    let is_digest = |text: &String| text == UNKNOWN_DIGEST || text.parse::<Digest>().is_ok();
    if !request.disk_sha256.as_ref().is_none_or(is_digest) {
        return Err(invalid("disk_sha256", codes::not_a_disk_digest()));
    }
    check_saved_volumes(&request.volumes)?;
    if request.positions.as_ref().is_some_and(|positions| positions.len() != request.volumes.len()) {
        return Err(invalid("positions", codes::position_of_each_volume()));
    }
    request.completion.iter().try_for_each(check_completion)?;
    let predecessors = &request.origin.predecessors;
    if predecessors.len() > PREDECESSORS_MAX {
        let count = predecessors.len();
        return Err(invalid("predecessors", codes::too_many_entries(&count, &PREDECESSORS_MAX)));
    }
    predecessors.iter().try_for_each(|predecessor| {
        limits::text("predecessors", &predecessor.cluster, limits::NAME_MAX)?;
        limits::text("predecessors", predecessor.taken_at.as_deref().unwrap_or_default(), TAKEN_AT_MAX)
    })
}
