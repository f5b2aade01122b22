//! Moves that an operator orders, for a better balance. A move is a migration, which keeps the disks. Releases up to 0.7.0 also
//! ordered moves without one: the VM is stopped, its epoch is released, and it is placed on the planned node if it still fits there.

use std::collections::{BTreeMap, BTreeSet};

use crate::apply::context::{Cx, invalid, not_found, wrong_state};
use crate::command::{BeginMigration, MoveVms, Relocation};
use crate::records::operation::{MigrationRequest, Operation};
use crate::records::vm::{StopMode, TaskState, Vacate, Vm};
use crate::records::workflow::{MoveStage, MovedVm};
use crate::rules::feasible::{can_arrive, capacity, claim_of, feasible};
use crate::rules::required_node::may_move;
use crate::values::codes;
use crate::values::id::{GroupId, NodeId, Revision};
use crate::values::limits;
use crate::values::reply::{Kind, Moved, Outcome, Reason};
use crate::values::resources::Resources;

/// VMs that are moving, and the room that they will take.
#[derive(Default)]
struct Heading {
    /// Resources that moving VMs will claim, by node.
    claims: BTreeMap<NodeId, Resources>,
    groups: BTreeSet<GroupId>,
    /// Number of moving VMs that can arrive ([`can_arrive`]).
    moving: usize,
    /// Name of one moving VM, for a refusal.
    one: String,
}

impl Heading {
    fn add(&mut self, vm: &Vm, to: NodeId) {
        self.claims.entry(to).or_default().add(&claim_of(&vm.spec));
        self.groups.extend(vm.spec.scheduling.group);
    }

    fn count(&mut self, vm: &Vm) {
        self.moving += 1;
        self.one.clone_from(&vm.name);
    }
}

