//! Follows the readings of one UPS, and decides when its battery counts as low. Times count from the boot of the host.

use serde::{Deserialize, Serialize};

/// Power that returns often fails again within seconds.
const MAINS_STABLE_MS: u64 = 5_000;
/// After a boot, the server of the UPS may start later than the daemon.
const FIRST_READING_MS: u64 = 30_000;
/// A UPS that was on battery and then cannot be read counts as low after this time.
pub const LOST_IS_LOW_MS: u64 = 30_000;
/// A host that still runs this long after the loss of contact has power.
pub const LOST_IS_OVER_MS: u64 = 600_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reading {
    Mains,
    Battery,
    /// The battery is nearly empty, or the owner of the UPS is about to switch it off.
    Failing,
    Unreadable,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Supply {
    /// The host has no known UPS.
    Unwatched,
    /// The host waits for its first reading.
    Unread,
    Mains,
    /// The UPS runs on battery, or mains is not stable yet.
    Battery,
    /// The site must shut down.
    Low,
    Unknown,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tracker {
    first_try_ms: Option<u64>,
    has_read: bool,
    outage: Option<Outage>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Outage {
    since_ms: u64,
    /// The latest successful reading.
    last: Reading,
    /// The time of the latest reading on battery, or of the first one on mains.
    at_ms: u64,
}

impl Tracker {
    pub fn update(&mut self, reading: Reading, battery_max_ms: Option<u64>, now_ms: u64) -> Supply {
        let age_ms = |at_ms: u64| now_ms.saturating_sub(at_ms);
        let first_try_ms = *self.first_try_ms.get_or_insert(now_ms);
        self.has_read |= reading != Reading::Unreadable;
        let is_news = match reading {
            Reading::Battery | Reading::Failing => true,
            Reading::Mains => self.outage.is_some_and(|it| it.last != Reading::Mains),
            Reading::Unreadable => false,
        };
        if is_news {
            let since_ms = self.outage.map_or(now_ms, |it| it.since_ms);
            self.outage = Some(Outage { since_ms, last: reading, at_ms: now_ms });
        }
        self.outage.take_if(|it| {
            age_ms(it.at_ms) >= if it.last == Reading::Mains { MAINS_STABLE_MS } else { LOST_IS_OVER_MS }
        });
        let is_low = |it: Outage| {
            it.last == Reading::Failing
                || age_ms(it.at_ms) >= LOST_IS_LOW_MS
                || battery_max_ms.is_some_and(|max_ms| age_ms(it.since_ms) >= max_ms)
        };
        match self.outage {
            Some(outage) if outage.last != Reading::Mains && is_low(outage) => Supply::Low,
            Some(_) => Supply::Battery,
            None if reading == Reading::Mains => Supply::Mains,
            None if !self.has_read && age_ms(first_try_ms) < FIRST_READING_MS => Supply::Unread,
            None => Supply::Unknown,
        }
    }
}
