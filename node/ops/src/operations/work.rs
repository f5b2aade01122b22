//! The calls of a node that does the work of an operation. It reports progress with `Handle::track_progress`.

use std::time::Duration;

use holm_api::Code;
use holm_model::command::{AdvanceOperation, Milestone};
use holm_model::vm::LostData;
use holm_model::{Actor, Command, IdempotencyKey, OperationId, Proposal, Reply};
use holm_node_base::app::App;

use super::render::result_message;
use crate::{Failure, Result};

/// Time limit for recording a milestone. It is long enough for the election of a leader.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);

/// Records that this node has reached `milestone`. Only the `Commit` of a salvage has `losses`.
///
/// # Errors
/// When the operation has ended, or the cluster has no leader for too long.
pub async fn advance(
    app: &App,
    actor: &Actor,
    operation: OperationId,
    milestone: Milestone,
    losses: Vec<LostData>,
) -> Result<()> {
    // Raft repeats a proposal after a change of leader only if it has a key.
    let key = IdempotencyKey { key: uuid::Uuid::now_v7().to_string(), fingerprint: "milestone".to_owned() };
    let command = Command::AdvanceOperation(AdvanceOperation {
        operation,
        node: app.raft.node_id(),
        milestone,
        losses,
    });
    let proposal =
        Proposal { key: Some(key), seen: app.raft.state().state.revision, actor: actor.clone(), command };
    let reply = match app.raft.propose(proposal, WRITE_TIMEOUT).await?.reply {
        Reply::Duplicate(first) => *first,
        reply => reply,
    };
    match reply {
        Reply::Rejected(reason) => Err(reason.into()),
        Reply::Done(_) | Reply::Duplicate(_) => Ok(()),
    }
}

/// Waits until an operation that this node has seen running ends, and returns the failure of the work that must then stop.
pub async fn until_ended(app: &App, id: OperationId) -> Failure {
    let mut states = app.raft.watch();
    loop {
        let published = states.borrow_and_update().clone();
        let state = &published.state;
        let ended = match state.operations.get(&id) {
            Some(operation) => {
                operation.end.as_ref().map(|end| result_message(state, operation, &end.result))
            }
            None => Some("Its record was removed".to_owned()),
        };
        drop(published);
        if let Some(result) = ended {
            return Failure::new(Code::WrongState, format!("operation {id} has ended. {result}"));
        }
        if states.changed().await.is_err() {
            return Failure::new(Code::Unavailable, format!("the node of operation {id} is stopping"));
        }
    }
}
