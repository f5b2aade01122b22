//! Times periodic work so that it shares wake-ups, which cost more than most of that work does.
//!
//! A pause ends at the next multiple of its period on the wall clock. The tasks of a node therefore wake together, and the lease
//! requests of all nodes share quorum rounds. A pause is never longer than its period, even if the clock is wrong or jumps. It can
//! be much shorter, so use a plain sleep for a minimum delay.

use std::time::{Duration, SystemTime};

use tokio::time::{Sleep, sleep};

/// Sleeps until the next multiple of `period`.
pub fn tick(period: Duration) -> Sleep {
    sleep(pause(period))
}

/// The time until the next multiple of `period`.
pub fn pause(period: Duration) -> Duration {
    shifted_pause(period, Duration::ZERO)
}

/// The time until the next moment that is `shift` after a multiple of `period`.
pub fn shifted_pause(period: Duration, shift: Duration) -> Duration {
    let wall = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    pause_at(wall.saturating_sub(shift), period)
}

fn pause_at(wall: Duration, period: Duration) -> Duration {
    let passed_ns = wall.as_nanos().checked_rem(period.as_nanos()).and_then(|ns| u64::try_from(ns).ok());
    period.saturating_sub(Duration::from_nanos(passed_ns.unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pause_ends_at_the_next_multiple_of_its_period() {
        let ms = Duration::from_millis;
        for (wall, period, expected) in
            [(9_700, 500, 300), (9_700, 5_000, 300), (10_000, 500, 500), (10_001, 2_000, 1_999), (7, 0, 0)]
        {
            assert_eq!(pause_at(ms(wall), ms(period)), ms(expected), "{wall} {period}");
        }
    }
}
