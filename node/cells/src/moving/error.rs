//! Failures of a move, and whether the move is repeated or abandoned.

use holm_api::Code;
use holm_model::Message;

use crate::client::{RequestError, describe_refusal, is_final};

/// Why the copy of a VM was not completed.
pub enum MoveError {
    /// The VM stays in its cell, for this reason.
    Abandon(Message),
    /// The step is repeated.
    Retry(RequestError),
}

impl MoveError {
    pub fn abandon(why: impl Into<Message>) -> Self {
        Self::Abandon(why.into())
    }

    pub fn retry(why: impl Into<String>) -> Self {
        Self::Retry(RequestError::Unreachable(why.into()))
    }

    /// Wraps the reason for abandoning in a message about the step that failed.
    pub fn about(self, step: impl FnOnce(&Message) -> Message) -> Self {
        match self {
            Self::Abandon(why) => Self::Abandon(step(&why)),
            retry => retry,
        }
    }
}

impl From<RequestError> for MoveError {
    fn from(error: RequestError) -> Self {
        match error {
            // A full or failing disk does not recover while the stopped VM waits.
            RequestError::Refused(problem)
                if is_final(&problem) || matches!(problem.code, Code::StorageFull | Code::Internal) =>
            {
                Self::abandon(describe_refusal(&problem))
            }
            error => Self::Retry(error),
        }
    }
}
