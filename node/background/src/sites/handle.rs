//! The access of a task to the record of its site file.

use std::time::Duration;

use holm_api::Code;
use holm_model::command::SiteChange;
use holm_model::operation::OperationResult;
use holm_model::site::Site;
use holm_model::{Outcome, State};
use holm_node_base::app::Shared;
use holm_node_ops::operations::result_message;
use holm_node_ops::sites::site_command;
use holm_node_ops::{Accepted, Basis, Caller, Failure, Intent, Project, Result, perform};
use holm_wording::Worded;

/// The pause before work that has met an unavailable cluster is repeated, and the longest wait for a change of the state.
pub const PAUSE: Duration = Duration::from_secs(1);

/// One site file of this cluster.
pub struct Handle {
    pub app: Shared,
    pub project: Project,
    pub name: String,
}

impl Handle {
    pub fn record<'a>(&self, state: &'a State) -> Result<&'a Site> {
        state.fleet.site(self.project.name(), &self.name).ok_or_else(overtaken)
    }

    /// A write of the cluster itself.
    pub fn intent(&self) -> Intent {
        Intent::new(
            Caller { name: format!("site/{}", self.name), ..Caller::root() },
            self.project.clone(),
            &[],
        )
    }

    /// A refusal means that the work was cancelled or replaced.
    pub async fn change(&self, change: SiteChange) -> Result<()> {
        let command = site_command(&self.name, change);
        let written = perform(&self.app.raft, &self.intent(), Basis::Local, |_| Ok(command.clone())).await;
        written.map(drop).map_err(|failure| Failure { code: Code::Unavailable, ..failure })
    }

    /// Waits for the result of the operation that a request has begun, and returns its notes.
    pub async fn finish(&self, accepted: Accepted) -> Result<Vec<String>> {
        let Outcome::Operation(id) = accepted.done.outcome else {
            return Err(Failure::unexpected(&accepted));
        };
        loop {
            let state = self.app.raft.state().state.clone();
            let operation = state.operations.get(&id).ok_or_else(|| {
                Failure::new(Code::WrongState, "the result of its operation is no longer recorded")
            })?;
            match &operation.end {
                Some(end) if end.result == OperationResult::Succeeded => {
                    return Ok(operation.notes().iter().map(Worded::worded).collect());
                }
                Some(end) => {
                    return Err(Failure::new(
                        Code::WrongState,
                        result_message(&state, operation, &end.result),
                    ));
                }
                None => self.next_state(&state).await,
            }
        }
    }

    /// Waits for the next state, or for a moment.
    pub async fn next_state(&self, seen: &State) {
        let mut states = self.app.raft.watch();
        let changed = async { drop(states.wait_for(|now| now.state.revision > seen.revision).await) };
        let _ = tokio::time::timeout(PAUSE, changed).await;
    }
}

pub fn overtaken() -> Failure {
    Failure::new(Code::Unavailable, "the work was cancelled or replaced")
}

/// Whether the same work may succeed later, so that it must not be reported as failed.
pub fn is_transient(failure: &Failure) -> bool {
    matches!(failure.code, Code::Unavailable | Code::OutcomeUnknown)
}
