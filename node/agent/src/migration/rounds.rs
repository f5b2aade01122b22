//! Decides whether the disks of a running guest are close enough to their copies, and divides the allowed pause. Pure.

use std::time::Duration;

/// The share of the pause that is kept for the memory. It is Cloud Hypervisor's default.
const DOWNTIME: Duration = Duration::from_millis(300);
/// The first round copies everything, so only the second shows how fast the guest writes.
const ROUNDS_MIN: u32 = 2;
const ROUNDS_MAX: u32 = 30;
/// The number of consecutive rounds that may fail to shorten the estimate by a tenth.
const SETBACKS_MAX: u32 = 2;
/// A pause may exceed its limit by this much, or by the limit itself if that is longer.
const OVERRUN: Duration = Duration::from_secs(10);

/// The next step after a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Proceed,
    Repeat,
    /// The whole pause would take about this long.
    Refuse(Duration),
}

/// The rounds of one live migration.
#[derive(Debug)]
pub struct Rounds {
    max_pause: Duration,
    count: u32,
    best: Duration,
    setbacks: u32,
}

impl Rounds {
    pub fn new(max_pause: Duration) -> Self {
        Self { max_pause, count: 0, best: Duration::MAX, setbacks: 0 }
    }

    /// The share of the pause that remains for the last pages of memory, if the disks need `estimate`.
    pub fn downtime(&self, estimate: Duration) -> Duration {
        self.max_pause.saturating_sub(estimate).max(self.least_downtime())
    }

    /// Whether the pause stays within its limit if the disks need `estimate`.
    pub fn fits(&self, estimate: Duration) -> bool {
        estimate.saturating_add(self.least_downtime()) <= self.max_pause
    }

    fn least_downtime(&self) -> Duration {
        DOWNTIME.min(self.max_pause / 2).max(Duration::from_millis(1))
    }

    /// The pause after which the source gives up. An estimate is not exact, and giving up wastes the pause.
    pub fn pause_deadline(&self) -> Duration {
        self.max_pause + self.max_pause.max(OVERRUN)
    }

    /// Records a round, after which the last one would take `estimate`.
    pub fn after(&mut self, estimate: Duration) -> Verdict {
        self.count += 1;
        if self.fits(estimate) {
            // If the guest begins to write later, the rounds get new chances.
            let verdict = if self.count < ROUNDS_MIN { Verdict::Repeat } else { Verdict::Proceed };
            (self.count, self.best, self.setbacks) = (self.count.min(ROUNDS_MIN), Duration::MAX, 0);
            return verdict;
        }
        self.setbacks = if estimate < self.best - self.best / 10 { 0 } else { self.setbacks + 1 };
        self.best = self.best.min(estimate);
        match self.setbacks >= SETBACKS_MAX || self.count >= ROUNDS_MAX {
            true => Verdict::Refuse(estimate.saturating_add(self.least_downtime())),
            false => Verdict::Repeat,
        }
    }
}

/// Whether the present pass over the memory will outlast two rounds. `before` and `now` are its bytes done and its total, taken
/// `interval` apart.
pub fn has_time_for_round(before: (u64, u64), now: (u64, u64), interval: Duration, round: Duration) -> bool {
    let is_same_pass = before.1 == now.1 && before.0 < now.0;
    is_same_pass
        && interval.as_secs_f64() * (now.1 - now.0) as f64 / (now.0 - before.0) as f64
            > 2.0 * round.as_secs_f64()
}

#[cfg(test)]
mod tests {
    use super::Verdict::{Proceed, Refuse, Repeat};
    use super::*;

    const fn ms(n: u64) -> Duration {
        Duration::from_millis(n)
    }

    fn verdicts(estimates_ms: &[u64]) -> Vec<Verdict> {
        let mut rounds = Rounds::new(ms(2_000));
        estimates_ms.iter().map(|estimate| rounds.after(ms(*estimate))).collect()
    }

    #[test]
    fn rounds_continue_while_the_estimate_improves() {
        assert_eq!(verdicts(&[10, 10]), [Repeat, Proceed]);
        assert_eq!(verdicts(&[9_000, 4_000, 1_701, 1_700]), [Repeat, Repeat, Repeat, Proceed]);
        assert_eq!(verdicts(&[9_000, 8_900, 9_500]), [Repeat, Repeat, Refuse(ms(9_800))]);
        assert_eq!(verdicts(&[9_000, 9_500, 4_000, 4_000]), [Repeat; 4]);
    }

    #[test]
    fn one_slow_round_after_convergence_is_tolerated() {
        assert_eq!(verdicts(&[10, 10, 5_000, 10]), [Repeat, Proceed, Repeat, Proceed]);
        assert_eq!(verdicts(&[10, 10, 5_000, 5_000, 5_000])[4], Refuse(ms(5_300)));
    }

    #[test]
    fn pause_is_divided_and_bounded() {
        let shares = |max_ms| {
            let rounds = Rounds::new(ms(max_ms));
            (rounds.downtime(ms(150)), rounds.pause_deadline())
        };
        assert_eq!(shares(1), (ms(1), ms(10_001)));
        assert_eq!(shares(200), (ms(100), ms(10_200)));
        assert_eq!(shares(60_000), (ms(59_850), ms(120_000)));
    }

    #[test]
    fn round_begins_only_if_the_memory_takes_longer() {
        let has_time = |before, now| has_time_for_round(before, now, ms(250), ms(1_000));
        assert!(has_time((0, 1_000), (100, 1_000)));
        assert!(!has_time((200, 1_000), (300, 1_000)));
        assert!(!has_time((0, 9_000), (10, 1_000)), "the rate of a new pass is unknown");
        assert!(!has_time((0, 0), (0, 0)));
    }
}
