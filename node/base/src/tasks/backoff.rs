//! The pauses between attempts.

use std::time::Duration;

/// Pauses that double up to a limit.
#[derive(Clone, Debug)]
pub struct Backoff {
    first: Duration,
    longest: Duration,
    pauses: u32,
}

impl Backoff {
    /// For work within the cluster.
    pub const STANDARD: Self = Self::new(Duration::from_millis(250), Duration::from_secs(15));
    /// For other sites and servers.
    pub const REMOTE: Self = Self::new(Duration::from_secs(1), Duration::from_secs(30));

    pub const fn new(first: Duration, longest: Duration) -> Self {
        Self { first, longest, pauses: 0 }
    }

    /// The pause after this number of failures in a row.
    pub fn pause_after(&self, failures: u32) -> Duration {
        self.first.saturating_mul(2u32.saturating_pow(failures.saturating_sub(1))).min(self.longest)
    }

    pub fn next_pause(&mut self) -> Duration {
        self.pauses = self.pauses.saturating_add(1);
        self.pause_after(self.pauses)
    }

    pub async fn wait(&mut self) {
        tokio::time::sleep(self.next_pause()).await;
    }

    pub fn reset(&mut self) {
        self.pauses = 0;
    }
}
