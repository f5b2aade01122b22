//! Proposes commands on behalf of this node.

use std::time::Duration;

use holm_model::{Actor, Command, Proposal, Reply, Revision};
use holm_raft::Handle;
use holm_wording::Worded;

/// How long one proposal may take before the workers are told to try again.
pub const PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// This pause does not grow, so that work continues promptly after an election.
const REPEAT_AFTER: Duration = Duration::from_millis(250);

/// Proposes a command on behalf of this node. None if the outcome is unknown or the cluster unavailable; the caller
/// sees the state later and tries again, which every command of a node allows.
pub async fn propose(raft: &Handle, command: Command) -> Option<Reply> {
    propose_after(raft, command, raft.state().state.revision).await
}

/// Proposes a command that is safe to repeat, until the cluster responds.
pub async fn propose_until_answered(raft: &Handle, command: Command) -> Reply {
    loop {
        if let Some(reply) = Box::pin(propose(raft, command.clone())).await {
            return reply;
        }
        tokio::time::sleep(REPEAT_AFTER).await;
    }
}

/// Proposes a command that was decided from the state at revision `seen`.
pub async fn propose_after(raft: &Handle, command: Command, seen: Revision) -> Option<Reply> {
    let name = command.name();
    let proposal = Proposal {
        key: None,
        seen,
        actor: Actor { name: format!("node/{}", raft.node_id()), project: "default".to_owned() },
        command,
    };
    match raft.propose(proposal, PROPOSE_TIMEOUT).await {
        Ok(committed) => {
            if let Reply::Rejected(reason) = &committed.reply {
                tracing::debug!(
                    command = name,
                    reason = reason.worded(),
                    "the cluster refused a command of this node"
                );
            }
            Some(committed.reply)
        }
        Err(error) => {
            tracing::debug!(command = name, %error, "a command of this node got no response");
            None
        }
    }
}
