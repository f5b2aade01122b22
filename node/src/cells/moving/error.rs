//! Failures of a move, and whether the move is repeated or abandoned.

use holm_api::Code;

use crate::cells::client::{RequestError, describe_refusal, is_final};

/// Why the copy of a VM was not completed.
pub enum MoveError {
    /// The VM stays in its cell, for this reason.
    Abandon(String),
    /// The step is repeated.
    Retry(RequestError),
}

impl MoveError {
    pub fn abandon(why: impl Into<String>) -> Self {
        Self::Abandon(why.into())
    }

    pub fn retry(why: impl Into<String>) -> Self {
        Self::Retry(RequestError::Unreachable(why.into()))
    }

    /// Begins the reason for abandoning with the step that failed.
    pub fn about(self, what: &str) -> Self {
        match self {
            Self::Abandon(why) => Self::Abandon(format!("{what}: {why}")),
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
                Self::Abandon(describe_refusal(&problem))
            }
            error => Self::Retry(error),
        }
    }
}
