//! Steps of nodes and operators that the tests of migrations share.

use holm_model::command::{BeginMigration, Command, FailMigration, FinishMigration, HandOver};
use holm_model::migration_facts::MigrationFacts;
use holm_model::operation::{Arrival, Migration as Record, MigrationRequest, OperationResult};
use holm_model::vm::{Availability, DiskLoss, ObservedState, TaskState};
use holm_model::{NodeId, OperationId, Outcome, VmId, invariant};
use holm_sched::controllers::{Drain, Migration};
use holm_sched::migration::{Outlook, outlook};
use holm_sched::{Controller, Facts};
use holm_wording::Worded;

use crate::cluster::{Cluster, SMALL_VM};

pub fn to(node: u64) -> MigrationRequest {
    MigrationRequest { node: Some(NodeId(node)), ..MigrationRequest::default() }
}

pub fn cold() -> MigrationRequest {
    MigrationRequest { cold: true, ..MigrationRequest::default() }
}

impl Cluster {
    /// Runs the VM that `create` makes on node `n`, without binding it to that node.
    pub fn running_on(&mut self, n: u64, create: impl FnOnce(&mut Self) -> VmId) -> VmId {
        let others = self.state.nodes.values().filter(|node| node.id.0 != n && node.enabled);
        let others: Vec<u64> = others.map(|node| node.id.0).collect();
        others.iter().for_each(|node| self.cordon(*node, "not yet"));
        let vm = create(self);
        assert_eq!(self.placed_on(vm), Some(n));
        self.run(vm);
        others.iter().for_each(|node| self.uncordon(*node));
        vm
    }

    pub fn small_on(&mut self, n: u64) -> VmId {
        self.running_on(n, |cluster| cluster.vm(SMALL_VM))
    }

    pub fn failover_on(&mut self, n: u64, size: holm_model::flavor::Size) -> VmId {
        self.running_on(n, |cluster| {
            cluster.create(size, |vm| {
                (vm.availability, vm.policies.disk_loss) = (Availability::Failover, DiskLoss::Recreate)
            })
        })
    }

    pub fn report_facts(&mut self, n: u64, facts: MigrationFacts) {
        self.report_with(n, |report| report.migration = Some(facts));
    }

    pub fn outlook(&self, vm: VmId, request: MigrationRequest) -> Outlook {
        outlook(&self.state, self.record(vm), &request)
    }

    pub fn begin(&mut self, vm: VmId, request: MigrationRequest) -> OperationId {
        let begin = BeginMigration { vm, request, leadership: None, expected: None };
        let Outcome::Operation(id) = self.done(Command::BeginMigration(begin)).outcome else {
            panic!("no operation")
        };
        id
    }

    /// Runs the controllers of drains and migrations until they are at rest.
    pub fn control(&mut self) {
        self.control_with(&Facts { now: self.now, ..Facts::default() });
    }

    pub fn control_with(&mut self, facts: &Facts) {
        for _ in 0..20 {
            let before = self.state.revision;
            for controller in [&Drain as &dyn Controller, &Migration] {
                self.carry_out(controller.decide(&self.state, facts));
            }
            invariant::check(&self.state).unwrap();
            if self.state.revision == before {
                return;
            }
        }
        panic!("the controllers do not come to rest");
    }

    pub fn migration(&self, vm: VmId) -> Option<Record> {
        self.state.migration_of(self.record(vm)).map(|(_, migration)| *migration)
    }

    /// The node that is reserved for `vm`.
    pub fn reserved(&self, vm: VmId) -> Option<u64> {
        self.record(vm).destination.as_ref().map(|reserved| reserved.node.0)
    }

    pub fn node_of(&self, vm: VmId) -> u64 {
        self.record(vm).claim.as_ref().expect("the VM is placed").node.0
    }

    pub fn hand_over(&mut self, vm: VmId) {
        if self.record(vm).task_state == Some(TaskState::PoweringOff) {
            self.tell(vm, ObservedState::Stopped);
        }
        let (claim, reserved) =
            (self.record(vm).claim.clone().unwrap(), self.record(vm).destination.clone().unwrap());
        self.done(Command::HandOver(HandOver {
            vm,
            node: claim.node,
            from: claim.epoch,
            to: reserved.epoch,
        }));
    }

    pub fn arrive(&mut self, vm: VmId) {
        let is_live = self.migration(vm).unwrap().is_live;
        let arrival = if is_live { Arrival::Resumed { pause_ms: None } } else { Arrival::Stored };
        let (operation, node) = (self.record(vm).operation.unwrap(), NodeId(self.node_of(vm)));
        self.done(Command::FinishMigration(FinishMigration { operation, node, arrival }));
    }

    /// The nodes complete the migration of `vm`, and the controllers continue.
    pub fn complete(&mut self, vm: VmId) {
        self.hand_over(vm);
        self.arrive(vm);
        self.control();
    }

    /// The source gives up the migration of `vm`, and the controllers continue.
    pub fn give_up(&mut self, vm: VmId) {
        let operation = self.record(vm).operation.unwrap();
        self.done(Command::FailMigration(FailMigration {
            operation,
            reason: "the link broke".into(),
            restart: false,
        }));
        self.control();
    }

    /// Why the migration has failed. None while it is running.
    pub fn failure(&self, operation: OperationId) -> Option<String> {
        match &self.state.operations[&operation].end.as_ref()?.result {
            OperationResult::MigrationFailed { reason } => Some(reason.worded()),
            other => panic!("the migration ended with {other:?}"),
        }
    }
}
