//! Gives queued migrations their destinations, and fails migrations that cannot reach their hand-over. A migration that has been
//! handed over is never failed, because the destination then has the only copy of the VM.

use std::collections::BTreeSet;

use holm_model::command::{Command, FailMigration, ReserveMigration};
use holm_model::node::Node;
use holm_model::operation::{COLD_RETRY_MS, Migration as Record, Operation};
use holm_model::vm::{TaskState, Vm};
use holm_model::{Message, NodeId, State, codes};

use crate::controllers::controller::{Controller, Facts};
use crate::controllers::node_health::doubtful;
use crate::controllers::overdue;
use crate::decide::migration::choose;
use crate::decide::other_copy;

/// Reserves destinations, and fails migrations.
#[derive(Clone, Copy, Debug)]
pub struct Migration;

impl Controller for Migration {
    fn name(&self) -> &'static str {
        "migration"
    }

    fn decide(&self, state: &State, facts: &Facts) -> Vec<Command> {
        let Some(leadership) = state.leadership else { return Vec::new() };
        let mut commands = Vec::new();
        // A reservation changes the capacity and the slots, so the next one needs a new decision.
        let mut has_reserved = false;
        for (operation, migration) in
            state.migrations().into_iter().filter(|(operation, _)| !operation.is_committing)
        {
            let Some(vm) = operation.vm().and_then(|vm| state.vms.get(&vm)) else { continue };
            let next = match failure(state, facts, vm, migration) {
                Some(reason) => Err(reason),
                None if migration.to.is_some() || has_reserved => Ok(None),
                None => destination(state, facts, vm, migration),
            };
            match next {
                Ok(None) => {}
                Ok(Some(node)) => {
                    has_reserved = true;
                    let (leadership, operation) = (leadership.revision, operation.id);
                    commands.push(Command::ReserveMigration(ReserveMigration {
                        leadership,
                        operation,
                        node,
                    }));
                }
                Err(reason) => commands.push(fail(operation, reason)),
            }
        }
        commands
    }
}

fn fail(operation: &Operation, reason: Message) -> Command {
    Command::FailMigration(FailMigration { operation: operation.id, reason, restart: false })
}

/// Why the migration cannot reach its hand-over.
fn failure(state: &State, facts: &Facts, vm: &Vm, migration: &Record) -> Option<Message> {
    // Only a cold migration can resume.
    let patience_ms = if migration.is_live { 0 } else { COLD_RETRY_MS };
    let is_lost = |node: &&Node| !node.up && facts.now.since_ms(node.up_changed_at) >= patience_ms;
    let source = state.nodes.get(&migration.from);
    let destination = migration.to.and_then(|node| state.nodes.get(&node));
    if let Some(node) = source.filter(is_lost) {
        return Some(codes::migration_source_down(&node.name));
    }
    if let Some(node) = destination.filter(is_lost) {
        return Some(codes::migration_destination_down(&node.name));
    }
    if let Some(node) = destination.filter(|node| node.drain.is_some() || node.maintenance.is_some()) {
        return Some(codes::migration_destination_draining(&node.name));
    }
    let is_late =
        overdue::is_said(state, vm) || overdue::deadline(state, vm).is_some_and(|at| facts.now >= at);
    (vm.task_state == Some(TaskState::PoweringOff) && is_late).then(codes::migration_stop_overdue)
}

/// The node to reserve now. None while the source or every suitable node is busy or silent, and while the other copy
/// of a replicated VM catches up.
///
/// # Errors
/// Why no node is suitable.
fn destination(state: &State, facts: &Facts, vm: &Vm, migration: &Record) -> Result<Option<NodeId>, Message> {
    let mut unready: BTreeSet<NodeId> = doubtful(facts);
    let is_source_up = state.nodes.get(&migration.from).is_some_and(|node| node.up);
    if !is_source_up || unready.contains(&migration.from) || !state.has_migration_slot(migration.from) {
        return Ok(None);
    }
    if other_copy::awaited(state, vm).is_some() {
        return Ok(None);
    }
    let outlook =
        |withheld: &BTreeSet<NodeId>| choose(state, vm, &migration.request, migration.is_live, withheld);
    let busy = state.migrations().into_iter().flat_map(|(_, other)| [Some(other.from), other.to]).flatten();
    unready.extend(busy.filter(|node| !state.has_migration_slot(*node)));
    match outlook(&unready).destination {
        Some(node) => Ok(Some(node)),
        None => outlook(&BTreeSet::new()).failure(state).map_or(Ok(None), Err),
    }
}
