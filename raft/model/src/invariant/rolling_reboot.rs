//! Invariants of a rolling reboot.

use std::collections::BTreeSet;

use crate::records::rolling_reboot::{RebootResult, RebootStep};
use crate::state::replicated::State;

/// Each node has one turn, only a process that accepted the request reboots, and success leaves no node out.
pub fn check(state: &State) -> Result<(), String> {
    let Some(run) = state.reboot.as_deref() else { return Ok(()) };
    let mut seen = BTreeSet::new();
    let mut nodes = run.done.iter().chain(run.turn.iter().map(|turn| &turn.node)).chain(&run.pending);
    if let Some(node) = nodes.find(|node| !seen.insert(**node)) {
        return Err(format!("node {node} has two turns in the rolling reboot"));
    }
    if let Some(turn) = &run.turn
        && turn.accepted_by.is_some() != (turn.step >= RebootStep::Rebooting)
    {
        return Err(format!(
            "node {} is {:?}, and {:?} accepted the request",
            turn.node, turn.step, turn.accepted_by
        ));
    }
    let has_succeeded = run.end.as_ref().is_some_and(|end| end.result == RebootResult::Succeeded);
    if has_succeeded && (run.turn.is_some() || !run.pending.is_empty()) {
        return Err("the rolling reboot succeeded before its last node".to_owned());
    }
    Ok(())
}
