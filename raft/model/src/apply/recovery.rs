//! How a VM is kept running: its policies, restarts after an unexpected end, and the way out of a step that takes too
//! long.

use crate::apply::context::{Cx, check_expected, invalid, not_found, wrong_state};
use crate::apply::vm_actions::changed_metadata;
use crate::command::{ResetVmState, RestartVm, SetVmPolicies, TaskOverdue};
use crate::records::cluster_policy::FAILOVER_NODES_MIN;
use crate::records::vm::{
    Availability, DiskLoss, Fault, RESTART_PAUSE_MAX_MS, RESTART_PAUSE_MS, RESTART_WINDOW_MS, RESTARTS_MAX,
    RestartPolicy, START_DELAY_S_MAX, TaskState, Vm, VmSpec, VmStatus, WantPower,
};
use crate::rules::actions::VmAction;
use crate::rules::hypervisors::stranded;
use crate::rules::{retries, smbios};
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn check_policies(&self, spec: &VmSpec) -> Result<(), Reason> {
        let policies = &spec.policies;
        if policies.start_delay_s > START_DELAY_S_MAX {
            let is = policies.start_delay_s;
            return Err(invalid("start_delay_s", codes::too_large(&is, &START_DELAY_S_MAX)));
        }
        if policies.start_order.unsigned_abs() > limits::PRIORITY_MAX.unsigned_abs() {
            return Err(invalid("start_order", codes::magnitude_too_large(&limits::PRIORITY_MAX)));
        }
        if policies.is_replicated && spec.availability == Availability::Pinned {
            return Err(invalid("availability", codes::copies_need_failover()));
        }
        if policies.is_replicated && self.state.nodes.len() < FAILOVER_NODES_MIN {
            return Err(invalid(
                "copies",
                codes::copies_need_nodes(&FAILOVER_NODES_MIN, &self.state.nodes.len()),
            ));
        }
        if spec.availability == Availability::Pinned {
            return Ok(());
        }
        if self.state.nodes.len() < FAILOVER_NODES_MIN {
            let are = self.state.nodes.len();
            return Err(invalid("availability", codes::failover_needs_nodes(&FAILOVER_NODES_MIN, &are)));
        }
        if !spec.is_movable() {
            return Err(invalid("disk_loss", codes::failover_needs_disk_loss()));
        }
        if spec.node.is_some() {
            let node = spec.node.and_then(|node| self.state.nodes.get(&node));
            let node = node.map_or_else(codes::one_node, |node| node.name.as_str().into());
            return Err(invalid("node", codes::failover_with_fixed_node(&node)));
        }
        self.check_volume_locks(spec)
    }

    pub(super) fn set_vm_policies(&mut self, c: &SetVmPolicies) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        self.check_action(VmAction::Set, &vm)?;
        if vm.recovery.vacate.is_some() && c.disk_loss == Some(DiskLoss::Refuse) {
            return Err(invalid("disk_loss", codes::disk_loss_while_leaving()));
        }
        if c.availability.is_some_and(|wanted| wanted != vm.spec.availability) {
            self.check_not_migrating(&vm)?;
        }
        let change = c.metadata.as_deref().filter(|_| self.supports(Feature::Metadata));
        let metadata = change.map(|change| changed_metadata(&vm.metadata, change)).transpose()?;
        if let Some(check) = &c.readiness {
            self.set_readiness(&mut vm, check)?;
        }
        if self.supports(Feature::Usb) {
            self.change_usb(&mut vm, &c.add_usb, &c.remove_usb)?;
        }
        if let Some(identity) = c.smbios.as_deref().filter(|_| self.supports(Feature::Smbios)) {
            vm.spec.smbios = smbios::available(self.state, &vm.project, vm.id, identity)?.map(Box::new);
        }
        if let Some(limits) = c.limits.as_deref().filter(|_| self.supports(Feature::GuestLimits)) {
            vm.spec.limits = limits.checked()?.map(Box::new);
        }
        let screen =
            c.has_screen.filter(|wanted| *wanted != vm.spec.has_screen && self.supports(Feature::Screen));
        let claim = if screen.is_some() { self.switch_screen(&mut vm)? } else { None };
        let former_spec = vm.spec.clone();
        let is_freed = c.any_node && vm.spec.node.take().is_some();
        let before = vm.spec.availability;
        let policies = &mut vm.spec.policies;
        policies.disk_loss = c.disk_loss.unwrap_or(policies.disk_loss);
        policies.restart_policy = c.restart_policy.unwrap_or(policies.restart_policy);
        policies.start_order = c.start_order.unwrap_or(policies.start_order);
        policies.start_delay_s = c.start_delay_s.unwrap_or(policies.start_delay_s);
        let copies = c.is_replicated.filter(|wanted| *wanted != policies.is_replicated);
        policies.is_replicated = copies.unwrap_or(policies.is_replicated);
        let implied = copies.map(|two| if two { Availability::Failover } else { Availability::Pinned });
        vm.spec.availability = c.availability.or(implied).unwrap_or(before);
        // A cluster that has become too small for failover must still allow the protection of a failover VM to be removed.
        if metadata.is_none() || vm.spec != former_spec {
            self.check_policies(&vm.spec)?;
            self.check_used_volume_locks(&vm)?;
        }
        if copies.is_some() {
            self.check_change_of_copies(&vm)?;
        }
        let is_changed = vm.spec.availability != before;
        // A VM that was bound to its node and waited for it may now take room elsewhere.
        let takes_room = is_freed && vm.waits() || screen == Some(true);
        if is_changed && vm.spec.availability == Availability::Failover || takes_room || copies == Some(true)
        {
            self.admit(c.admitted)?;
        }
        if let Some(claim) = claim {
            self.replace_claim(&mut vm, claim);
        }
        if is_changed {
            vm.recovery.availability_revision = self.revision;
            // Pinned holds from this entry on; failover once the VM's node reports the lease as armed (rule 12).
            if let Some(claim) = &mut vm.claim
                && vm.spec.availability == Availability::Pinned
            {
                claim.availability = Availability::Pinned;
            }
        }
        if copies.is_some() {
            self.fit_claim_to_copies(&mut vm);
        }
        if let Some(metadata) = metadata {
            self.set_metadata(&mut vm, metadata);
        }
        if c.restart_policy == Some(RestartPolicy::Never) && vm.recovery.failed_starts == 0 {
            // Only the policy was the reason to retry a crash loop.
            vm.recovery.retry_at = None;
        }
        self.event(Kind::Vm, vm.id, &vm.name, "changed", "");
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }

    /// Schedules the restart of a VM whose run ended unexpectedly, if its restart policy asks for one.
    pub(super) fn restart_by_policy(&mut self, vm: &mut Vm, status: VmStatus, reason: &Message) -> Restart {
        let wanted = match vm.spec.policies.restart_policy {
            RestartPolicy::Always => true,
            // The retries of a failed start wait for a missing disk, and allow repairs in between.
            RestartPolicy::OnFailure => {
                status == VmStatus::Error
                    && !(self.supports(Feature::FailedStarts) && vm.recovery.failed_starts > 0)
            }
            RestartPolicy::Never => false,
        };
        if !wanted {
            return Restart::No;
        }
        let recovery = &mut vm.recovery;
        let within = recovery
            .restarts_since
            .is_some_and(|since| self.at.0.saturating_sub(since.0) < RESTART_WINDOW_MS);
        if !within {
            (recovery.restarts, recovery.restarts_since) = (0, Some(self.at));
        }
        if recovery.restarts >= RESTARTS_MAX {
            let minutes = RESTART_WINDOW_MS / 60_000;
            return Restart::CrashLoop(codes::crash_loop(&RESTARTS_MAX, &minutes, &reason));
        }
        let pause = (RESTART_PAUSE_MS << recovery.restarts).min(RESTART_PAUSE_MAX_MS);
        recovery.restarts += 1;
        recovery.next_restart_at = Some(crate::values::id::Timestamp(self.at.0 + pause));
        vm.status = status;
        vm.task_state = Some(TaskState::Restarting);
        Restart::Yes(pause)
    }

    pub(super) fn restart_vm(&mut self, c: &RestartVm) -> Result<Outcome, Reason> {
        self.check_leadership(c.leadership)?;
        let mut vm = self.state.vms.get(&c.vm).cloned().ok_or_else(|| not_found(Kind::Vm, c.vm))?;
        if vm.power.run == c.run && retries::is_allowed(self.state, &vm) {
            self.retry(vm);
            return Ok(Outcome::Vm(c.vm));
        }
        let due = vm.task_state == Some(TaskState::Restarting)
            && vm.power.run == c.run
            && vm.power.want == WantPower::On;
        if !due {
            return Err(wrong_state(codes::restart_not_due(&vm.name)));
        }
        vm.power.run += 1;
        vm.task_state = Some(TaskState::PoweringOn);
        vm.recovery.next_restart_at = None;
        let message = codes::restarted_by_policy(&vm.recovery.restarts, &RESTARTS_MAX);
        self.event(Kind::Vm, vm.id, &vm.name, "restarting", message);
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }

    pub(super) fn task_overdue(&mut self, c: &TaskOverdue) -> Result<Outcome, Reason> {
        self.check_leadership(c.leadership)?;
        let mut vm = self.state.vms.get(&c.vm).cloned().ok_or_else(|| not_found(Kind::Vm, c.vm))?;
        if vm.task_state != Some(c.task_state) || vm.power.run != c.run || vm.claim.is_none() {
            return Err(wrong_state(codes::task_changed(&vm.name)));
        }
        let node = vm.claim.as_ref().map(|claim| claim.node);
        let name = node
            .and_then(|node| self.state.nodes.get(&node))
            .map_or_else(codes::its_node, |node| node.name.as_str().into());
        let cause = stranded(self.state, &vm).filter(|_| self.supports(Feature::LostDisks));
        let message = cause.unwrap_or_else(|| codes::task_overdue(&name, &c.task_state.as_str()));
        vm.fault = Some(Fault { message: self.stored(message.clone()), node, at: self.at });
        // Only the node can end a run, and only the node finishes a build or gives it back.
        let stays = matches!(vm.status, VmStatus::Deleting | VmStatus::Build)
            || vm.recovery.vacate.is_some()
            || c.task_state == TaskState::PoweringOff;
        if !stays {
            vm.status = VmStatus::Error;
            vm.task_state = None;
        }
        self.event(Kind::Vm, vm.id, &vm.name, "overdue", message);
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }

    pub(super) fn reset_vm_state(&mut self, c: &ResetVmState) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        self.check_action(VmAction::ResetState, &vm)?;
        if vm.status == VmStatus::Deleting {
            return Err(wrong_state(codes::reset_while_deleting(&vm.name)));
        }
        if vm.claim.is_none() && vm.status == VmStatus::Build {
            return Err(wrong_state(codes::reset_while_waiting(&vm.name)));
        }
        if vm.status == VmStatus::Build {
            return Err(wrong_state(codes::reset_while_building(&vm.name)));
        }
        if vm.task_state.is_none() && vm.status != VmStatus::Error {
            return Err(wrong_state(codes::reset_not_needed(&vm.name)));
        }
        if vm.recovery.vacate.is_some() {
            return Err(wrong_state(codes::reset_while_leaving(&vm.name)));
        }
        vm.status = VmStatus::Error;
        vm.task_state = None;
        vm.recovery.next_restart_at = None;
        // Forget the last report, so that the node's next one counts even if it says the same.
        vm.observed = None;
        self.event(Kind::Vm, vm.id, &vm.name, "reset", codes::state_reset());
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }
}

/// Decision of the restart policy about a run that ended.
pub(super) enum Restart {
    No,
    /// Restart after this pause, in milliseconds.
    Yes(u64),
    CrashLoop(Message),
}
