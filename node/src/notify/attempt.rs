//! The time limit and the result of one attempt to send a message.

use std::time::Duration;

/// Longest wait for a connection, or for a server's next response.
pub const STEP_TIMEOUT: Duration = Duration::from_secs(20);

/// The result of one attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Sent {
    Accepted,
    /// The server refused some recipients permanently, and accepted the others.
    Partly(String),
    Failed(String),
}

impl Sent {
    pub fn problem(&self) -> Option<&str> {
        match self {
            Self::Accepted => None,
            Self::Partly(problem) | Self::Failed(problem) => Some(problem),
        }
    }
}
