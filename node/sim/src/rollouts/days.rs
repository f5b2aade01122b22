//! Histories that last for days, so that cells wait for their windows and the trash expires.

use super::outcome::Count;
use super::world::World;

pub const WINDOW: &str = "02:00-04:00";
pub const WINDOW_HOUR: u64 = 2;
pub const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;

/// The seed itself decides, so that the seeds of earlier faults keep their histories.
pub fn are_in(seed: u64) -> bool {
    seed % 12 < 2
}

/// The minute of the day in UTC.
pub fn minute(now: u64) -> u16 {
    (now % DAY_MS / 60_000) as u16
}

impl World {
    /// Moves the clocks to this hour of the next day.
    pub fn sleep_until(&mut self, hour: u64) {
        self.now = (self.now / DAY_MS + 1) * DAY_MS + hour * HOUR_MS;
        self.tick();
        self.log.trace(|| format!("it is {hour}:00 on the next day"));
        for at in 0..self.cells.len() {
            self.cells[at].delayed = None;
            self.expire_trash(at);
        }
    }

    pub fn expire_trash(&mut self, at: usize) {
        for content in self.cells[at].cluster.expire_trash() {
            self.log.count(Count::ExpiredDisks);
            self.log.trace(|| format!("  cell{at}: disk {content} expires"));
            self.check_expiry(at, content);
        }
    }
}
