//! Reports of nodes about their VMs. A report counts only if it comes from the node and epoch of the
//! claim, from the host's current boot, and is newer than the last one (FENCING.md, rule 3).

use crate::apply::context::{Cx, not_found};
use crate::apply::recovery::Restart;
use crate::command::{ReportVms, VmReport};
use crate::records::vm::{
    Availability, Fault, Observed, ObservedState, RESTARTS_MAX, TaskState, Vm, VmStatus, WantPower,
};
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn report_vms(&mut self, c: &ReportVms) -> Result<Outcome, Reason> {
        let node = self.state.nodes.get(&c.node).ok_or_else(|| not_found(Kind::Node, c.node))?;
        if node.report.as_ref().is_none_or(|report| report.boot_id != c.boot_id) {
            return Err(Reason::StaleReport);
        }
        for report in &c.reports {
            self.report_vm(c, report);
        }
        Ok(Outcome::Nothing)
    }

    fn report_vm(&mut self, c: &ReportVms, report: &VmReport) {
        let Some(mut vm) = self.state.vms.get(&report.vm).cloned() else { return };
        let ours = vm.claim.as_ref().is_some_and(|claim| claim.node == c.node && claim.epoch == report.epoch);
        // A pause ends when the host restarts.
        vm.paused &= vm.observed.as_ref().is_none_or(|last| last.boot_id == c.boot_id);
        let newer = match &vm.observed {
            Some(last) => last.boot_id != c.boot_id || c.sequence > last.sequence,
            None => true,
        };
        // An incomplete clone has no run to report.
        if !ours || !newer || vm.clone_of.is_some() {
            return;
        }
        let state = clip(&report.state);
        vm.observed = Some(Observed {
            boot_id: c.boot_id,
            sequence: c.sequence,
            run: report.run,
            state: state.clone(),
            at: self.at,
        });
        if report.armed_for == Some(vm.recovery.availability_revision)
            && vm.spec.availability == Availability::Failover
            && let Some(claim) = &mut vm.claim
        {
            claim.availability = Availability::Failover;
        }
        if report.run > vm.power.run && self.state.is_uncertain(report.epoch) {
            // The entry that began this run was lost, and so was the end of any restore before it.
            self.finish_restore(&mut vm);
            (vm.power.run, vm.power.want) = (report.run, WantPower::On);
        }
        let has_run =
            matches!(state, ObservedState::Running | ObservedState::Paused | ObservedState::GuestOff);
        // A guest keeps running after its file was removed, so this does not end `is_missing`.
        vm.root.exists |= has_run && self.supports(Feature::Trash) && vm.spec.size.disk_gib > 0;
        // A report about an earlier run says nothing about the current run.
        if vm.status != VmStatus::Deleting && report.run == vm.power.run {
            if is_up(&state) && vm.recovery.failed_starts > 0 && vm.recovery.restarts >= RESTARTS_MAX {
                // The host has used up these restarts, and it works again.
                vm.recovery.restarts = 1;
            }
            match report.state {
                ObservedState::StartFailed { .. } => {
                    vm.recovery.failed_starts = vm.recovery.failed_starts.saturating_add(1)
                }
                // A node that finds the ended run again repeats its failure.
                ObservedState::Failed { .. }
                    if vm.power.want == WantPower::Off || vm.task_state == Some(TaskState::Restarting) => {}
                ObservedState::Progress { .. } | ObservedState::Unknown { .. } | ObservedState::Stopped => {}
                ObservedState::Running
                | ObservedState::Paused
                | ObservedState::GuestOff
                | ObservedState::Failed { .. } => vm.recovery.failed_starts = 0,
            }
            self.follow(&mut vm, c, state);
            if let Some(note) = &report.note {
                let message = limits::clip(note).into();
                vm.fault = Some(Fault { message, node: Some(c.node), at: self.at });
            }
        }
        self.put_vm(vm);
    }

    /// Sets the VM's status by what its node reports about the current run.
    fn follow(&mut self, vm: &mut Vm, c: &ReportVms, state: ObservedState) {
        // How the last run ends does not matter for a VM that is leaving its node or being restarted.
        if vm.recovery.vacate.is_some() || vm.task_state == Some(TaskState::Restarting) && !is_up(&state) {
            return;
        }
        let fault =
            |message: Message| Some(Fault { message: self.stored(message), node: Some(c.node), at: self.at });
        let before = (vm.status, vm.task_state);
        let (what, message) = match (state, vm.power.want) {
            (ObservedState::Progress { .. }, WantPower::On) => {
                if vm.task_state.is_none() {
                    vm.task_state = Some(TaskState::PoweringOn);
                }
                return;
            }
            (ObservedState::Progress { .. }, WantPower::Off) => return,
            (ObservedState::Running, WantPower::On) => {
                if vm.status == VmStatus::Build {
                    self.build_succeeded(c.node);
                }
                vm.fault = None;
                vm.forget_failed_builds();
                (vm.recovery.failing_over, vm.recovery.lost_host) = (false, None);
                vm.recovery.next_restart_at = None;
                settle(vm, VmStatus::Active);
                ("active", Message::default())
            }
            (ObservedState::Paused, WantPower::On) => {
                vm.fault = None;
                settle(vm, VmStatus::Paused);
                ("paused", Message::default())
            }
            // The VM still runs while it is being stopped.
            (ObservedState::Running | ObservedState::Paused, WantPower::Off) => return,
            // Somebody ended the run on the host itself.
            (ObservedState::Stopped, WantPower::On) => {
                let message = codes::stopped_on_host();
                vm.power.want = WantPower::Off;
                vm.fault = fault(message.clone());
                settle(vm, VmStatus::Shutoff);
                ("shutoff", message)
            }
            (ObservedState::Stopped, WantPower::Off) => {
                // An unexpected end was reported before; the record keeps its reason.
                if vm.status != VmStatus::Error || vm.task_state.is_some() {
                    settle(vm, VmStatus::Shutoff);
                }
                ("shutoff", Message::default())
            }
            (ObservedState::GuestOff | ObservedState::Failed { .. }, WantPower::Off)
                if vm.task_state != Some(TaskState::PoweringOff) =>
            {
                return;
            }
            (
                ObservedState::GuestOff | ObservedState::Failed { .. } | ObservedState::StartFailed { .. },
                WantPower::Off,
            ) => {
                settle(vm, VmStatus::Shutoff);
                ("shutoff", Message::default())
            }
            (ObservedState::GuestOff, WantPower::On) => {
                let message = codes::guest_powered_off();
                vm.fault = fault(message.clone());
                self.run_ended(vm, VmStatus::Shutoff, message)
            }
            (ObservedState::Failed { reason } | ObservedState::StartFailed { reason }, WantPower::On) => {
                vm.fault = fault(reason.as_str().into());
                self.run_ended(vm, VmStatus::Error, reason.into())
            }
            (ObservedState::Unknown { reason }, _) => {
                vm.fault = fault(reason.into());
                return;
            }
        };
        if (vm.status, vm.task_state) != before {
            self.event(Kind::Vm, vm.id, &vm.name, what, message);
        }
    }
}

