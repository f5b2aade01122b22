//! Plans, begins and ends the [retries](crate::retries) of a VM, and records when the faults of a node change.

use crate::apply::context::Cx;
use crate::records::node::Node;
use crate::records::vm::{RESTARTS_MAX, TaskState, Vm, VmStatus, WantPower};
use crate::rules::actions::{VmAction, VmPhase};
use crate::rules::fitness::{lacks, storage_fault};
use crate::rules::{hypervisors, retries};
use crate::values::codes;
use crate::values::id::VmId;
use crate::values::reply::Kind;
use crate::values::version::Feature;

impl Cx<'_> {
    pub(super) fn plan_retry(&self, vm: &mut Vm) {
        if self.supports(Feature::Retries) {
            vm.recovery.retry_at = Some(self.at.after_ms(retries::pause_ms(vm)));
        }
    }

    pub(super) fn retry(&mut self, mut vm: Vm) {
        (vm.power.want, vm.power.run) = (WantPower::On, vm.power.run + 1);
        vm.task_state = Some(TaskState::PoweringOn);
        if vm.recovery.restarts >= RESTARTS_MAX {
            // The crash loop lasts until the guest survives a whole window.
            vm.recovery.restarts_since = Some(self.at);
        }
        self.event(Kind::Vm, vm.id, &vm.name, "restarting", codes::start_retried());
        let (id, is_lost) = (vm.id, self.is_lost(&vm));
        self.put_vm(vm);
        if is_lost {
            self.fail_over(id);
        }
    }

    /// Ends the retries of a VM whose next start is decided otherwise.
    pub(super) fn forget_overtaken_retry(&self, vm: &mut Vm) {
        let replaces_disks = |phase| matches!(phase, VmPhase::Restoring | VmPhase::Replacing);
        if vm.recovery.retry_at.is_some()
            && (vm.power.want == WantPower::On
                || vm.status == VmStatus::Deleting
                || VmPhase::additional(self.state, vm).any(replaces_disks))
        {
            vm.recovery.retry_at = None;
        }
    }

    /// Compares the new report of `node` with the stored one. The caller stores the node.
    pub(super) fn follow_fitness(&mut self, node: &mut Node) {
        let Some(before) = self.state.nodes.get(&node.id).filter(|_| self.supports(Feature::FitNodes)) else {
            return;
        };
        if storage_fault(before).is_some() != storage_fault(node).is_some() {
            node.storage_changed_at = Some(self.at);
        }
        node.network_changed_at.retain(|id, _| self.state.networks.contains_key(id));
        for &id in self.state.networks.keys() {
            if lacks(before, id) != lacks(node, id) {
                node.network_changed_at.insert(id, self.at);
            }
        }
        let can_start = |node| storage_fault(node).is_none() && hypervisors::fault(node).is_none();
        if can_start(&*node) && (!can_start(before) || before.boot_revision != node.boot_revision) {
            self.end_pauses_for(node);
        }
    }

    /// Ends the pauses of the VMs that have failed on `node`, because the cause may be gone.
    fn end_pauses_for(&mut self, node: &Node) {
        let here = self.state.vms_on(node.id).filter(|vm| vm.recovery.retry_at.is_some());
        let has_failed_here =
            |vm: &&Vm| vm.claim.is_none() && vm.excluded.iter().any(|it| it.node == node.id);
        let may_start = |vm: &Vm| {
            vm.should_run()
                && vm.operation.is_none()
                && self.check_action(VmAction::Start, vm).is_ok()
                && self.check_has_restored_data(vm).is_ok()
                && self.check_not_shut_down().is_ok()
                && self.state.second_run_risk(vm, None).is_none()
        };
        let unplaced =
            self.state.vms.values().filter(has_failed_here).filter(|vm| vm.waits() || may_start(vm));
        for id in here.chain(unplaced).map(|vm| vm.id).collect::<Vec<VmId>>() {
            let mut vm = self.state.vms[&id].clone();
            vm.recovery.retry_at = vm.recovery.retry_at.map(|_| self.at);
            vm.forget_failed_builds();
            if vm.claim.is_none() && !vm.waits() {
                self.reschedule(&mut vm);
                self.event(Kind::Vm, id, &vm.name, "rescheduling", codes::start_retried());
            }
            self.put_vm(vm);
        }
    }
}
