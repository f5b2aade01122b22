//! The result of judging one step of a rolling reboot.

use holm_model::command::{BeginMigration, RebootDecision};
use holm_model::operation::{Operation, OperationResult};
use holm_model::rolling_reboot::Turn;
use holm_model::{Message, State, codes};

/// The decision that completes a step, or the reason why it is not complete.
pub type Verdict = Result<RebootDecision, Delay>;

/// Why a step is not complete.
pub enum Delay {
    /// The node is healthy, but has not been back for long enough.
    Settling,
    /// This migration must begin first.
    Return(BeginMigration),
    /// The run fails with this reason if it still holds at the time limit.
    Waiting(Message),
    Failed(Message),
}

/// The migrations from and to the node that began in its present step.
pub fn migrations<'a>(state: &'a State, turn: &Turn) -> impl Iterator<Item = &'a Operation> {
    state.operations.values().filter(|operation| {
        let concerns_node = operation
            .migration()
            .is_some_and(|it| it.from == turn.node || it.request.node == Some(turn.node));
        concerns_node && operation.began > turn.step_revision
    })
}

/// A rolling reboot promises that guests keep running, so it does not continue after one was interrupted.
pub fn check_no_guest_restarted(state: &State, turn: &Turn) -> Result<(), Delay> {
    let restarted = migrations(state, turn).find(|operation| {
        operation.end.as_ref().is_some_and(|end| matches!(end.result, OperationResult::GuestRestarted { .. }))
    });
    restarted.map_or(Ok(()), |it| Err(Delay::Failed(codes::reboot_guest_restarted(&it.target.name, &it.id))))
}
