//! Changes to the hardware of a VM, which are pending until its node confirms them.
//!
//! While a change is pending, the VM holds everything that its guest may have. Only a report about the latest change releases
//! capacity or a volume.

use crate::apply::context::Cx;
use crate::apply::resize::growth;
use crate::command::{ReportHardware, SetVmPower};
use crate::records::vm::{
    Claim, Hardware, Obstacle, PendingHardware, StopMode, Vm, VmSpec, VmStatus, WantPower,
};
use crate::rules::actions::VmPhase;
use crate::rules::feasible::claim_of;
use crate::rules::guests::stop_timeout_s;
use crate::values::id::VolumeId;
use crate::values::limits;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::resources::Size;

impl Cx<'_> {
    /// Records the hardware that the VM has. Call it before changing the specification or the size of an attached volume. The
    /// caller stores the VM.
    pub(super) fn begin_hardware_change(&self, vm: &mut Vm) {
        if vm.claim.is_none() {
            return;
        }
        let mut pending = vm.pending.take().unwrap_or_else(|| self.nothing_pending(vm));
        (pending.revision, pending.obstacle) = (self.revision, None);
        vm.pending = Some(pending);
    }

    fn nothing_pending(&self, vm: &Vm) -> Box<PendingHardware> {
        Box::new(PendingHardware::new(self.revision, self.state.wanted_hardware(vm)))
    }

    pub(super) fn report_hardware(&mut self, c: &ReportHardware) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        let is_holder = vm.claim.as_ref().is_some_and(|claim| (claim.node, claim.epoch) == (c.node, c.epoch));
        let is_current = (c.run, c.revision) == (vm.power.run, vm.hardware_revision());
        if !is_holder || !is_current || vm.status == VmStatus::Deleting {
            return Err(Reason::StaleReport);
        }
        if let Some(obstacle) = &c.obstacle {
            self.record_obstacle(vm, obstacle, c.has.as_ref());
        } else if vm.pending.take().is_some() {
            let size = vm.spec.size;
            self.fit_claim(&mut vm, size);
            self.event(Kind::Vm, vm.id, &vm.name, "reconfigured", "");
            self.put_vm(vm);
        }
        Ok(Outcome::Vm(c.vm))
    }

    /// Records why a change is incomplete. Nothing is pending yet if the guest was started from an outdated record.
    fn record_obstacle(&mut self, mut vm: Vm, obstacle: &Obstacle, has: Option<&Hardware>) {
        let mut pending = vm.pending.clone().unwrap_or_else(|| self.nothing_pending(&vm));
        if let Some(has) = has {
            let is_free = |id: VolumeId| {
                let volume = self.state.volumes.get(&id).filter(|volume| !volume.file.is_deleting);
                volume.is_some_and(|volume| {
                    vm.spec.availability.is_pinned() || !volume.is_unguarded() || vm.mirrors(id.into())
                }) && self.state.users_of_volume(id).next().is_none()
            };
            pending.has = has.clone();
            pending.has.volumes.retain(|volume| vm.uses_volume(volume.id) || is_free(volume.id));
            let size = Size { vcpus: has.vcpus, memory_mib: has.memory_mib, ..vm.spec.size };
            self.fit_claim(&mut vm, size);
        }
        let obstacle = match obstacle {
            Obstacle::Failed { reason } => Obstacle::Failed { reason: limits::clip(reason) },
            other => other.clone(),
        };
        let restarts = obstacle.needs_restart()
            && std::mem::take(&mut pending.restart)
            && matches!(VmPhase::basic(&vm), VmPhase::Running | VmPhase::Paused);
        if restarts {
            pending.obstacle = None;
        } else if pending.obstacle.as_ref() != Some(&obstacle) {
            let what = match obstacle {
                Obstacle::Failed { .. } => "reconfigure-failed",
                Obstacle::GuestPaused => "reconfigure-deferred",
                _ => "restart-needed",
            };
            self.event(Kind::Vm, vm.id, &vm.name, what, obstacle.message());
            pending.obstacle = Some(obstacle);
        }
        vm.pending = Some(pending);
        let id = vm.id;
        self.put_vm(vm);
        if restarts {
            let stop = StopMode::Graceful { timeout_s: stop_timeout_s(self.state, &self.state.vms[&id]) };
            let reboot = SetVmPower {
                vm: id,
                want: WantPower::On,
                reboot: true,
                stop,
                admitted: None,
                expected: None,
            };
            // If the reboot is refused, the node reports the obstacle again.
            let _ = self.set_vm_power(&reboot);
        }
    }

    /// Makes the claim cover exactly the VM's specification and the size that its guest has.
    fn fit_claim(&mut self, vm: &mut Vm, has: Size) {
        let Some(claim) = vm.claim.clone() else { return };
        let mut resources = claim_of(&vm.spec);
        resources.add(&growth(&resources, &claim_of(&VmSpec { size: has, ..vm.spec.clone() })));
        self.replace_claim(vm, Claim { resources, ..claim });
    }

    /// Replaces the VM's claim with another one on the same node. The caller stores the VM.
    pub(super) fn replace_claim(&mut self, vm: &mut Vm, claim: Claim) {
        let Some(before) = vm.claim.as_ref().filter(|before| **before != claim) else { return };
        let mut node = self.state.nodes.get(&claim.node).cloned().expect("a claim is on a node that exists");
        node.end_claim(&before.resources, &before.parts);
        node.add_claim(&claim.resources, &claim.parts);
        node.compare_inventory(self.at, self.rules);
        self.state.nodes.insert(node.id, node);
        vm.claim = Some(claim);
    }
}
