//! Emptying a node: drain, maintenance, and VMs that leave their node to be placed on another.

use crate::apply::context::{Cx, check_expected, invalid, not_found, wrong_state};
use crate::command::{DrainRequest, SetNodeDrain, SetNodeMaintenance, StopForDrain, VacateVms};
use crate::records::node::{Drain, DrainMigration, Maintenance, Node};
use crate::records::operation::{MAX_PAUSE_MS_MAX, Migration, MigrationCause, OperationResult};
use crate::records::vm::{HostReason, StopMode, TaskState, Vacate, Vm, VmStatus, WantPower};
use crate::rules::fitness;
use crate::rules::guests::stop_timeout_s;
use crate::rules::reboot_guests::{halted, halting_node};
use crate::rules::required_node::required_node;
use crate::values::id::{NodeId, VmId};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn set_node_drain(&mut self, c: &SetNodeDrain) -> Result<Outcome, Reason> {
        let mut node = self.state.nodes.get(&c.node).cloned().ok_or_else(|| not_found(Kind::Node, c.node))?;
        check_expected(c.expected, node.revision)?;
        match &c.drain {
            Some(request) => {
                check_request(request)?;
                self.begin_drain(&mut node, request);
            }
            None if node.drain.is_none() => {
                return Err(wrong_state(codes::node_not_draining(&node.name)));
            }
            None => {
                node.drain = None;
                self.event(Kind::Node, c.node, &node.name, "drain-cancelled", codes::stays_cordoned());
            }
        }
        node.revision = self.revision;
        self.state.nodes.insert(c.node, node);
        self.cancel_migrations_of_ended_drain(c.node);
        Ok(Outcome::Node(c.node))
    }

    fn begin_drain(&mut self, node: &mut Node, request: &DrainRequest) {
        if self.supports(Feature::Workflows) {
            // A repeated request, or a maintenance after a drain, keeps the VMs that have already left.
            if node.drain.is_none() && node.maintenance.is_none() {
                node.drained_vms.clear();
            }
            node.drained_vms.extend(self.state.vms_on(node.id).map(|vm| vm.id));
        }
        node.drain = Some(Drain {
            since: node.drain.map_or(self.at, |drain| drain.since),
            stop_timeout_s: request.stop_timeout_s,
            pinned: request.pinned,
            migration: request.migration.map(|options| DrainMigration { round: self.revision, ..options }),
        });
        if node.enabled {
            node.enabled = false;
            node.disabled_reason = Some(self.stored(codes::draining()));
        }
        self.event(Kind::Node, node.id, &node.name, "draining", "");
    }

    pub(super) fn set_node_maintenance(&mut self, c: &SetNodeMaintenance) -> Result<Outcome, Reason> {
        let mut node = self.state.nodes.get(&c.node).cloned().ok_or_else(|| not_found(Kind::Node, c.node))?;
        check_expected(c.expected, node.revision)?;
        if let Some(reason) = &c.reason {
            limits::text("reason", reason, limits::MESSAGE_MAX)?;
        }
        if !c.on {
            if c.drain.is_some() || c.reason.is_some() {
                return Err(invalid("reason", codes::maintenance_off_with_options()));
            }
            if node.maintenance.take().is_none() {
                return Err(wrong_state(codes::node_not_in_maintenance(&node.name)));
            }
            if self.state.node_about_to_reboot(self.at).is_some_and(|rebooting| rebooting.id == c.node) {
                return Err(wrong_state(codes::reboot_still_expected(&node.name)));
            }
            node.revision = self.revision;
            self.event(Kind::Node, c.node, &node.name, "maintenance-ended", "");
            self.state.nodes.insert(c.node, node);
            self.open_again(c.node);
            return Ok(Outcome::Node(c.node));
        }
        if let Some(request) = &c.drain {
            check_request(request)?;
            self.begin_drain(&mut node, request);
        }
        let since = node.maintenance.as_ref().map_or(self.at, |maintenance| maintenance.since);
        node.maintenance = Some(Maintenance { since, reason: c.reason.clone() });
        node.enabled = false;
        node.disabled_reason = Some(self.stored(match &c.reason {
            Some(reason) => codes::maintenance_for(reason),
            None => codes::maintenance(),
        }));
        node.revision = self.revision;
        self.event(Kind::Node, c.node, &node.name, "maintenance-began", c.reason.clone().unwrap_or_default());
        self.state.nodes.insert(c.node, node);
        self.cancel_migrations_of_ended_drain(c.node);
        Ok(Outcome::Node(c.node))
    }

    /// Gives a guest that stops for a cold migration the time that its drain allows.
    pub(super) fn apply_stop_timeout_of_drain(&self, vm: &mut Vm, migration: &Migration) {
        let is_stopping =
            migration.request.cause == MigrationCause::Drain && vm.task_state == Some(TaskState::PoweringOff);
        if let Some(drain) =
            self.state.nodes.get(&migration.from).and_then(|node| node.drain).filter(|_| is_stopping)
        {
            vm.power.stop = StopMode::Graceful { timeout_s: drain.stop_timeout_s };
        }
    }

    /// Cancels the migrations that a drain of the node began and that have not been handed over, unless the node still has a
    /// drain that moves their VMs.
    fn cancel_migrations_of_ended_drain(&mut self, id: NodeId) {
        let drain = self.state.nodes.get(&id).and_then(|node| node.drain);
        if drain.is_some_and(|drain| drain.migration.is_some()) {
            return;
        }
        let moves_failover_vms = drain.is_some() && self.supports(Feature::KeptDisks);
        let of_drain = self.state.migrations().into_iter().filter(|(operation, migration)| {
            migration.from == id
                && migration.request.cause == MigrationCause::Drain
                && !operation.is_committing
                && (!moves_failover_vms || self.target_vm(operation).spec.availability.is_pinned())
        });
        for operation in of_drain.map(|(operation, _)| operation.clone()).collect::<Vec<_>>() {
            self.end_job(&operation, OperationResult::Cancelled { by: self.actor.name.clone() });
        }
    }

    /// Opens a node for new VMs: ends its drain, and starts the VMs that the drain stopped.
    pub(super) fn open_again(&mut self, id: NodeId) {
        let Some(mut node) = self.state.nodes.get(&id).cloned() else { return };
        node.drain = None;
        node.enabled = true;
        node.disabled_reason = None;
        self.state.nodes.insert(id, node);
        self.cancel_migrations_of_ended_drain(id);
        self.start_stopped_for(id);
    }

    /// A rolling reboot also stops VMs on other nodes.
    pub(super) fn start_stopped_for(&mut self, id: NodeId) {
        let is_elsewhere = |vm: &&Vm| {
            self.supports(Feature::HostUpdates) && vm.claim.as_ref().is_some_and(|it| it.node != id)
        };
        let vms = self.state.vms_on(id).chain(self.state.vms.values().filter(is_elsewhere));
        let stopped: Vec<Vm> = vms.filter(|vm| vm.recovery.stopped_for == Some(id)).cloned().collect();
        for mut vm in stopped {
            vm.recovery.stopped_for = None;
            if let Some(operation) = self.job_that_keeps_off(&vm) {
                self.change_operation(operation).starts_vm = true;
            } else if vm.power.want == WantPower::Off
                && vm.status != VmStatus::Deleting
                && !self.starts_after_shutdown(vm.id)
            {
                vm.power.want = WantPower::On;
                vm.power.run += 1;
                vm.task_state = Some(TaskState::PoweringOn);
                vm.fault = None;
                self.event(Kind::Vm, vm.id, &vm.name, "starting", codes::node_uncordoned());
            }
            self.put_vm(vm);
        }
    }

    pub(super) fn stop_for_drain(&mut self, c: &StopForDrain) -> Result<Outcome, Reason> {
        self.check_leadership(c.leadership)?;
        for id in &c.vms {
            let Some(mut vm) = self.state.vms.get(id).cloned() else { continue };
            let Some(node) = vm.claim.as_ref().and_then(|claim| self.state.nodes.get(&claim.node)) else {
                continue;
            };
            let halting = halting_node(self.state).filter(|_| halted(self.state).any(|it| it.id == vm.id));
            let (node, timeout_s) = match (halting, node.drain) {
                (Some(halting), _) => (halting, stop_timeout_s(self.state, &vm)),
                (None, Some(drain)) => (node.id, drain.stop_timeout_s),
                (None, None) => continue,
            };
            if vm.power.want == WantPower::Off || vm.status == VmStatus::Deleting {
                continue;
            }
            vm.power.want = WantPower::Off;
            vm.power.stop = StopMode::Graceful { timeout_s };
            vm.task_state = Some(TaskState::PoweringOff);
            vm.recovery.stopped_for = Some(node);
            vm.recovery.next_restart_at = None;
            self.event(Kind::Vm, vm.id, &vm.name, "stopping", codes::node_draining());
            self.put_vm(vm);
        }
        Ok(Outcome::Nothing)
    }

    pub(super) fn vacate_vms(&mut self, c: &VacateVms) -> Result<Outcome, Reason> {
        self.check_leadership(c.leadership)?;
        if let Some(text) = c.reason.as_text() {
            limits::text("reason", text, limits::MESSAGE_MAX)?;
        }
        let mut refused: Vec<(VmId, Reason)> = Vec::new();
        for id in &c.vms {
            if let Err(reason) = self.vacate_vm(*id, c) {
                refused.push((*id, reason));
            }
        }
        Ok(Outcome::Placed { refused })
    }

    fn vacate_vm(&mut self, id: VmId, c: &VacateVms) -> Result<(), Reason> {
        let mut vm = self.state.vms.get(&id).cloned().ok_or_else(|| not_found(Kind::Vm, id))?;
        if vm.claim.is_none() || vm.status == VmStatus::Deleting || vm.recovery.vacate.is_some() {
            return Err(wrong_state(codes::vm_cannot_leave(&vm.name)));
        }
        if let Some(required) = required_node(self.state, &vm) {
            return Err(wrong_state(codes::vm_cannot_move(&vm.name, &required.reason)));
        }
        if !vm.spec.is_movable() {
            return Err(wrong_state(codes::vm_disk_prevents_leaving(&vm.name)));
        }
        let node = vm.claim.as_ref().and_then(|claim| self.state.nodes.get(&claim.node));
        let is_unfit =
            node.is_some_and(|node| node.drain.is_none() && fitness::fault(self.state, &vm, node).is_some());
        if self.supports(Feature::FitNodes) && (is_unfit || vm.recovery.failed_starts > 0) {
            vm.recovery.left_fault_at = Some(self.at);
        }
        vm.recovery.vacate =
            Some(Vacate { since: self.at, reason: c.reason.clone(), stop: c.stop, to: c.to });
        vm.recovery.next_restart_at = None;
        vm.task_state = Some(TaskState::Moving);
        self.event(Kind::Vm, id, &vm.name, "leaving", c.reason.clone());
        self.put_vm(vm);
        Ok(())
    }

    /// Handles a VM that has left its node: the VM goes back to the queue, or stays off without a node. After a
    /// `failure` of its start, it tries the other nodes first.
    pub(super) fn vacated(&mut self, mut vm: Vm, vacate: Option<Vacate>, failure: Option<HostReason>) {
        vm.recovery.move_to = vacate.as_ref().and_then(|vacate| vacate.to);
        let reason = vacate.map(|vacate| vacate.reason).unwrap_or_default();
        self.event(Kind::Vm, vm.id, &vm.name, "left", reason.clone());
        // A mirror needs an owner to be repaired.
        if vm.power.want == WantPower::On || vm.keeps_disks() {
            self.wait_for_another(&mut vm, &reason);
            vm.excluded.extend(failure);
        } else {
            vm.status = VmStatus::Shutoff;
            vm.task_state = None;
            vm.observed = None;
        }
        self.put_vm(vm);
    }
}

fn check_request(request: &DrainRequest) -> Result<(), Reason> {
    if request.stop_timeout_s > limits::STOP_TIMEOUT_S_MAX {
        let (is, most) = (request.stop_timeout_s, limits::STOP_TIMEOUT_S_MAX);
        return Err(invalid("stop_timeout_s", codes::too_large(&is, &most)));
    }
    let max_pause_ms = request.migration.and_then(|migration| migration.max_pause_ms);
    if let Some(is) = max_pause_ms.filter(|ms| !(1..=MAX_PAUSE_MS_MAX).contains(ms)) {
        return Err(invalid("max_pause_ms", codes::out_of_range(&is, &1, &MAX_PAUSE_MS_MAX)));
    }
    Ok(())
}
