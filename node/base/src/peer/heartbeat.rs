//! How often the leader of a cell sends a beat to its top. Pure.
//!
//! A router may forget a connection within the agreed interval. So if a connection is lost after a silence that none has
//! survived, the cell shortens its silences. The cause may also have been an outage, so that limit expires.
//!
//! The top's requests fail from the loss until the next beat. To keep that time short, long silences are reached in steps.

use std::time::Duration;

use holm_model::link::DEFAULT_INTERVAL;
use tokio::time::Instant;
use uuid::Uuid;

/// Without a poll, beats only keep the entries of routers alive, which rarely expire within 30 seconds.
pub const ROUTER_PERIOD: Duration = Duration::from_secs(25);
/// Silences that differ by less count as equal.
const TOLERANCE: Duration = Duration::from_secs(2);
/// The longest first silence of a session. Each later one is at most twice as long as one that was survived.
const FIRST_STEP: Duration = Duration::from_secs(120);
/// The limit is this many times shorter than the silence that failed.
const SHORTENING: u32 = 3;
/// This doubles whenever an expired limit is needed again.
const LIMIT_LIFETIME: Duration = Duration::from_secs(24 * 3_600);

#[derive(Debug, Default)]
pub struct Heartbeat {
    /// Changes when the cell gives up its connections. The top may not have seen them end.
    pub session: Uuid,
    /// The number of the top's polls in progress.
    pub polls: usize,
    /// The agreed interval, unless it is the default.
    interval: Option<Duration>,
    /// The longest silence that a connection has survived in this session.
    survived: Duration,
    limit: Option<Limit>,
}

#[derive(Clone, Copy, Debug)]
struct Limit {
    period: Duration,
    since: Instant,
    lifetime: Duration,
}

impl Limit {
    fn holds(&self, now: Instant) -> bool {
        now - self.since < self.lifetime
    }
}

impl Heartbeat {
    pub fn set_interval(&mut self, interval: Option<Duration>) {
        if self.interval != interval {
            (self.interval, self.limit) = (interval, None);
        }
    }

    /// The long interval, while the top is polling.
    pub fn long_interval(&self) -> Option<Duration> {
        self.interval.filter(|_| self.polls > 0)
    }

    /// The longest silence of a connection.
    pub fn period(&self, is_polled: bool, now: Instant) -> Duration {
        let interval = self.interval.unwrap_or(DEFAULT_INTERVAL).min(FIRST_STEP.max(self.survived * 2));
        let period = if is_polled { interval } else { interval.max(ROUTER_PERIOD) };
        self.limit.filter(|it| it.holds(now)).map_or(period, |it| it.period.min(period))
    }

    /// Whether a loss has shortened the silences.
    pub fn is_limited(&self, now: Instant) -> bool {
        self.limit.is_some_and(|it| it.holds(now))
    }

    pub fn is_untested(&self, silence: Duration) -> bool {
        silence > self.survived.max(DEFAULT_INTERVAL) + TOLERANCE
    }

    pub fn note_survival(&mut self, silence: Duration) {
        self.survived = self.survived.max(silence);
    }

    /// Returns the new limit, if the loss leads to one.
    pub fn note_loss(&mut self, silence: Duration, next_session: Uuid, now: Instant) -> Option<Duration> {
        let period = self.is_untested(silence).then(|| (silence / SHORTENING).max(DEFAULT_INTERVAL));
        // The router may have been replaced, which the next loss will show.
        (self.session, self.survived) = (next_session, Duration::ZERO);
        let lifetime =
            self.limit.map_or(LIMIT_LIFETIME, |it| if it.holds(now) { it.lifetime } else { it.lifetime * 2 });
        self.limit = Some(Limit { period: period?, since: now, lifetime });
        period
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERVAL: Duration = Duration::from_secs(300);

    fn agreed() -> Heartbeat {
        Heartbeat { interval: Some(INTERVAL), ..Heartbeat::default() }
    }

    #[test]
    fn forgetful_router_causes_ever_fewer_losses() {
        let (mut heartbeat, start) = (agreed(), Instant::now());
        let (mut now, mut days) = (start, Vec::new());
        while now - start < LIMIT_LIFETIME * 30 {
            let silence = heartbeat.period(true, now);
            now += silence;
            if silence > Duration::from_secs(60) {
                heartbeat.note_loss(silence, Uuid::nil(), now);
                days.push((now - start).as_secs() / 86_400);
            } else {
                heartbeat.note_survival(silence);
            }
        }
        assert_eq!(days, [0, 1, 3, 7, 15]);
    }

    #[test]
    fn long_interval_is_reached_in_steps() {
        let mut heartbeat = agreed();
        for expected_s in [120, 240, 300, 300] {
            let silence = heartbeat.period(true, Instant::now());
            assert_eq!(silence.as_secs(), expected_s);
            heartbeat.note_survival(silence);
        }
    }

    #[test]
    fn outage_keeps_an_interval_that_has_worked() {
        let (mut heartbeat, now) = (agreed(), Instant::now());
        heartbeat.note_survival(INTERVAL);
        assert_eq!(heartbeat.note_loss(INTERVAL, Uuid::nil(), now), None);
        heartbeat.note_survival(INTERVAL / 2);
        assert_eq!(heartbeat.period(true, now), INTERVAL);
    }
}
