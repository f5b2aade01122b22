//! The periods and time limits of the tasks behind alerts.

use std::time::Duration;

/// How often the tasks look at the state.
pub const PERIOD: Duration = Duration::from_secs(1);
/// Longest attempt to send one message.
pub const SEND_TIMEOUT: Duration = Duration::from_secs(120);
/// The pause after a failed attempt doubles from [`PERIOD`] up to this.
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(60);

/// The pauses between the attempts to send one message.
pub fn retry_pauses() -> impl Iterator<Item = Duration> {
    std::iter::successors(Some(PERIOD), |pause| Some((*pause * 2).min(RETRY_PAUSE_MAX)))
}
