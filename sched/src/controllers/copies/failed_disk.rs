//! Moves a running VM to its other copy when the copy on its own node has been dropped (FENCING.md, rule 28e). Until then
//! the guest reads and writes over the network, and the failure of either node stops it.
//!
//! A migration must write its seal to the source's disk (rule 21c), which is impossible if that disk has failed completely.
//! The VM therefore restarts on the other node when migrations keep failing.

use std::collections::BTreeSet;

use holm_model::command::{BeginMigration, Command, VacateVms};
use holm_model::mirror::Mirror;
use holm_model::operation::{End, MigrationCause, MigrationRequest, Operation, OperationResult};
use holm_model::required_node::required_node;
use holm_model::vm::{StopMode, Vm, VmStatus, WantPower};
use holm_model::{NodeId, Revision, State, codes};

use crate::controllers::controller::Facts;
use crate::controllers::node_health::doubtful;
use crate::decide::migration::outlook;

/// The time between the end of one attempt and the next.
pub const MIGRATION_PAUSE_MS: u64 = 30_000;
/// The number of failed migrations after which the VM restarts instead.
const FAILURES_MAX: usize = 2;

/// The next move to begin. A migration takes a slot on both nodes, so each needs a new decision.
pub fn next_move(
    state: &State,
    mirrors: &[(&Vm, &Mirror)],
    facts: &Facts,
    leadership: Revision,
) -> Option<Command> {
    let withheld = doubtful(facts);
    let request = MigrationRequest { cause: MigrationCause::DiskFailure, ..MigrationRequest::default() };
    mirrors.iter().find_map(|&(vm, mirror)| {
        let owner = vm.claim.as_ref()?.node;
        let may_move = mirror.dropped()?.node == owner
            && is_running(vm)
            && mirror.members().all(|member| is_ready(state, &withheld, member.node))
            && outlook(state, vm, &request).destination.is_some();
        if !may_move {
            return None;
        }
        let since = mirror.behind_since.get(&owner);
        let ends: Vec<&End> = attempts(state, vm).filter(|end| Some(&end.at) >= since).collect();
        let failures =
            ends.iter().filter(|end| matches!(end.result, OperationResult::MigrationFailed { .. }));
        if failures.count() >= FAILURES_MAX && required_node(state, vm).is_none() {
            let reason = codes::own_copy_not_current();
            let stop = StopMode::Graceful { timeout_s: holm_model::guests::stop_timeout_s(state, vm) };
            return Some(Command::VacateVms(VacateVms {
                to: None,
                leadership,
                vms: vec![vm.id],
                reason,
                stop,
            }));
        }
        let is_due = ends.iter().all(|end| facts.now.since_ms(end.at) >= MIGRATION_PAUSE_MS);
        let (vm, leadership) = (vm.id, Some(leadership));
        is_due.then_some(Command::BeginMigration(BeginMigration { vm, request, leadership, expected: None }))
    })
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

/// The ends of the migrations with which this controller has tried to move `vm`.
fn attempts<'a>(state: &'a State, vm: &'a Vm) -> impl Iterator<Item = &'a End> {
    let is_attempt = |operation: &&Operation| {
        operation.vm() == Some(vm.id)
            && operation.migration().is_some_and(|it| it.request.cause == MigrationCause::DiskFailure)
    };
    state.operations.values().filter(is_attempt).filter_map(|operation| operation.end.as_ref())
}
