//! The life of a migration. The reservation and the hand-over follow rule 21 of FENCING.md.

use crate::apply::context::{Cx, check_expected, invalid, not_found, wrong_state};
use crate::apply::trash_intake::Leaving;
use crate::command::{BeginMigration, FailMigration, FinishMigration, HandOver, ReserveMigration};
use crate::records::migration_facts::KeptWidth;
use crate::records::node::Node;
use crate::records::operation::{
    Arrival, MAX_PAUSE_MS_MAX, Migration, MigrationRequest, Operation, OperationResult, RATE_BYTES_PER_S_MIN,
    Work,
};
use crate::records::trash::Cause;
use crate::records::vm::{Claim, TaskState, Unconfirmed, Vm, WantPower};
use crate::rules::actions::VmAction;
use crate::rules::feasible::devices_for;
use crate::rules::migration::{check_destination, check_source, interruption, is_live, reservation_of};
use crate::rules::names::qualified_name;
use crate::values::codes;
use crate::values::id::{Epoch, NodeId, OperationId};
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;

impl Cx<'_> {
    pub(super) fn begin_migration(&mut self, c: &BeginMigration) -> Result<Outcome, Reason> {
        if let Some(leadership) = c.leadership {
            self.check_leadership(leadership)?;
        }
        let mut vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        let request = c.request;
        check_request(&request)?;
        self.check_action(VmAction::Migrate, &vm)?;
        check_source(self.state, &vm, request.cold).map_err(wrong_state)?;
        match request.node {
            Some(node) => drop(self.destination_for(&vm, node)?),
            None if vm.spec.node.is_some() => {
                return Err(wrong_state(codes::migration_needs_node(&qualified_name(&vm.project, &vm.name))));
            }
            None => {}
        }
        let from = vm.claim.as_ref().expect("a VM that can leave its node has a claim").node;
        let migration =
            Migration { request, is_live: is_live(&vm, request.cold), from, to: None, pause_ms: None };
        self.begin_operation(&mut vm, Work::Migration(migration));
        let operation = vm.operation.expect("the operation has just begun");
        self.put_vm(vm);
        Ok(Outcome::Operation(operation))
    }

    /// A running VM is stopped for a cold migration only now, so that it keeps running while it is queued.
    pub(super) fn reserve_migration(&mut self, c: &ReserveMigration) -> Result<Outcome, Reason> {
        self.check_leadership(c.leadership)?;
        let (operation, migration) = self.running_migration(c.operation)?;
        if migration.to.is_some() || migration.request.node.is_some_and(|named| named != c.node) {
            return Err(Reason::StaleReport);
        }
        let mut vm = self.target_vm(&operation);
        let mut node = self.destination_for(&vm, c.node)?;
        if !self.state.has_migration_slot(migration.from) || !self.state.has_migration_slot(c.node) {
            return Err(wrong_state(codes::too_many_migrations(&self.state.policy.migrations_per_node)));
        }
        let parts = devices_for(&node, &node.free.devices, &vm).expect("the destination was checked");
        let resources = reservation_of(self.state, &vm);
        node.add_claim(&resources, &parts);
        let (epoch, availability) = (Epoch(self.revision), vm.spec.availability);
        vm.destination = Some(Box::new(Claim { node: c.node, epoch, resources, parts, availability }));
        self.event(Kind::Vm, vm.id, &vm.name, "migrating", codes::migration_reserved(&node.name, &epoch));
        self.state.nodes.insert(c.node, node);
        self.change_migration(c.operation).to = Some(c.node);
        if !migration.is_live {
            self.stop_for_operation(&mut vm, c.operation);
            self.apply_stop_timeout_of_drain(&mut vm, &migration);
        }
        self.outdate_admissions();
        self.put_vm(vm);
        Ok(Outcome::Operation(c.operation))
    }

    pub(super) fn hand_over(&mut self, c: &HandOver) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        let source = vm.claim.clone().ok_or(Reason::StaleReport)?;
        if source.epoch == c.to {
            return Ok(Outcome::Nothing);
        }
        let is_reserved = vm.destination.as_ref().is_some_and(|reserved| reserved.epoch == c.to);
        if (source.node, source.epoch) != (c.node, c.from) || !is_reserved {
            return Err(Reason::StaleReport);
        }
        let reserved = self.end_reservation(&mut vm).expect("the reservation was checked");
        let (from, to) = (source.node, reserved.node);
        let claim = Claim { resources: source.resources.clone(), ..reserved };
        self.uncount_claim(vm.id, &source);
        self.count_claim(vm.id, &claim);
        let left = Leaving { cause: Cause::Migrated, keeps: true, volumes: vm.spec.volumes.clone() };
        self.trash_placement(&vm, &source, &left);
        vm.root.adopted_from = None;
        if vm.mirror.is_none() {
            self.move_stored_disks(&vm, from, to);
        }
        vm.handed_over = vm.disk_epoch().map(|first| (c.to, first));
        vm.claim = Some(claim);
        vm.spec.node = vm.spec.node.map(|_| to);
        (vm.observed, vm.decision) = (None, None);
        let id = vm.operation.expect("a reservation belongs to a running migration");
        let is_live =
            self.state.operations.get(&id).and_then(|it| it.migration()).is_some_and(|it| it.is_live);
        let bits =
            self.state.nodes.get(&from).filter(|_| is_live && self.state.supports(Feature::KeptAddressWidth));
        vm.kept_width =
            bits.and_then(|node| vm.address_bits(node)).map(|bits| KeptWidth { run: vm.power.run, bits });
        // The drain that stopped the VM does not concern its new node.
        let was_stopped_by_drain = vm.recovery.stopped_for.take().is_some();
        let operation = self.change_operation(id);
        operation.is_committing = true;
        operation.starts_vm |= was_stopped_by_drain;
        // A resize can still be reverted on the new node, but the way back from an earlier migration is outdated.
        vm.unconfirmed.take_if(|earlier| matches!(**earlier, Unconfirmed::Migration { .. }));
        if operation.migration().is_some_and(|migration| migration.request.needs_confirmation) {
            vm.unconfirmed = Some(Box::new(Unconfirmed::Migration { from }));
        }
        let message = codes::handed_over(&self.name_of(from), &self.name_of(to), &c.to);
        self.event(Kind::Vm, vm.id, &vm.name, "migrated", message);
        self.put_vm(vm);
        Ok(Outcome::Operation(id))
    }

    pub(super) fn fail_migration(&mut self, c: &FailMigration) -> Result<Outcome, Reason> {
        let (operation, migration) = self.running_migration(c.operation)?;
        if operation.is_committing {
            return Err(Reason::StaleReport);
        }
        self.end_job(&operation, OperationResult::MigrationFailed { reason: c.reason.clip() });
        if c.restart && migration.is_live {
            self.restart_guest(&operation, codes::guest_ended_in_migration());
        }
        Ok(Outcome::Operation(c.operation))
    }

    pub(super) fn finish_migration(&mut self, c: &FinishMigration) -> Result<Outcome, Reason> {
        let (operation, migration) = self.running_migration(c.operation)?;
        let fits_mode = migration.is_live == (c.arrival != Arrival::Stored);
        if !operation.is_committing || operation.node != Some(c.node) || !fits_mode {
            return Err(Reason::StaleReport);
        }
        match c.arrival {
            Arrival::Resumed { pause_ms } => {
                self.change_migration(c.operation).pause_ms = pause_ms;
                self.end_job(&operation, OperationResult::Succeeded);
            }
            Arrival::Stored => self.end_job(&operation, OperationResult::Succeeded),
            Arrival::GuestLost => {
                self.end_job(&operation, OperationResult::GuestRestarted { node: self.name_of(c.node) });
                self.restart_guest(&operation, codes::guest_lost_in_migration());
            }
        }
        Ok(Outcome::Operation(c.operation))
    }

    /// Refuses a change that both nodes of a migration would have to make.
    pub(super) fn check_not_migrating(&self, vm: &Vm) -> Result<(), Reason> {
        self.state.migration_of(vm).map_or(Ok(()), |(operation, _)| {
            let name = qualified_name(&vm.project, &vm.name);
            Err(wrong_state(codes::change_during_migration(&name, &operation.id)))
        })
    }

    /// Ends the VM's reservation, and returns it. The caller stores the VM.
    pub(super) fn end_reservation(&mut self, vm: &mut Vm) -> Option<Claim> {
        let reserved = *vm.destination.take()?;
        let mut node = self.state.nodes.get(&reserved.node).cloned().expect("a reserved node exists");
        node.end_claim(&reserved.resources, &reserved.parts);
        node.compare_inventory(self.at, self.rules);
        self.state.nodes.insert(node.id, node);
        Some(reserved)
    }

    /// Fails the VM's migration if another change, such as a stop by a drain, has made it impossible. The caller stores the VM.
    pub(super) fn fail_interrupted_migration(&mut self, vm: &mut Vm) {
        let Some((operation, migration)) = self.state.migration_of(vm) else { return };
        let is_waiting_to_stop = !migration.is_live && migration.to.is_none() && vm.recovery.vacate.is_none();
        if operation.is_committing || is_waiting_to_stop {
            return;
        }
        if let Some(reason) = interruption(vm, migration).or_else(|| self.dropped_destination(vm)) {
            let starts_vm = operation.starts_vm;
            self.end_operation(vm, OperationResult::MigrationFailed { reason });
            if starts_vm && vm.power.want == WantPower::Off {
                (vm.power.want, vm.power.run) = (WantPower::On, vm.power.run + 1);
            }
        }
    }

    /// The reason why a replicated VM cannot be handed over, if the copy on its destination has been dropped.
    fn dropped_destination(&self, vm: &Vm) -> Option<Message> {
        let dropped = vm.mirror.as_ref()?.dropped()?.node;
        (vm.destination.as_ref()?.node == dropped)
            .then(|| codes::migration_lost_copy(&self.name_of_node(dropped)))
    }

    /// Fails the migrations from or to a fenced node, except cold migrations of pinned VMs. Those need no lease, and can resume.
    pub(super) fn fail_migrations_of_fenced(&mut self, node: &Node) {
        let needs_lease = |vm: &Vm| !vm.spec.availability.is_pinned();
        self.fail_migrations(&codes::migration_node_fenced(&node.name), &|vm, migration| {
            (migration.from == node.id || migration.to == Some(node.id))
                && (migration.is_live || needs_lease(vm))
        });
    }

    /// Fails the migrations to a node that is being removed. Those from it end with their claims.
    pub(super) fn fail_migrations_to(&mut self, node: &Node) {
        self.fail_migrations(&codes::migration_node_removed(&node.name), &|_, migration| {
            migration.to.or(migration.request.node) == Some(node.id)
        });
    }

    /// Fails all migrations after a recovery. If entries were lost, any reservation may have become a claim, so its epoch counts as
    /// lost too: the destination then keeps the VM as an orphan, and does not delete the only current disks.
    pub(super) fn fail_migrations_after_recovery(&mut self) {
        let reserved =
            self.state.vms.values().filter_map(|vm| Some(vm.destination.as_ref()?.epoch)).collect();
        if let Some(generation) = self.state.generations.last_mut().filter(|last| !last.is_complete) {
            generation.reservations = reserved;
        }
        self.fail_migrations(&codes::migration_cluster_recovered(), &|_, _| true);
    }

    fn fail_migrations(&mut self, reason: &Message, is_affected: &dyn Fn(&Vm, &Migration) -> bool) {
        let affected = self.state.migrations().into_iter().filter(|(operation, migration)| {
            !operation.is_committing && is_affected(&self.target_vm(operation), migration)
        });
        for operation in affected.map(|(operation, _)| operation.clone()).collect::<Vec<_>>() {
            self.end_job(&operation, OperationResult::MigrationFailed { reason: reason.clone() });
        }
    }

    /// Begins the next run of a VM whose guest a migration has ended.
    fn restart_guest(&mut self, operation: &Operation, why: Message) {
        let mut vm = self.target_vm(operation);
        if vm.power.want == WantPower::On && vm.recovery.vacate.is_none() {
            vm.power.run += 1;
            vm.task_state = Some(TaskState::PoweringOn);
            vm.recovery.next_restart_at = None;
            self.event(Kind::Vm, vm.id, &vm.name, "restarting", why);
            self.put_vm(vm);
        }
    }

    /// Moves the records and the space of the VM's local volumes and snapshots.
    fn move_stored_disks(&mut self, vm: &Vm, from: NodeId, to: NodeId) {
        let gib = self.state.stored_gib_of(vm);
        if gib > 0 {
            self.release_node(from, gib);
            self.charge_node(to, gib);
        }
        for volume in &vm.spec.volumes {
            if let Some(disk) = self.state.disks.get_mut(&(*volume).into()) {
                disk.nodes = vec![to];
            }
        }
        for id in &vm.snapshots.ids {
            self.state.snapshots.get_mut(id).expect("a listed snapshot has a record").node = to;
        }
    }

    fn destination_for(&self, vm: &Vm, node: NodeId) -> Result<Node, Reason> {
        let node = self.state.nodes.get(&node).ok_or_else(|| not_found(Kind::Node, node))?;
        check_destination(self.state, vm, node)
            .map_err(|(by, message)| Reason::Infeasible { by: by.to_owned(), message })?;
        Ok(node.clone())
    }

    fn running_migration(&self, id: OperationId) -> Result<(Operation, Migration), Reason> {
        let operation = self.running_operation(id, None)?;
        let migration = *operation.migration().ok_or(Reason::StaleReport)?;
        Ok((operation, migration))
    }

    fn change_migration(&mut self, id: OperationId) -> &mut Migration {
        match &mut self.change_operation(id).work {
            Work::Migration(migration) => migration,
            _ => unreachable!("the caller has checked the kind of the operation"),
        }
    }

    fn name_of(&self, node: NodeId) -> String {
        self.state.nodes.get(&node).expect("a claim is on a node that exists").name.clone()
    }
}

fn check_request(request: &MigrationRequest) -> Result<(), Reason> {
    if !(1..=MAX_PAUSE_MS_MAX).contains(&request.max_pause_ms) {
        return Err(invalid(
            "max_pause_ms",
            codes::out_of_range(&request.max_pause_ms, &1, &MAX_PAUSE_MS_MAX),
        ));
    }
    request.rate_bytes_per_s.map_or(Ok(()), |rate| check_rate("bandwidth_bytes_per_s", rate))
}

pub(super) fn check_rate(field: &'static str, bytes_per_s: u64) -> Result<(), Reason> {
    match bytes_per_s < RATE_BYTES_PER_S_MIN {
        true => Err(invalid(field, codes::migration_rate_too_low(&(RATE_BYTES_PER_S_MIN / 1024)))),
        false => Ok(()),
    }
}