impl Cx<'_> {
    /// Handles a run that ended unexpectedly: the restart policy begins another, or the VM is off until a retry or a start.
    fn run_ended(&mut self, vm: &mut Vm, status: VmStatus, message: Message) -> (&'static str, Message) {
        let what = if status == VmStatus::Error { "error" } else { "shutoff" };
        match self.restart_by_policy(vm, status, &message) {
            Restart::Yes(pause_ms) => (what, codes::restart_scheduled(&message, &(pause_ms / 1000))),
            Restart::No => {
                if vm.recovery.failed_starts > 0 {
                    self.plan_retry(vm);
                }
                vm.power.want = WantPower::Off;
                settle(vm, status);
                (what, message)
            }
            Restart::CrashLoop(message) => {
                self.plan_retry(vm);
                vm.power.want = WantPower::Off;
                if let Some(fault) = &mut vm.fault {
                    fault.message = self.stored(message.clone());
                }
                settle(vm, VmStatus::Error);
                ("error", message)
            }
        }
    }

    /// Resets the failed builds that count against a node: as in Nova, one success clears them all.
    fn build_succeeded(&mut self, node: crate::values::id::NodeId) {
        if let Some(mut node) = self.state.nodes.get(&node).cloned().filter(|node| node.failed_builds > 0) {
            node.failed_builds = 0;
            self.state.nodes.insert(node.id, node);
        }
    }
}

fn is_up(state: &ObservedState) -> bool {
    matches!(state, ObservedState::Running | ObservedState::Paused)
}

fn settle(vm: &mut Vm, status: VmStatus) {
    vm.status = status;
    vm.task_state = None;
}

fn clip(state: &ObservedState) -> ObservedState {
    match state {
        ObservedState::Progress { step } => ObservedState::Progress { step: limits::clip(step) },
        ObservedState::Failed { reason } | ObservedState::StartFailed { reason } => {
            ObservedState::Failed { reason: limits::clip(reason) }
        }
        ObservedState::Unknown { reason } => ObservedState::Unknown { reason: limits::clip(reason) },
        plain => plain.clone(),
    }
}
