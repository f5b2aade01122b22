//! The meaning of a failed operation for a background task.

use holm_api::Code;
use holm_node_base::tasks::Setback;

use super::failure::Failure;

impl From<Failure> for Setback {
    fn from(failure: Failure) -> Self {
        match failure.code {
            Code::Unavailable | Code::OutcomeUnknown => Self::Waiting(failure.detail),
            _ => Self::Failed(failure.with_hint()),
        }
    }
}
