//! Predicts the duration of the last round. Every round is a rehearsal of it: it finds the changes in the same way, sends
//! them, and waits for the destination's sync.
//!
//! The first round overestimates the pause, because it sends everything. That is intended, because the changes that the
//! guest made during that round are still unknown.

use std::time::Duration;

/// One completed round.
#[derive(Clone, Copy, Debug)]
pub struct Sample {
    /// The start of the round, counted from any fixed moment.
    pub began: Duration,
    /// The duration without the reflinks, which the last round does not make.
    pub took: Duration,
    pub sent_bytes: u64,
}

#[derive(Debug, Default)]
pub struct Estimate {
    first_began: Duration,
    latest: Option<Sample>,
    /// The round that shows the rate of the link best.
    largest: Option<Sample>,
    /// The data in all rounds after the first.
    changed_bytes: u64,
}

impl Estimate {
    pub fn add(&mut self, sample: Sample) {
        match self.latest.replace(sample) {
            Some(_) => self.changed_bytes += sample.sent_bytes,
            None => self.first_began = sample.began,
        }
        if self.largest.is_none_or(|largest| largest.sent_bytes < sample.sent_bytes) {
            self.largest = Some(sample);
        }
    }

    /// The duration of the latest round, plus the time for any more data that the guest is expected to have written by
    /// `now`. There is no estimate before the first round.
    pub fn pause(&self, now: Duration) -> Option<Duration> {
        let (latest, largest) = (self.latest?, self.largest?);
        let observed_s = (latest.began - self.first_began).as_secs_f64().max(0.001);
        let waiting_bytes = self.changed_bytes as f64 * (now - latest.began).as_secs_f64() / observed_s;
        let more_bytes = (waiting_bytes - latest.sent_bytes as f64).max(0.0);
        Some(latest.took + largest.took.mul_f64(more_bytes / largest.sent_bytes.max(1) as f64))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn estimate_grows_with_the_writes_since_the_latest_round() {
        let s = Duration::from_secs;
        let mut estimate = Estimate::default();
        assert_eq!(estimate.pause(s(0)), None);
        estimate.add(Sample { began: s(0), took: s(100), sent_bytes: 1000 });
        assert_eq!(estimate.pause(s(100)), Some(s(100)));
        // The guest writes one byte per second, and the link carries ten.
        estimate.add(Sample { began: s(100), took: s(12), sent_bytes: 100 });
        assert_eq!(estimate.pause(s(112)), Some(s(12)));
        assert_eq!(estimate.pause(s(700)), Some(s(62)));
    }
}
