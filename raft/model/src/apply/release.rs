//! The end of claims by a node's own durable release (FENCING.md, rules 1 and 2).

use crate::apply::context::{Cx, wrong_state};
use crate::apply::policy::subtract;
use crate::apply::trash_intake::Leaving;
use crate::command::{ReleaseCause, Released};
use crate::records::operation::OperationResult;
use crate::records::trash::Cause;
use crate::records::vm::{
    Claim, Fault, HostReason, MAX_BUILD_HOSTS, RootDisk, TaskState, Vm, VmStatus, WantPower,
};
use crate::rules::hypervisors::is_real;
use crate::rules::quota::usage_of;
use crate::rules::required_node::required_node;
use crate::state::host_names;
use crate::values::id::VmId;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn released(&mut self, c: &Released) -> Result<Outcome, Reason> {
        // A node may repeat the release of a VM that is already gone.
        let Some(mut vm) = self.state.vms.get(&c.vm).cloned() else { return Ok(Outcome::Nothing) };
        if !vm.claim.as_ref().is_some_and(|claim| claim.node == c.node && claim.epoch == c.epoch) {
            return Err(Reason::StaleReport);
        }
        match &c.cause {
            ReleaseCause::Deleted if vm.status != VmStatus::Deleting => {
                Err(wrong_state(codes::vm_not_being_deleted(&vm.name)))
            }
            _ if vm.status == VmStatus::Deleting || vm.clone_of.is_some() => {
                self.end_claim(&mut vm);
                self.forget_vm(&vm);
                Ok(Outcome::Vm(c.vm))
            }
            ReleaseCause::Deleted => Ok(Outcome::Nothing),
            ReleaseCause::Vacated if vm.recovery.vacate.is_none() => {
                Err(wrong_state(codes::vm_not_leaving(&vm.name)))
            }
            ReleaseCause::Vacated => {
                let vacate = vm.recovery.vacate.take();
                let failure = vm.fault.as_ref().filter(|_| vm.recovery.failed_starts > 0).map(|fault| {
                    HostReason { node: c.node, by: "build".to_owned(), message: fault.message.clone() }
                });
                self.end_claim(&mut vm);
                self.vacated(vm, vacate, failure);
                Ok(Outcome::Vm(c.vm))
            }
            // The VM has run, so its disk may hold data, which a failed start must not destroy.
            ReleaseCause::BuildFailed { .. } if vm.status != VmStatus::Build => {
                Err(wrong_state(codes::vm_already_built(&vm.name)))
            }
            ReleaseCause::BuildFailed { reason } => {
                self.end_claim(&mut vm);
                self.build_failed(vm, c, &limits::clip(reason));
                Ok(Outcome::Vm(c.vm))
            }
        }
    }

    /// Excludes the node from the VM's next tries. The VM waits for another node, or goes to ERROR if none is left to
    /// try. A VM that lost its node waits on, since perhaps nobody is there to ask again, and the leader begins another
    /// round after a pause. Only failures of the first round count against a node: a VM that fails on so many nodes is
    /// itself at fault.
    fn build_failed(&mut self, mut vm: Vm, c: &Released, reason: &str) {
        let message = codes::build_failed(&reason);
        let blamed = vm.recovery.build_rounds == 0;
        if let Some(mut node) = self.state.nodes.get(&c.node).cloned().filter(|_| blamed) {
            node.failed_builds = node.failed_builds.saturating_add(1);
            self.state.nodes.insert(c.node, node);
        }
        vm.excluded.push(HostReason { node: c.node, by: "build".to_owned(), message: reason.into() });
        vm.fault = Some(Fault { message: self.stored(message.clone()), node: Some(c.node), at: self.at });
        vm.observed = None;
        let hosts = MAX_BUILD_HOSTS.min(self.state.nodes.len());
        let is_only_node = vm.spec.node == Some(c.node) || required_node(self.state, &vm).is_some();
        let exhausted = vm.excluded.len() >= hosts || is_only_node;
        if exhausted && !vm.recovery.failing_over || vm.power.want == WantPower::Off {
            vm.status = VmStatus::Error;
            vm.task_state = None;
            self.event(Kind::Vm, vm.id, &vm.name, "error", message);
        } else {
            vm.task_state = Some(TaskState::Scheduling);
            vm.waiting_since = Some(self.at);
            self.state.waiting.insert(vm.id);
            self.event(Kind::Vm, vm.id, &vm.name, "rescheduling", message);
        }
        self.put_vm(vm);
    }

    /// Ends the VM's claim on its node, and the moves and restarts planned there. The caller stores the VM.
    pub(super) fn end_claim(&mut self, vm: &mut Vm) {
        if self.supports(Feature::LostDisks) {
            vm.recovery.was_real = is_real(self.state, vm);
        }
        let disk_epoch = vm.disk_epoch();
        if let Some(claim) = vm.claim.as_ref().filter(|_| vm.status != VmStatus::Deleting) {
            self.trash_placement(
                vm,
                claim,
                &Leaving { cause: Cause::Left, keeps: self.may_have_data(vm), volumes: Vec::new() },
            );
        }
        let Some(claim) = vm.claim.take() else { return };
        self.end_operation_on_lost_node(vm, claim.node);
        self.fail_clones_of(vm.id, claim.node);
        self.end_rescue(vm, claim.node);
        if vm.keeps_disks() {
            vm.handed_over = disk_epoch.map(|first| (claim.epoch, first));
        } else {
            self.end_snapshots(vm);
            self.end_mirror(vm);
            vm.root = RootDisk { is_purged: vm.root.is_purged, ..RootDisk::default() };
            // A restored state may be older than the creation of the disk.
            if vm.status != VmStatus::Deleting && vm.spec.size.disk_gib > 0 {
                self.begin_series(vm.id.into(), false);
            }
        }
        vm.pending = None;
        vm.recovery.vacate = None;
        vm.recovery.next_restart_at = None;
        vm.recovery.failed_starts = 0;
        let awaited_retry = vm.recovery.retry_at.take().is_some();
        if (vm.recovery.stopped_for.take().is_some() || awaited_retry) && vm.status != VmStatus::Deleting {
            // The VM's owner wanted it on, and the drain or the failure that stopped it does not concern the next node.
            vm.power.want = WantPower::On;
            vm.power.run += 1;
        }
        self.uncount_claim(vm.id, &claim);
    }

    /// Adds a claim to the sums and the list of its node.
    pub(super) fn count_claim(&mut self, vm: VmId, claim: &Claim) {
        let mut node = self.state.nodes.get(&claim.node).cloned().expect("a claim is on a node that exists");
        node.add_claim(&claim.resources, &claim.parts);
        node.compare_inventory(self.at, self.rules);
        self.state.nodes.insert(node.id, node);
        self.state.vms_by_node.entry(claim.node).or_default().insert(vm);
    }

    /// Removes a claim from the sums and the list of its node.
    pub(super) fn uncount_claim(&mut self, vm: VmId, claim: &Claim) {
        let mut node = self.state.nodes.get(&claim.node).cloned().expect("a claim is on a node that exists");
        node.end_claim(&claim.resources, &claim.parts);
        node.compare_inventory(self.at, self.rules);
        self.state.nodes.insert(node.id, node);
        let mut on_node =
            self.state.vms_by_node.get(&claim.node).cloned().expect("a claim is listed under its node");
        on_node.remove(&vm);
        if on_node.is_empty() {
            self.state.vms_by_node.remove(&claim.node);
        } else {
            self.state.vms_by_node.insert(claim.node, on_node);
        }
    }

    /// Removes the record of a VM that holds no claim.
    pub(super) fn forget_vm(&mut self, vm: &Vm) {
        debug_assert!(vm.claim.is_none(), "a claim outlives its VM");
        self.end_awaiting_restore(vm, OperationResult::VmDeleted);
        self.trash_copies(vm, None);
        if vm.mirror.is_some() {
            let mut vm = vm.clone();
            self.end_snapshots(&mut vm);
            self.end_mirror(&mut vm);
        }
        self.event(Kind::Vm, vm.id, &vm.name, "deleted", "");
        let before = self.state.vms.remove(&vm.id);
        if let Some(building) = before.as_deref().and_then(Vm::building) {
            self.state.building.remove(&building);
        }
        self.state.move_seat(before.as_deref().and_then(Vm::seat), None);
        self.state.move_seat(before.as_deref().and_then(Vm::reserved_seat), None);
        self.state.vm_names.remove(&(vm.project.clone(), vm.name.clone()));
        if let Some(entry) = host_names::entry(vm) {
            self.state.odd_host_names.remove(&entry);
        }
        self.state.waiting.remove(&vm.id);
        self.leave_group(vm);
        self.state.put_ports(vm.id, Vec::new());
        self.state.remove_seed(vm.id);
        self.state.backups.remove(&vm.id);
        self.state.accepted_risks.remove(&vm.id);
        self.state.disks.remove(&vm.id.into());
        self.delete_unrestored_volumes(vm);
        self.free_quota(&vm.project, &usage_of(&vm.spec));
        self.forget_backup_results(vm);
        if vm.from_top {
            subtract(&mut self.state.usage_from_top, &vm.project, &usage_of(&vm.spec));
        }
    }

    pub(super) fn put_vm(&mut self, mut vm: Vm) {
        self.fail_interrupted_migration(&mut vm);
        vm.forget_spent_restore();
        vm.forget_spent_pause();
        self.forget_overtaken_retry(&mut vm);
        self.place_operation(&vm);
        self.record_root_disk(&vm);
        self.settle_mirror(&mut vm);
        self.trash_copies(&vm, vm.mirror.as_deref());
        if self.supports(Feature::Trash) {
            // DRBD notices a lost file of a copy, and takes the data from the other one.
            if vm.keeps_disks() && vm.spec.size.disk_gib > 0 {
                vm.root.confirm();
            } else if vm.claim.is_none() {
                vm.root = RootDisk::default();
            }
            self.settle_disk_fault(&mut vm);
        }
        self.follow_restored_vm(&mut vm);
        self.follow_last_step(&mut vm);
        vm.updated_at = self.at;
        vm.revision = self.revision;
        let task_before = self.state.vms.get(&vm.id).and_then(|before| before.task_state);
        if task_before != vm.task_state || vm.recovery.task_since.is_none() {
            vm.recovery.task_since = vm.task_state.map(|_| self.at);
        }
        vm.batch = vm.batch.filter(|_| self.state.waiting.contains(&vm.id));
        let (building, seat, reserved_seat) = (vm.building(), vm.seat(), vm.reserved_seat());
        let id = vm.id;
        let before = self.state.vms.insert(id, vm);
        self.alert_if_failed(id);
        self.follow_in_backups(id, before.as_deref());
        self.state.move_seat(before.as_deref().and_then(Vm::seat), seat);
        self.state.move_seat(before.as_deref().and_then(Vm::reserved_seat), reserved_seat);
        let before = before.as_deref().and_then(Vm::building);
        if before == building {
            return;
        }
        if let Some(before) = before {
            self.state.building.remove(&before);
        }
        if let Some(building) = building {
            self.state.building.insert(building);
        }
    }
}
