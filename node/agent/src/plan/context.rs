//! The inputs of the plan, and predicates about them.

use holm_model::vm::{Availability, Vm};
use holm_model::{BootId, ClusterId, NodeId, OperationId, Revision, State};
use holm_node_base::lease;
use holm_vmm::hypervisor::{Instance, InstanceState};

/// Facts that the plan uses besides record and observation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlanContext {
    pub me: NodeId,
    pub cluster: ClusterId,
    /// This host's current boot.
    pub boot: BootId,
    /// Revision of the replica from which the record was read.
    pub applied: Revision,
    /// Whether a linearizable read has succeeded since the cluster recognised this host: the replica has caught up.
    pub caught_up: bool,
    /// Whether no quorum has answered for so long that the daemon may start the VMs that it already had.
    pub waited: bool,
    /// Whether the cluster said that this node is no longer a member: no VM may start.
    pub removed: bool,
    /// Whether the guests of this host were powered off for its shutdown: no VM may start.
    pub held: bool,
    /// Whether the run was ended for a shutdown that was then called off.
    pub allowed_again: bool,
    /// Whether the record of this node says that it is fenced.
    pub fenced: bool,
    /// Permissions under this node's lease, with the replica from which the record was read.
    pub lease: lease::Status,
    /// Whether the VM runs although the lease to which it is bound ended a while ago.
    pub overdue: bool,
    /// Whether the cluster cannot tell what became of the placement that is here (see `orphans::stray`).
    pub is_stray: bool,
    /// Whether the placement that is here has ended, and the trash has an item for its files.
    pub is_discarded: bool,
    /// Whether entries that the cluster has lost may have changed or ended the VM's claim.
    pub is_uncertain: bool,
    /// Whether a lost entry may have handed the sealed epoch over to a node that still runs the VM.
    pub is_seal_uncertain: bool,
    /// The VM's running migration.
    pub migration: Option<Migrating>,
    /// Whether this node has started the VM after its hand-over, because the received guest was lost.
    pub has_booted_again: bool,
    /// Whether it is this VM's turn among the VMs that start because the host was down, or that fail over to it.
    pub turn: bool,
    /// Whether a rolling reboot has stopped the VM, so that it waits for its turn too.
    pub was_stopped_for_reboot: bool,
}

/// The facts about a migration that are not in the VM's record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Migrating {
    pub operation: OperationId,
    pub is_live: bool,
    /// Whether the VM's claim is on the destination.
    pub is_handed_over: bool,
}

impl Migrating {
    /// The running migration of `vm`.
    pub fn of(state: &State, vm: &Vm) -> Option<Self> {
        let (operation, migration) = state.migration_of(vm)?;
        Some(Self {
            operation: operation.id,
            is_live: migration.is_live,
            is_handed_over: operation.is_committing,
        })
    }
}

/// Whether another cluster placed this instance, so that this one must leave it alone.
pub fn is_foreign(cluster: ClusterId, instance: &Instance) -> bool {
    instance.cluster.is_some_and(|placed_by| placed_by != cluster)
}

/// Whether the VM may run only under a lease: failover is asked for, or in force.
pub fn needs_lease(vm: &Vm) -> bool {
    let in_force = vm.claim.as_ref().map_or(Availability::Pinned, |claim| claim.availability);
    vm.spec.availability == Availability::Failover || in_force == Availability::Failover
}

/// Waits if the host has seen a newer record than the replica: nothing follows from an outdated one.
pub fn lags(ahead: bool) -> bool {
    ahead
}

/// Whether the VM has a VMM process.
pub fn alive(state: &InstanceState) -> bool {
    match state {
        InstanceState::Incoming
        | InstanceState::Running
        | InstanceState::Paused
        | InstanceState::Frozen { .. }
        | InstanceState::Unresponsive { .. } => true,
        InstanceState::Prepared | InstanceState::Ended(_) => false,
    }
}
