//! Migrates a running VM to its other copy when the copy on its own node has been dropped (FENCING.md, rule 28e). Until then
//! the guest reads and writes over the network, and the failure of either node stops it.

use std::collections::BTreeSet;

use holm_model::command::{BeginMigration, Command};
use holm_model::mirror::Mirror;
use holm_model::operation::{MigrationCause, MigrationRequest, Operation};
use holm_model::vm::{Vm, VmStatus, WantPower};
use holm_model::{NodeId, Revision, State, Timestamp};

use crate::controllers::controller::Facts;
use crate::controllers::node_health::doubtful;
use crate::decide::migration::outlook;

/// The time between the end of one attempt and the next.
pub const MIGRATION_PAUSE_MS: u64 = 60_000;

/// The next migration to begin. A migration takes a slot on both nodes, so each needs a new decision.
pub fn next_migration(
    state: &State,
    mirrors: &[(&Vm, &Mirror)],
    facts: &Facts,
    leadership: Revision,
) -> Option<Command> {
    let withheld = doubtful(facts);
    let request = MigrationRequest { cause: MigrationCause::DiskFailure, ..MigrationRequest::default() };
    let (vm, _) = mirrors.iter().find(|(vm, mirror)| {
        let owner = vm.claim.as_ref().map(|claim| claim.node);
        let is_ready = |node| is_ready(state, &withheld, node);
        mirror.dropped().is_some_and(|dropped| Some(dropped.node) == owner)
            && is_running(vm)
            && mirror.members().all(|member| is_ready(member.node))
            && !was_tried_recently(state, vm, facts.now)
            && outlook(state, vm, &request).destination.is_some()
    })?;
    let (vm, leadership) = (vm.id, Some(leadership));
    Some(Command::BeginMigration(BeginMigration { vm, request, leadership, expected: None }))
}

fn is_running(vm: &Vm) -> bool {
    vm.power.want == WantPower::On
        && vm.task_state.is_none()
        && vm.operation.is_none()
        && matches!(vm.status, VmStatus::Active | VmStatus::Paused)
}

fn is_ready(state: &State, withheld: &BTreeSet<NodeId>, node: NodeId) -> bool {
    !withheld.contains(&node) && state.has_migration_slot(node)
}

fn was_tried_recently(state: &State, vm: &Vm, now: Timestamp) -> bool {
    let is_attempt = |operation: &&Operation| {
        operation.vm() == Some(vm.id)
            && operation.migration().is_some_and(|it| it.request.cause == MigrationCause::DiskFailure)
    };
    let mut ends =
        state.operations.values().filter(is_attempt).filter_map(|operation| operation.end.as_ref());
    ends.any(|end| now.since_ms(end.at) < MIGRATION_PAUSE_MS)
}
