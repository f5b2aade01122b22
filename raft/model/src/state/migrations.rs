//! Lookups of running migrations.

use crate::records::disk_snapshot::Snapshot;
use crate::records::operation::{Migration, Operation};
use crate::records::vm::{Claim, Vm};
use crate::state::replicated::State;
use crate::values::id::NodeId;

impl State {
    /// The migration that is running on `vm`.
    pub fn migration_of(&self, vm: &Vm) -> Option<(&Operation, &Migration)> {
        let operation = self.operation_on(vm)?;
        Some((operation, operation.migration()?))
    }

    /// All running migrations, oldest first.
    pub fn migrations(&self) -> Vec<(&Operation, &Migration)> {
        let mut running: Vec<_> = self.unordered_migrations().collect();
        running.sort_by_key(|(operation, _)| operation.began);
        running
    }

    /// The VMs that have a reservation on `node`.
    pub fn incoming(&self, node: NodeId) -> impl Iterator<Item = &Vm> {
        self.unordered_migrations()
            .filter(move |(operation, migration)| migration.to == Some(node) && !operation.is_committing)
            .filter_map(|(operation, _)| self.vms.get(&operation.vm()?))
    }

    /// Everything that holds CPUs, memory and devices of `node`.
    pub fn claims_and_reservations_on(&self, node: NodeId) -> impl Iterator<Item = &Claim> {
        let reservations = self.incoming(node).filter_map(|vm| vm.destination.as_deref());
        self.vms_on(node).filter_map(|vm| vm.claim.as_ref()).chain(reservations)
    }

    /// Whether `node` may take part in one more migration. Queued migrations do not count, and neither do those that
    /// have been handed over, because they transfer no more data.
    pub fn has_migration_slot(&self, node: NodeId) -> bool {
        let copying = self.unordered_migrations().filter(|(operation, migration)| {
            !operation.is_committing && migration.to.is_some_and(|to| to == node || migration.from == node)
        });
        copying.count() < self.policy.migrations_per_node as usize
    }

    /// The space of the snapshots and local volumes of `vm`. It is not part of the claim, but migrates with the VM.
    pub fn stored_gib_of(&self, vm: &Vm) -> u64 {
        let volumes = self.local_volumes_of(vm).map(|(_, disk)| disk.size_gib);
        volumes.chain(self.snapshots_of(vm).map(Snapshot::space_gib)).sum()
    }

    fn unordered_migrations(&self) -> impl Iterator<Item = (&Operation, &Migration)> {
        let running = self.operations.values().filter(|operation| operation.is_running());
        running.filter_map(|operation| Some((operation, operation.migration()?)))
    }
}
