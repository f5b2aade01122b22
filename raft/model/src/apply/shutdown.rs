//! The steps of a [`Shutdown`].

use std::collections::BTreeMap;

use crate::apply::context::{Cx, invalid, not_found, wrong_state};
use crate::apply::vm::power_off;
use crate::command::{CancelOperation, ShutdownChange, ShutdownStep};
use crate::records::rolling_reboot::RebootResult;
use crate::records::shutdown::{LIMIT_S_MAX, LIMIT_S_MIN, PROBLEMS_MAX, Shutdown, ShutdownPhase};
use crate::records::vm::{StopMode, TaskState, Vm, VmStatus, WantPower};
use crate::rules::actions::{VmAction, VmPhase};
use crate::rules::lost_disks;
use crate::rules::names::qualified_name;
use crate::values::codes;
use crate::values::id::{BootId, NodeId, Timestamp, VmId};
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;

/// The leader powers a guest off, so that this is recorded. The node does it this much later if the leader does not.
const NODE_MARGIN_S: u32 = 3;

impl Cx<'_> {
    pub(super) fn change_shutdown(&mut self, change: &ShutdownChange) -> Result<Outcome, Reason> {
        let holding = self.state.holding_shutdown().cloned();
        let not_running = || wrong_state(codes::shutdown_not_running());
        let shutdown = match *change {
            ShutdownChange::Begin { limit_s, powers_off } => {
                self.check_not_shut_down()?;
                let deadline = self.shutdown_deadline(limit_s)?;
                Shutdown { powers_off, ..self.begin_shutdown(deadline, Message::default()) }
            }
            ShutdownChange::Cancel => self.resume(holding.ok_or_else(not_running)?),
            ShutdownChange::BatteryLow { node, limit_s } => {
                let name = &self.state.nodes.get(&node).ok_or_else(|| not_found(Kind::Node, node))?.name;
                let (cause, deadline) = (codes::shutdown_battery_low(name), self.shutdown_deadline(limit_s)?);
                let mut shutdown = holding.unwrap_or_else(|| Shutdown {
                    is_for_battery: true,
                    ..self.begin_shutdown(deadline, cause)
                });
                shutdown.deadline = shutdown.deadline.min(deadline);
                // Each host now decides by its own UPS.
                shutdown.powers_off |= !self.supports(Feature::ShutdownPerHost);
                shutdown.on_battery.insert(node);
                shutdown
            }
            ShutdownChange::PowerReturned { node } => {
                let mut shutdown = holding.ok_or_else(not_running)?;
                // A node that is down reports its battery again if it returns with a low one.
                shutdown
                    .on_battery
                    .retain(|id| *id != node && self.state.nodes.get(id).is_some_and(|it| it.up));
                shutdown
            }
            ShutdownChange::Advance { leadership, seen, ref step } => {
                self.check_leadership(leadership)?;
                let current = self.state.shutdown.as_deref().filter(|it| it.revision == seen).cloned();
                self.advance_shutdown(current.ok_or(Reason::StaleReport)?, step)?
            }
        };
        self.put_shutdown(shutdown);
        Ok(Outcome::Nothing)
    }

    pub(super) fn check_not_shut_down(&self) -> Result<(), Reason> {
        self.state.holding_shutdown().map_or(Ok(()), |_| Err(wrong_state(codes::cluster_shut_down())))
    }

    /// Leaves the start of a VM to the end of a shutdown. Returns false if there is none, and the VM can start now.
    pub(super) fn starts_after_shutdown(&mut self, vm: VmId) -> bool {
        let Some(mut shutdown) = self.state.holding_shutdown().cloned() else { return false };
        shutdown.stopped.insert(vm, self.at);
        self.put_shutdown(shutdown);
        true
    }

    /// Keeps a VM off that a user stops. Returns whether the shutdown had already stopped it.
    pub(super) fn cancel_start_after_shutdown(&mut self, vm: &Vm) -> bool {
        let is_off = vm.power.want == WantPower::Off;
        let listing = self.state.shutdown.as_deref().filter(|it| it.stopped.contains_key(&vm.id));
        // The stop of any other VM is refused, and must change nothing.
        let Some(mut shutdown) =
            listing.filter(|_| self.supports(Feature::ShutdownPerHost) && (is_off || vm.is_on())).cloned()
        else {
            return false;
        };
        shutdown.stopped.remove(&vm.id);
        self.put_shutdown(shutdown);
        is_off
    }

    /// Lost entries may have ended the shutdown, or have moved its VMs. It then neither powers off a host nor starts a VM.
    pub(super) fn end_shutdown_after_recovery(&mut self, is_complete: bool) {
        let Some(shutdown) = self.state.shutdown.as_deref().filter(|it| it.phase != ShutdownPhase::Ended)
        else {
            return;
        };
        let mut shutdown = self.resume(shutdown.clone());
        if !is_complete {
            for vm in std::mem::take(&mut shutdown.stopped).keys().filter_map(|id| self.state.vms.get(id)) {
                note(
                    &mut shutdown,
                    codes::shutdown_vm_not_started(&name(vm), &codes::shutdown_cluster_recovered()),
                );
            }
        }
        self.put_shutdown(shutdown);
    }

    pub(super) fn step_shutdown_clock(&mut self, moved: impl Fn(Timestamp) -> Timestamp) {
        if let Some(shutdown) = self.state.shutdown.as_mut() {
            (shutdown.deadline, shutdown.since) = (moved(shutdown.deadline), moved(shutdown.since));
            shutdown.stopped.values_mut().for_each(|at| *at = moved(*at));
        }
    }

    fn shutdown_deadline(&self, limit_s: u32) -> Result<Timestamp, Reason> {
        match (LIMIT_S_MIN..=LIMIT_S_MAX).contains(&limit_s) {
            true => Ok(self.at.after_ms(u64::from(limit_s) * 1000)),
            false => Err(invalid("timeout_s", codes::reboot_time_range(&LIMIT_S_MIN, &LIMIT_S_MAX))),
        }
    }

    fn begin_shutdown(&mut self, deadline: Timestamp, cause: Message) -> Shutdown {
        if let Some(run) = self.state.running_reboot().cloned() {
            self.end_reboot(run, RebootResult::Cancelled { by: self.actor.name.clone() });
        }
        self.shutdown_event("shutdown-started", cause);
        Shutdown {
            began: self.revision,
            started_at: self.at,
            actor: self.actor.name.clone(),
            is_for_battery: false,
            on_battery: Default::default(),
            powers_off: true,
            deadline,
            phase: ShutdownPhase::Stopping,
            since: self.at,
            boots: self.current_boots(),
            // The previous shutdown may not have started all its VMs yet.
            stopped: self.state.shutdown.as_ref().map(|earlier| earlier.stopped.clone()).unwrap_or_default(),
            starting: Default::default(),
            problems: Vec::new(),
            revision: self.revision,
        }
    }

    fn advance_shutdown(&mut self, mut shutdown: Shutdown, step: &ShutdownStep) -> Result<Shutdown, Reason> {
        match (step, shutdown.phase) {
            (ShutdownStep::Stop { vms, timeout_s }, ShutdownPhase::Stopping | ShutdownPhase::Off) => {
                vms.iter().for_each(|vm| self.stop_for_shutdown(&mut shutdown, *vm, *timeout_s));
            }
            (ShutdownStep::Force { vms }, ShutdownPhase::Stopping) => {
                for id in vms {
                    let Some(mut vm) = self.state.vms.get(id).filter(|vm| vm.is_powering_off()).cloned()
                    else {
                        continue;
                    };
                    vm.power.stop = StopMode::Force;
                    note(&mut shutdown, codes::shutdown_vm_forced(&name(&vm)));
                    self.put_vm(vm);
                }
            }
            (ShutdownStep::Halt, ShutdownPhase::Stopping) => self.halt(&mut shutdown),
            (ShutdownStep::Resume, ShutdownPhase::Stopping | ShutdownPhase::Off) => {
                return Ok(self.resume(shutdown));
            }
            (ShutdownStep::Start { vms }, ShutdownPhase::Starting) => {
                (shutdown.since, shutdown.starting) = (self.at, vms.iter().copied().collect());
                vms.iter().for_each(|vm| self.start_after_shutdown(&mut shutdown, *vm));
            }
            (ShutdownStep::Finish, ShutdownPhase::Starting) if shutdown.stopped.is_empty() => {
                (shutdown.phase, shutdown.since) = (ShutdownPhase::Ended, self.at);
                shutdown.starting.clear();
                self.shutdown_event("shutdown-ended", Message::default());
            }
            _ => return Err(Reason::StaleReport),
        }
        Ok(shutdown)
    }

    /// Skips a VM whose migration can no longer be cancelled. The leader stops it when it has arrived.
    fn stop_for_shutdown(&mut self, shutdown: &mut Shutdown, id: VmId, timeout_s: u32) {
        let Some(vm) =
            self.state.vms.get(&id).filter(|vm| vm.is_on() || self.supports(Feature::ShutdownPerHost))
        else {
            return;
        };
        let (is_on, force_at) = (vm.is_on(), self.at.after_ms(u64::from(timeout_s) * 1000));
        if let Some((operation, starts_vm)) = self.state.migration_of(vm).map(|(it, _)| (it.id, it.starts_vm))
        {
            let cancel = CancelOperation { operation, force: false, damaged_input: false, expected: None };
            if self.cancel_operation(&cancel).is_err() {
                return;
            }
            if starts_vm && !is_on {
                // A cold migration has stopped the guest.
                shutdown.stopped.insert(id, force_at);
            }
        }
        if !is_on {
            return;
        }
        let mut vm = self.state.vms[&id].clone();
        if power_off(&mut vm, StopMode::Graceful { timeout_s: timeout_s.saturating_add(NODE_MARGIN_S) })
            .is_ok()
        {
            vm.recovery.next_restart_at = None;
            if let Some(vacate) = &mut vm.recovery.vacate {
                vacate.stop = vm.power.stop;
            }
            shutdown.stopped.insert(id, force_at);
            self.event(Kind::Vm, id, &vm.name, "stopping", codes::shutdown_of_cluster());
            self.put_vm(vm);
        }
    }

    fn halt(&mut self, shutdown: &mut Shutdown) {
        for vm in self.state.vms.values() {
            if vm.is_on() || vm.is_powering_off() {
                note(shutdown, codes::shutdown_vm_unconfirmed(&name(vm)));
            }
            if vm.needs_both_copies() {
                note(shutdown, codes::shutdown_copies_differ(&name(vm)));
            } else if vm.mirror.as_ref().is_some_and(|mirror| !mirror.record.clean) {
                note(shutdown, codes::shutdown_one_copy(&name(vm)));
            }
        }
        (shutdown.phase, shutdown.since, shutdown.boots) =
            (ShutdownPhase::Off, self.at, self.current_boots());
        self.shutdown_event("shut-down", Message::default());
    }

    fn resume(&mut self, shutdown: Shutdown) -> Shutdown {
        self.shutdown_event("shutdown-resumed", Message::default());
        Shutdown {
            phase: ShutdownPhase::Starting,
            since: self.at,
            on_battery: Default::default(),
            ..shutdown
        }
    }

    fn start_after_shutdown(&mut self, shutdown: &mut Shutdown, id: VmId) {
        let is_off = |vm: &&Vm| vm.power.want == WantPower::Off && vm.status != VmStatus::Deleting;
        let listed = shutdown.stopped.remove(&id).and_then(|_| self.state.vms.get(&id));
        let Some(mut vm) = listed.filter(is_off).cloned() else { return };
        let is_busy = VmPhase::additional(self.state, &vm)
            .any(|phase| matches!(phase, VmPhase::Replacing | VmPhase::Migrating));
        if let Some(operation) = vm.operation.filter(|_| is_busy) {
            self.change_operation(operation).starts_vm = true;
            return;
        }
        if vm.recovery.vacate.is_some() {
            // The VM starts on the node that it is moving to.
            (vm.power.want, vm.power.run) = (WantPower::On, vm.power.run + 1);
            vm.task_state = Some(TaskState::Moving);
            return self.put_vm(vm);
        }
        // The VM ran before, so it needs no new admission.
        match self.check_start_after_shutdown(&vm).and_then(|()| self.power_on(&mut vm, Some(self.revision)))
        {
            Ok(what) => {
                self.event(Kind::Vm, id, &vm.name, what, codes::shutdown_has_ended());
                self.put_vm(vm);
            }
            Err(reason) => {
                let problem = codes::shutdown_vm_not_started(
                    &name(&vm),
                    &reason.message().cloned().unwrap_or_default(),
                );
                self.event(Kind::Vm, id, &vm.name, "not-started", problem.clone());
                note(shutdown, problem);
            }
        }
    }

    /// A missing disk or storage may still appear after the boot, and the node refuses to start the VM without it.
    fn check_start_after_shutdown(&self, vm: &Vm) -> Result<(), Reason> {
        self.check_has_restored_data(vm)?;
        if let Some(loss) =
            lost_disks::obstacle(self.state, vm).filter(|_| self.supports(Feature::AwaitedLosses))
        {
            return Err(wrong_state(loss));
        }
        if self.state.awaited_restore(vm).is_some() { self.check_action(VmAction::Start, vm) } else { Ok(()) }
    }

    fn current_boots(&self) -> BTreeMap<NodeId, BootId> {
        let nodes = self.state.nodes.values().filter(|node| node.up);
        nodes.filter_map(|node| Some((node.id, node.report.as_ref()?.boot_id))).collect()
    }

    fn put_shutdown(&mut self, shutdown: Shutdown) {
        self.state.shutdown = Some(Shutdown { revision: self.revision, ..shutdown }.into());
    }

    fn shutdown_event(&mut self, what: &str, message: Message) {
        let Some(cluster) = &self.state.cluster else { return };
        let (id, name) = (cluster.id, cluster.name.clone());
        self.event(Kind::Cluster, id, &name, what, message);
    }
}

fn note(shutdown: &mut Shutdown, problem: Message) {
    match shutdown.problems.len() {
        count if count < PROBLEMS_MAX => shutdown.problems.push(problem),
        PROBLEMS_MAX => shutdown.problems.push(codes::shutdown_more_problems()),
        _ => {}
    }
}

fn name(vm: &Vm) -> String {
    qualified_name(&vm.project, &vm.name)
}
