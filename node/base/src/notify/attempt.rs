//! The time limit and the result of one attempt to send a message.

use std::time::Duration;

use holm_api::AlertNotice;
use holm_http_client::Trust;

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

/// The host's authorities. The times of the alerts show whether its clock is behind.
pub fn trust(notice: &AlertNotice) -> Trust {
    let times = notice.alerts.iter().filter_map(|it| humantime::parse_rfc3339(&it.since.0).ok());
    Trust::default()
        .after(times.filter_map(|at| at.duration_since(std::time::UNIX_EPOCH).ok()).max().unwrap_or_default())
}
