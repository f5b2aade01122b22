//! Restores: a VM stays off from the beginning of its restore until its node reports the disk.

use crate::apply::context::{Cx, check_expected, invalid, wrong_state};
use crate::command::{BeginRestore, CloseRestore, FinishRestore};
use crate::records::vm::{
    PREDECESSORS_MAX, Restore, RestoreRequest, UNKNOWN_DIGEST, Vm, VmStatus, WantPower,
};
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
        let name = &vm.name;
        if vm.status == VmStatus::Deleting {
            return Err(wrong_state(format!("VM `{name}` is being deleted")));
        }
        if vm.power.want == WantPower::On || vm.task_state.is_some() && vm.status != VmStatus::Build {
            return Err(wrong_state(format!("VM `{name}` is not off. Stop it with `holm vm stop {name}`")));
        }
        let created_vm = vm.awaited_restore().is_some_and(|restore| restore.created_vm);
        // Otherwise the end of the drain would start the VM.
        vm.recovery.stopped_for = None;
        self.open_restore(&mut vm, &c.request, created_vm);
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }

    /// Records a checked request in a VM that is off. The caller stores the VM.
    pub(super) fn open_restore(&mut self, vm: &mut Vm, request: &RestoreRequest, created_vm: bool) {
        let restore =
            Restore { request: request.clone(), began: self.revision, created_vm, ready_at_run: None };
        vm.restore = Some(Box::new(restore));
        if request.disk_sha256.is_none() {
            vm.take_restored_disk();
        }
        self.event(Kind::Vm, vm.id, &vm.name, "restoring", format!("from VM {}", request.source));
    }

    pub(super) fn finish_restore(&mut self, c: &FinishRestore) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        let name = &vm.name;
        if vm.claim.as_ref().is_none_or(|claim| claim.epoch != c.epoch) {
            return Err(wrong_state(format!("VM `{name}` has left the node that received its disk")));
        }
        if vm.restore.as_ref().is_none_or(|restore| restore.began != c.began) {
            return Err(wrong_state(format!(
                "the restore of VM `{name}` was abandoned or replaced just as its disk was stored"
            )));
        }
        if vm.awaited_restore().is_some() {
            vm.take_restored_disk();
            self.event(Kind::Vm, vm.id, &vm.name, "restored", "");
            self.put_vm(vm);
        }
        Ok(Outcome::Vm(c.vm))
    }

    pub(super) fn close_restore(&mut self, c: &CloseRestore) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        if let Some(restore) = vm.awaited_restore() {
            let name = &vm.name;
            if !c.abandon {
                return Err(unfinished(&vm));
            }
            if restore.created_vm {
                return Err(wrong_state(format!(
                    "VM `{name}` was created by its restore and has no data. Delete it with `holm vm delete {name}`"
                )));
            }
            self.event(Kind::Vm, vm.id, name, "restore-abandoned", "");
        }
        if vm.restore.take().is_some() {
            self.put_vm(vm);
        }
        Ok(Outcome::Vm(c.vm))
    }

    /// Refuses to start a VM that would run without the data of its restore.
    pub(super) fn check_has_restored_data(&self, vm: &Vm) -> Result<(), Reason> {
        if vm.awaited_restore().is_some() {
            return Err(unfinished(vm));
        }
        if vm.has_unused_restored_disk() && self.is_lost(vm) {
            return Err(wrong_state(format!(
                "the restored disk of VM `{0}` is on a fenced node, so the VM would start without its data. Start that node, or \
                 run `holm vm delete {0}` and restore it again",
                vm.name
            )));
        }
        Ok(())
    }
}

fn unfinished(vm: &Vm) -> Reason {
    let advice = vm.restore_advice().unwrap_or_default();
    wrong_state(format!("the restore of VM `{}` is unfinished. {advice}", vm.name))
}

pub(super) fn check_request(request: &RestoreRequest) -> Result<(), Reason> {
    limits::text("taken_at", &request.taken_at, TAKEN_AT_MAX)?;
    limits::text("place", request.place.as_deref().unwrap_or_default(), limits::PATH_MAX)?;
    let is_digest = |text: &String| text == UNKNOWN_DIGEST || text.parse::<Digest>().is_ok();
    if !request.disk_sha256.as_ref().is_none_or(is_digest) {
        return Err(invalid("disk_sha256", "must be 64 hexadecimal digits, or `none`"));
    }
    let predecessors = &request.origin.predecessors;
    if predecessors.len() > PREDECESSORS_MAX {
        let count = predecessors.len();
        return Err(invalid(
            "predecessors",
            format!("has {count} entries, at most {PREDECESSORS_MAX} are allowed"),
        ));
    }
    predecessors.iter().try_for_each(|predecessor| {
        limits::text("predecessors", &predecessor.cluster, limits::NAME_MAX)?;
        limits::text("predecessors", predecessor.taken_at.as_deref().unwrap_or_default(), TAKEN_AT_MAX)
    })
}
