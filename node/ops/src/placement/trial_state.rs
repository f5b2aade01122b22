//! Applies a command to a copy of the state.

use holm_model::{Actor, Command, Outcome, Proposal, Reply, State};
use holm_node_base::host::clock;

use crate::{Failure, Result};

/// The state after the command, and its outcome.
///
/// # Errors
/// The refusal that the command would get.
pub fn state_after(state: &State, actor: Actor, command: Command) -> Result<(State, Outcome)> {
    let mut after = state.clone();
    let proposal = Proposal { key: None, seen: state.revision, actor, command };
    match holm_model::apply_hypothetically(&mut after, clock::now(), proposal) {
        Reply::Done(done) => Ok((after, done.outcome)),
        Reply::Rejected(reason) => Err(reason.into()),
        Reply::Duplicate(_) => Err(Failure::new(
            holm_api::Code::Internal,
            "a dry run without an idempotency key was treated as a duplicate",
        )),
    }
}
