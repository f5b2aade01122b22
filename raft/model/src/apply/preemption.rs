//! Preemption: VMs that allow it leave their node for a VM of greater priority. Each evicted VM gets an event that
//! names the reason, and is listed in the record of the VM that it makes room for. Its claim ends as every claim does,
//! by its node's release (FENCING.md, rule 1), and the VM goes back to the queue.

use std::collections::BTreeSet;

use crate::apply::context::{Cx, invalid, not_found, some_names, wrong_state};
use crate::command::PreemptVms;
use crate::records::vm::{Reservation, TaskState, Vacate, Vm};
use crate::rules::feasible::may_evict;
use crate::values::codes;
use crate::values::id::{NodeId, VmId};
use crate::values::limits;
use crate::values::reply::{Kind, Outcome, Reason};

impl Cx<'_> {
    pub(super) fn preempt_vms(&mut self, c: &PreemptVms) -> Result<Outcome, Reason> {
        self.check_leadership(c.leadership)?;
        if !self.state.scheduler.preemption {
            return Err(wrong_state(codes::preemption_disabled()));
        }
        let mut vm = self.state.vms.get(&c.vm).cloned().ok_or_else(|| not_found(Kind::Vm, c.vm))?;
        if !self.state.waiting.contains(&c.vm) {
            return Err(wrong_state(codes::vm_not_waiting(&vm.name)));
        }
        let node = self.state.nodes.get(&c.node).ok_or_else(|| not_found(Kind::Node, c.node))?;
        let node = node.name.clone();
        if c.victims.is_empty() || c.victims.len() > limits::BATCH_MAX {
            return Err(invalid("victims", codes::batch_size(&c.victims.len(), &limits::BATCH_MAX)));
        }
        let victims =
            c.victims.iter().map(|id| self.victim(*id, &vm, c.node)).collect::<Result<Vec<Vm>, _>>()?;

        let names: Vec<String> = victims.iter().map(|victim| self.vm_name_for(&vm.project, victim)).collect();
        let names = some_names(names.iter().map(String::as_str));
        let message = codes::preempting(&node, &names);
        self.event(Kind::Vm, vm.id, &vm.name, "preempting", message);
        let priority = vm.spec.scheduling.priority;
        for mut victim in victims {
            let reason = codes::preempted(
                &self.vm_name_for(&victim.project, &vm),
                &victim.spec.scheduling.priority,
                &priority,
            );
            self.event(Kind::Vm, victim.id, &victim.name, "leaving", reason.clone());
            victim.recovery.vacate =
                Some(Vacate { since: self.at, reason: self.stored(reason), stop: c.stop, to: None });
            victim.recovery.next_restart_at = None;
            victim.task_state = Some(TaskState::Moving);
            self.put_vm(victim);
        }
        let since = match &vm.reserved {
            Some(reserved) if reserved.node == c.node => reserved.since,
            _ => self.revision,
        };
        let mut evicted = self.evicted_for(&vm, c.node);
        evicted.extend(c.victims.iter().copied());
        vm.reserved = Some(Reservation { node: c.node, since, evicted });
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }

    /// The VM `id`, if it may be evicted from `node` for `vm`.
    fn victim(&self, id: VmId, vm: &Vm, node: NodeId) -> Result<Vm, Reason> {
        let victim = self.state.vms.get(&id).cloned().ok_or_else(|| not_found(Kind::Vm, id))?;
        if victim.claim.as_ref().is_none_or(|claim| claim.node != node) || victim.recovery.vacate.is_some() {
            return Err(wrong_state(codes::victim_not_there(&victim.name)));
        }
        may_evict(vm, &victim).map_err(|why| wrong_state(codes::victim_protected(&victim.name, &why)))?;
        Ok(victim)
    }

    /// VMs that were evicted from `node` for `vm`, whether they have left yet or not.
    pub(super) fn evicted_for(&self, vm: &Vm, node: NodeId) -> BTreeSet<VmId> {
        let reserved = vm.reserved.as_ref().filter(|reserved| reserved.node == node);
        reserved.map(|reserved| reserved.evicted.clone()).unwrap_or_default()
    }
}
