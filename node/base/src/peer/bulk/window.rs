//! Decides how many bytes of a bulk connection may be unacknowledged.
//!
//! TCP alone fills the queue in front of a slow link, and heartbeats then wait in that queue for seconds. This window is the
//! amount that the link delivers during one round trip plus [`QUEUE_DELAY`]. On a saturated link, the queue therefore holds about
//! that delay. On a link with spare capacity, the window is delivered sooner than that, and grows.

use std::time::{Duration, Instant};

/// The delay that a connection may add to other traffic. It is far below Raft's election timeout, and above Linux's
/// delay of acknowledgements (40 ms).
const QUEUE_DELAY: Duration = Duration::from_millis(80);
/// A few packets, so that the receiver does not delay its acknowledgements.
const BYTES_MIN: u64 = 6 * 1024;
const BYTES_MAX: u64 = 64 * 1024 * 1024;

pub struct Window {
    bytes: u64,
    shortest_round_trip: Duration,
    period_began: Instant,
    delivered_before_period: u64,
    /// Whether the sender has waited for the window in this period. Otherwise the period does not measure the link.
    was_full: bool,
}

impl Window {
    pub fn new(now: Instant) -> Self {
        let shortest_round_trip = Duration::from_secs(2);
        Self {
            bytes: BYTES_MIN,
            shortest_round_trip,
            period_began: now,
            delivered_before_period: 0,
            was_full: false,
        }
    }

    /// The number of bytes that may be written now, given the totals of the connection.
    pub fn allowance(&mut self, now: Instant, written: u64, delivered: u64, round_trip: Duration) -> u64 {
        self.shortest_round_trip = self.shortest_round_trip.min(round_trip);
        let period = self.shortest_round_trip + QUEUE_DELAY;
        let elapsed = now.duration_since(self.period_began).max(period);
        let in_period = delivered.saturating_sub(self.delivered_before_period);
        let per_period = (in_period as f64 * period.div_duration_f64(elapsed)) as u64;
        let has_ended = elapsed > period;
        let floor = if has_ended && self.was_full { self.bytes / 2 } else { self.bytes };
        self.bytes = per_period.max(floor).clamp(BYTES_MIN, BYTES_MAX);
        if has_ended {
            (self.period_began, self.delivered_before_period, self.was_full) = (now, delivered, false);
        }
        let allowance = self.bytes.saturating_sub(written - delivered);
        self.was_full |= allowance == 0;
        allowance
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    /// Sends for 20 simulated seconds through an unlimited queue. Returns the share of the link that was used in percent, and the
    /// longest wait in the queue in milliseconds.
    fn saturate(bytes_per_ms: u64, round_trip_ms: usize) -> (u64, u64) {
        let (start, round_trip) = (Instant::now(), Duration::from_millis(round_trip_ms as u64));
        let mut window = Window::new(start);
        let mut in_flight = VecDeque::from(vec![0; round_trip_ms]);
        let (mut written, mut queued, mut delivered, mut longest_ms) = (0, 0, 0, 0);
        for ms in 0..20_000 {
            let allowance =
                window.allowance(start + Duration::from_millis(ms), written, delivered, round_trip);
            (written, queued) = (written + allowance, queued + allowance);
            longest_ms = longest_ms.max(queued / bytes_per_ms);
            let sent = queued.min(bytes_per_ms);
            queued -= sent;
            in_flight.push_back(sent);
            delivered += in_flight.pop_front().unwrap();
        }
        (delivered * 100 / (bytes_per_ms * 20_000), longest_ms)
    }

    #[test]
    fn link_is_used_without_a_long_queue() {
        // From 512 kbit/s to 1 Gbit/s.
        for (bytes_per_ms, round_trip_ms) in
            [(64, 1), (125, 50), (1_250, 1), (1_250, 50), (125_000, 1), (12_500, 20)]
        {
            let (used, longest_ms) = saturate(bytes_per_ms, round_trip_ms);
            assert!(used >= 90 && longest_ms <= 100, "{bytes_per_ms} B/ms: {used} %, {longest_ms} ms");
        }
    }

    #[test]
    fn idle_connection_keeps_its_window() {
        let start = Instant::now();
        let mut window = Window::new(start);
        let mut allowance_at =
            |s| window.allowance(start + Duration::from_secs(s), 1 << 20, 1 << 20, Duration::ZERO);
        assert_eq!([allowance_at(0), allowance_at(5), allowance_at(10)], [1 << 20; 3]);
    }
}
