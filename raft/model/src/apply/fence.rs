//! Taking VMs from a node that may be dead, and taking the node back: by a fence, which the leader proposes once every
//! lease must have ended (FENCING.md, rules 7, 8, 19, 20), or by an operator who knows that the node is off.

use crate::apply::context::{Cx, check_expected, invalid, not_found, wrong_state};
use crate::command::{EvacuateVm, FenceNode, UnfenceNode};
use crate::records::node::{Fence, Node};
use crate::records::vm::{DiskLoss, Fault, TaskState, Vm, VmStatus, WantPower};
use crate::rules::actions::VmAction;
use crate::rules::feasible::may_be_fenced;
use crate::rules::lost_disks::must_stay_off;
use crate::rules::required_node::required_node;
use crate::values::codes;
use crate::values::id::VmId;
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;

impl Cx<'_> {
    pub(super) fn fence_node(&mut self, c: &FenceNode) -> Result<Outcome, Reason> {
        self.check_leadership(c.leadership)?;
        let mut node = self.state.nodes.get(&c.node).cloned().ok_or_else(|| not_found(Kind::Node, c.node))?;
        may_be_fenced(self.state, &node).map_err(wrong_state)?;
        node.fence = Some(Fence { at: self.at, revision: self.revision, lost: Default::default() });
        node.fenced_at = Some(self.at);
        // A node that is already down has been so since an earlier time.
        if node.up || !self.supports(Feature::DownSince) {
            node.up_changed_at = self.at;
        }
        node.up = false;
        node.revision = self.revision;
        self.event(Kind::Node, c.node, &node.name, "fenced", codes::node_fenced());
        self.state.nodes.insert(c.node, node.clone());
        self.fail_migrations_of_fenced(&node);
        self.end_last_steps_on(c.node);
        let lost = self.state.vms_on(c.node).filter(|vm| self.state.fails_over(vm));
        for id in lost.map(|vm| vm.id).collect::<Vec<_>>() {
            self.fail_over(id);
        }
        Ok(Outcome::Node(c.node))
    }

    /// Takes a VM from its fenced node: the VM waits for another node, or is removed if it was being deleted.
    pub(super) fn fail_over(&mut self, id: VmId) {
        // An incomplete clone ends with the claim of its source, which the caller may have ended first.
        let Some(mut vm) = self.state.vms.get(&id).cloned() else { return };
        let node = self.lose_claim(&mut vm);
        if vm.status == VmStatus::Deleting {
            self.forget_vm(&vm);
            return;
        }
        let message = codes::vm_node_fenced(&node.name);
        vm.fault = Some(Fault { message: self.stored(message.clone()), node: Some(node.id), at: self.at });
        self.wait_for_another(&mut vm, &message);
        let message = if vm.spec.size.disk_gib > 0 && !vm.keeps_disks() {
            codes::disk_recreated(&message)
        } else {
            message
        };
        self.alert_failover(&vm, &message);
        self.event(Kind::Vm, id, &vm.name, "failing-over", message);
        self.put_vm(vm);
    }

    /// Ends the claim of a VM on a node that lost it, and lists the VM in the node's fence.
    fn lose_claim(&mut self, vm: &mut Vm) -> Node {
        let claim = vm.claim.clone().expect("the caller found its claim");
        self.end_claim(vm);
        let mut node = self.state.nodes.get(&claim.node).cloned().expect("a claim is on a node that exists");
        if let Some(fence) = &mut node.fence {
            fence.lost.insert(vm.id, claim.epoch);
        }
        self.state.nodes.insert(node.id, node.clone());
        node
    }

    /// Whether the VM's node is fenced and the VM's claim is a failover claim, which a fence ends.
    pub(super) fn is_lost(&self, vm: &Vm) -> bool {
        let fenced = |claim: &crate::records::vm::Claim| {
            self.state.nodes.get(&claim.node).is_some_and(|node| node.fence.is_some())
        };
        vm.yields_to_fence() && vm.claim.as_ref().is_some_and(fenced)
    }

    /// Puts a VM without a claim back into the queue, as if it were new; its run number goes on counting.
    pub(super) fn reschedule(&mut self, vm: &mut Vm) {
        vm.status = VmStatus::Build;
        vm.task_state = Some(TaskState::Scheduling);
        vm.observed = None;
        vm.forget_failed_builds();
        vm.refusals.clear();
        vm.waiting_since = Some(self.at);
        self.state.waiting.insert(vm.id);
    }

    /// Puts a VM that lost its host back into the queue, without a time-out: perhaps nobody is there to ask again.
    pub(super) fn wait_for_another(&mut self, vm: &mut Vm, why: &Message) {
        self.reschedule(vm);
        vm.recovery.failing_over = true;
        vm.recovery.lost_host = Some(self.stored(why.clone()));
    }

    /// Frees the claim of a failover VM that was off when its node was fenced.
    pub(super) fn take_from_fenced(&mut self, vm: &mut Vm) {
        if self.is_lost(vm) {
            self.lose_claim(vm);
        }
    }

    pub(super) fn unfence_node(&mut self, c: &UnfenceNode) -> Result<Outcome, Reason> {
        let mut node = self.state.nodes.get(&c.node).cloned().ok_or_else(|| not_found(Kind::Node, c.node))?;
        let current = node.report.as_ref().is_some_and(|report| report.boot_id == c.boot_id);
        if !current || node.fence.as_ref().is_none_or(|fence| fence.revision != c.fence) {
            return Err(Reason::StaleReport);
        }
        let lost = node.fence.take().map_or(0, |fence| fence.lost.len());
        node.revision = self.revision;
        let message = codes::node_unfenced(&lost, &c.found);
        self.event(Kind::Node, c.node, &node.name, "unfenced", message);
        self.state.nodes.insert(c.node, node);
        Ok(Outcome::Node(c.node))
    }

    pub(super) fn evacuate_vm(&mut self, c: &EvacuateVm) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        if !c.confirm_node_off {
            return Err(invalid("confirm_node_off", codes::confirm_node_off()));
        }
        self.check_action(VmAction::Evacuate, &vm)?;
        let Some(claim) = vm.claim.clone() else {
            return Err(wrong_state(codes::vm_not_placed(&vm.name)));
        };
        let node = self.state.nodes.get(&claim.node).cloned().expect("a claim is on a node that exists");
        if node.up {
            return Err(wrong_state(codes::evacuated_node_is_up(&node.name)));
        }
        if let Some(required) = required_node(self.state, &vm).filter(|_| vm.status != VmStatus::Deleting) {
            return Err(wrong_state(codes::evacuate_needs_detach(&vm.name, &required.reason)));
        }
        if vm.should_run() {
            self.check_runs_nowhere(&vm, Some(claim.node))?;
            self.admit(c.admitted)?;
        }
        if vm.spec.policies.disk_loss != DiskLoss::Recreate {
            self.record_loss(&vm);
        }
        self.lose_claim(&mut vm);
        if vm.status == VmStatus::Deleting {
            self.forget_vm(&vm);
            return Ok(Outcome::Vm(c.vm));
        }
        let message = codes::evacuated(&node.name);
        vm.fault = Some(Fault { message: self.stored(message.clone()), node: Some(node.id), at: self.at });
        if vm.spec.node == Some(node.id) {
            vm.spec.node = None;
        }
        if self.supports(Feature::AwaitedLosses) && must_stay_off(self.state, &vm) {
            vm.power.want = WantPower::Off;
        }
        if vm.power.want == WantPower::On || vm.keeps_disks() {
            self.wait_for_another(&mut vm, &message);
        } else {
            vm.status = VmStatus::Shutoff;
            vm.task_state = None;
        }
        self.event(Kind::Vm, vm.id, &vm.name, "evacuated", message);
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }
}