impl Cx<'_> {
    pub(super) fn move_vms(&mut self, c: &MoveVms) -> Result<Outcome, Reason> {
        if c.moves.is_empty() || c.moves.len() > limits::BATCH_MAX {
            return Err(invalid("moves", codes::batch_size(&c.moves.len(), &limits::BATCH_MAX)));
        }
        self.admit(c.admitted)?;
        let mut heading = c.planned.map(|_| self.heading());
        let (mut begun, mut refused) = (Vec::new(), Vec::new());
        for relocation in &c.moves {
            let moved = match c.migration {
                Some(options) => self.move_by_migration(relocation, options),
                None => self.move_vm(relocation, c.stop, heading.as_mut()),
            };
            match moved {
                Ok(moved) => begun.push(moved),
                Err(reason) => refused.push((relocation.vm, reason)),
            }
        }
        if c.migration.is_some() && !begun.is_empty() {
            for relocation in &c.later {
                match self.check_planned_migration(relocation) {
                    Ok(moved) => begun.push(moved),
                    Err(reason) => refused.push((relocation.vm, reason)),
                }
            }
        }
        Ok(match c.planned {
            Some(planned) => Outcome::Moved { begun, planned, refused },
            None => Outcome::Placed { refused },
        })
    }

    /// Queues the migration for one move. The reservation checks the node's capacity again, and limits the migrations at a time.
    fn move_by_migration(&mut self, c: &Relocation, options: MigrationRequest) -> Result<Moved, Reason> {
        let moved = self.check_planned_migration(c)?;
        let request = MigrationRequest { node: Some(c.to), cold: options.cold || c.cold, ..options };
        self.begin_migration(&BeginMigration { vm: c.vm, request, leadership: None, expected: None })?;
        Ok(moved)
    }

    fn check_planned_migration(&self, c: &Relocation) -> Result<Moved, Reason> {
        let vm = self.vm(c.vm)?;
        if vm.spec.node.is_some() {
            return Err(wrong_state(codes::vm_cannot_move(&vm.name, &codes::move_fixed_node())));
        }
        let claim = vm.claim.as_ref().filter(|claim| claim.epoch == c.epoch);
        let from = claim.ok_or_else(|| wrong_state(codes::move_outdated(&vm.name)))?.node;
        Ok(Moved { vm: c.vm, from, to: c.to, gain: c.gain })
    }

    /// Makes the only attempt at a migration that has waited for other moves.
    pub(super) fn begin_planned_migration(
        &mut self,
        moved: &mut MovedVm,
        admitted: Revision,
    ) -> Result<(), Reason> {
        let MoveStage::Planned { epoch, to, options } = moved.stage else { return Err(Reason::StaleReport) };
        self.admit(Some(admitted))?;
        let relocation = Relocation { vm: moved.vm, epoch, to, gain: 0, cold: false };
        moved.stage = match self.move_by_migration(&relocation, options) {
            Ok(_) => MoveStage::Migrating(Operation::id_for(moved.vm.0, self.revision)),
            Err(reason) => MoveStage::Refused(reason),
        };
        Ok(())
    }

    /// VMs that are moving to a node and hold no claim there yet.
    fn heading(&self) -> Heading {
        let mut heading = Heading::default();
        for vm in self.state.vms.values() {
            let leaving = vm.claim.as_ref().and(vm.recovery.vacate.as_ref()).and_then(|vacate| vacate.to);
            let waiting = vm.recovery.move_to.filter(|_| self.state.waiting.contains(&vm.id));
            if let Some(to) = leaving.or(waiting) {
                heading.add(vm, to);
                if can_arrive(self.state, vm) {
                    heading.count(vm);
                }
            }
        }
        heading
    }

    /// Begins one move. With `heading`, the node must have room beside the VMs that move there already, few VMs may be
    /// moving, and none of the VM's group: the proposer may not have seen moves that another client began.
    fn move_vm(
        &mut self,
        c: &Relocation,
        stop: StopMode,
        heading: Option<&mut Heading>,
    ) -> Result<Moved, Reason> {
        let mut vm = self.vm(c.vm)?;
        let to = self.state.nodes.get(&c.to).ok_or_else(|| not_found(Kind::Node, c.to))?;
        may_move(self.state, &vm).map_err(|why| wrong_state(codes::vm_cannot_move(&vm.name, &why)))?;
        let stands = vm.claim.as_ref().filter(|claim| claim.epoch == c.epoch && claim.node != c.to);
        let Some(from) = stands.map(|claim| claim.node) else {
            return Err(wrong_state(codes::move_outdated(&vm.name)));
        };
        if let Some(heading) = heading {
            if heading.moving >= limits::MOVES_AT_ONCE
                || vm.spec.scheduling.group.is_some_and(|group| heading.groups.contains(&group))
            {
                return Err(wrong_state(match heading.moving {
                    0 => codes::move_must_wait(&vm.name),
                    _ => codes::move_must_wait_for(&vm.name, &heading.one),
                }));
            }
            let mut taken = to.allocated.clone();
            taken.add(heading.claims.entry(c.to).or_default());
            let claim = claim_of(&vm.spec);
            feasible(self.state, to, &vm)
                .and_then(|()| {
                    capacity(to, &taken, &claim, &vm.spec).map_err(|refusal| ("Capacity", refusal))
                })
                .map_err(|(by, message)| Reason::Infeasible { by: by.to_owned(), message })?;
            heading.add(&vm, c.to);
            heading.count(&vm);
        }
        let reason = codes::rebalance_to(&to.name);
        vm.recovery.vacate =
            Some(Vacate { since: self.at, reason: self.stored(reason.clone()), stop, to: Some(c.to) });
        vm.recovery.next_restart_at = None;
        vm.task_state = Some(TaskState::Moving);
        self.event(Kind::Vm, vm.id, &vm.name, "leaving", reason);
        self.put_vm(vm);
        Ok(Moved { vm: c.vm, from, to: c.to, gain: c.gain })
    }
}
