//! The wording of migrations.

use holm_model::State;
use holm_model::operation::{Migration, Operation, Step};

use crate::node_name;

pub fn description(state: &State, migration: &Migration, vm: &str) -> String {
    let to = destination(state, migration).map(|to| format!(" to {to}")).unwrap_or_default();
    format!("Migrate VM {vm} {} from {}{to}", mode(migration), node_name(state, migration.from))
}

pub fn details(state: &State, migration: &Migration) -> Vec<(&'static str, Option<String>)> {
    let request = &migration.request;
    vec![
        ("from", Some(node_name(state, migration.from))),
        ("to", destination(state, migration)),
        ("mode", Some(mode(migration).to_owned())),
        ("cause", Some(request.cause.as_str().to_owned())),
        ("max_pause_ms", migration.is_live.then(|| request.max_pause_ms.to_string())),
        ("bandwidth_bytes_per_s", request.rate_bytes_per_s.map(|rate| rate.to_string())),
        ("pause_ms", migration.pause_ms.map(|pause_ms| pause_ms.to_string())),
    ]
}

/// The step that the record alone determines. None while the source reports the progress.
pub fn recorded_step(operation: &Operation, migration: &Migration) -> Option<Step> {
    match migration.to {
        None => Some(Step::Queued),
        Some(_) => operation.is_committing.then_some(Step::HandingOver),
    }
}

/// The name of the destination, if the migration is waiting for that node because it is down.
pub fn down_destination<'a>(state: &'a State, migration: &Migration) -> Option<&'a str> {
    state.nodes.get(&migration.to?).filter(|node| !node.up).map(|node| node.name.as_str())
}

/// The words that follow the VM's name if the migration succeeded, and if it was cancelled.
pub fn outcomes(state: &State, migration: &Migration) -> (String, String) {
    let to = destination(state, migration).unwrap_or_default();
    let pause =
        migration.pause_ms.map(|ms| format!(". Its guest was paused for {ms} ms")).unwrap_or_default();
    (
        format!("has migrated to node `{to}`{pause}"),
        format!("stays on node `{}`", node_name(state, migration.from)),
    )
}

fn mode(migration: &Migration) -> &'static str {
    if migration.is_live { "live" } else { "cold" }
}

fn destination(state: &State, migration: &Migration) -> Option<String> {
    migration.to.or(migration.request.node).map(|node| node_name(state, node))
}
