//! The images that this node is fetching from its top.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

#[derive(Default)]
pub struct Fetches {
    pub by_digest: BTreeMap<String, Fetch>,
    /// The time at which the limit of the link has paid for all bytes so far.
    paid_until: Option<Instant>,
}

pub struct Fetch {
    /// The bytes received so far, or an error that was not reported yet.
    pub state: Result<u64, String>,
    pub asked_at: Instant,
    /// When a VM last waited for the image.
    pub needed_at: Option<Instant>,
    /// Whether the latest request has met a final refusal of the top.
    pub is_denied: bool,
}

impl Fetches {
    /// Counts received bytes, and returns the time until which their transfer must wait.
    pub fn charge(&mut self, bytes: usize, bytes_per_s: u64) -> Instant {
        let begin = self.paid_until.map_or_else(Instant::now, |until| until.max(Instant::now()));
        *self.paid_until.insert(begin + Duration::from_secs_f64(bytes as f64 / bytes_per_s.max(1) as f64))
    }
}
