//! The periods and time limits of the tasks behind alerts.

use std::time::Duration;

use holm_node_base::tasks::Backoff;

/// How often the tasks look at the state.
pub const PERIOD: Duration = Duration::from_secs(1);
/// Longest attempt to send one message.
pub const SEND_TIMEOUT: Duration = Duration::from_secs(120);
/// The pauses between the attempts to send one message.
pub const BACKOFF: Backoff = Backoff::new(PERIOD, Duration::from_secs(60));
