//! The clock that stamps entries and judges time-outs. It continues from the last timestamp that this replica applied,
//! by the time that has passed on this host since, and never jumps. So a new leader continues the clock of the leader
//! before it, and setting a wall clock moves no deadline. If the clock differs from the members' wall clocks, the
//! leader proposes a `SetClock`, which moves the clock on every replica together with all deadlines.

use std::collections::VecDeque;

use holm_model::{Revision, Timestamp};
use nix::time::{ClockId, clock_gettime};
use parking_lot::Mutex;

/// Largest difference between wall clock and log clock that is tolerated, in milliseconds.
const APART_MS: u64 = 2_000;
/// An entry may be applied this long after it was stamped without moving the clock back: its commit took that long.
const LATE_MS: u64 = 30_000;

/// Wall clocks that differ by at most this much agree on whether a token has expired.
const AGREE_MS: u64 = 60_000;

/// Steps that are remembered. A task holds a state for much less time than it takes to set the clock this often.
const STEPS: usize = 64;

/// An applied `SetClock`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Step {
    /// The first revision with the moved deadlines.
    pub(crate) revision: Revision,
    pub(crate) by_ms: i64,
}

/// A timestamp, and the time at which this host applied it, in milliseconds since its boot.
#[derive(Clone, Copy, Debug)]
struct Anchor {
    stamp: Timestamp,
    boot_ms: u64,
}

impl Anchor {
    fn at(self, boot_ms: u64) -> Timestamp {
        Timestamp(self.stamp.0.saturating_add(boot_ms.saturating_sub(self.boot_ms)))
    }
}

/// The clock of one member.
#[derive(Debug, Default)]
pub(crate) struct LogClock(Mutex<Followed>);

#[derive(Debug, Default)]
struct Followed {
    anchor: Option<Anchor>,
    steps: VecDeque<Step>,
}

impl Followed {
    fn now(&self, boot_ms: u64, wall: Timestamp) -> Timestamp {
        self.anchor.map_or(wall, |anchor| anchor.at(boot_ms))
    }
}

impl LogClock {
    /// The current time by the clock of the log.
    pub(crate) fn now(&self) -> Timestamp {
        self.now_at(boot_ms(), wall())
    }

    fn now_at(&self, boot_ms: u64, wall: Timestamp) -> Timestamp {
        self.0.lock().now(boot_ms, wall)
    }

    /// The current time without the steps after `revision`, which have not moved the deadlines of that state.
    pub(crate) fn now_in(&self, revision: Revision) -> Timestamp {
        self.now_in_at(revision, boot_ms(), wall())
    }

    fn now_in_at(&self, revision: Revision, boot_ms: u64, wall: Timestamp) -> Timestamp {
        let followed = self.0.lock();
        let later = followed.steps.iter().rev().take_while(|step| step.revision > revision);
        later.fold(followed.now(boot_ms, wall), |now, step| moved(now, step.by_ms.saturating_neg()))
    }

    /// A clock that continues from the time that a snapshot records. Without one it follows the wall clock until an entry is applied.
    pub(crate) fn continuing(recorded: Option<Timestamp>) -> Self {
        let anchor = recorded.map(|stamp| Anchor { stamp, boot_ms: boot_ms() });
        Self(Mutex::new(Followed { anchor, ..Followed::default() }))
    }

    /// Sets the clock by an entry that is applied.
    pub(crate) fn follow(&self, at: Timestamp, step: Option<Step>) {
        self.follow_at(at, step, boot_ms());
    }

    fn follow_at(&self, at: Timestamp, step: Option<Step>, boot_ms: u64) {
        let mut followed = self.0.lock();
        let mut stamp = match followed.anchor.map(|anchor| anchor.at(boot_ms)) {
            Some(now) if at <= now && now.since_ms(at) <= LATE_MS => now,
            _ => at,
        };
        if let Some(step) = step.filter(|step| step.by_ms != 0) {
            stamp = moved(stamp, step.by_ms);
            if followed.steps.len() == STEPS {
                followed.steps.pop_front();
            }
            followed.steps.push_back(step);
        }
        followed.anchor = Some(Anchor { stamp, boot_ms });
    }

    /// How far `wall` is ahead of the log clock, if the difference is too large.
    pub(crate) fn apart_ms(&self, wall: Timestamp) -> Option<i64> {
        self.apart_at(boot_ms(), wall)
    }

    fn apart_at(&self, boot_ms: u64, wall: Timestamp) -> Option<i64> {
        let now = self.0.lock().anchor?.at(boot_ms);
        let signed = |at: Timestamp| i64::try_from(at.0).unwrap_or(i64::MAX);
        let by_ms = signed(wall).saturating_sub(signed(now));
        (by_ms.unsigned_abs() > APART_MS).then_some(by_ms)
    }
}

fn moved(at: Timestamp, by_ms: i64) -> Timestamp {
    Timestamp(at.0.saturating_add_signed(by_ms))
}

/// The right time, judged from the clocks of all members that answered: the middle one; of two, the later. A clock that
/// shows a time before this program was written (a host without a battery wakes up in 1970) is ignored.
pub(crate) fn right_time(mut clocks: Vec<Timestamp>) -> Option<Timestamp> {
    clocks.retain(|clock| *clock >= Timestamp::WRITTEN);
    clocks.sort_unstable();
    clocks.get(clocks.len() / 2).copied()
}

/// Whether more than half of the plausible `clocks` show `time`.
pub(crate) fn agree_on(clocks: &[Timestamp], time: Timestamp) -> bool {
    let plausible = || clocks.iter().filter(|clock| **clock >= Timestamp::WRITTEN);
    plausible().filter(|clock| clock.0.abs_diff(time.0) <= AGREE_MS).count() * 2 > plausible().count()
}

/// The wall clock, for times that people read.
pub(crate) fn wall() -> Timestamp {
    let since_epoch = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
    let ms = u64::try_from(since_epoch.as_millis()).unwrap_or(u64::MAX);
    Timestamp(ms)
}

/// Milliseconds since the host booted, suspend included.
pub(crate) fn boot_ms() -> u64 {
    let time = clock_gettime(ClockId::CLOCK_BOOTTIME).expect("Linux has CLOCK_BOOTTIME since 2.6.39");
    let ns = u64::try_from(time.tv_sec()).unwrap_or(0) * 1_000_000_000
        + u64::try_from(time.tv_nsec()).unwrap_or(0);
    ns / 1_000_000
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOON: u64 = 1_800_000_000_000;
    const HOUR: u64 = 3_600_000;

    fn step(revision: u64, by_ms: i64) -> Step {
        Step { revision: Revision(revision), by_ms }
    }

    #[test]
    fn each_state_keeps_the_clock_of_its_deadlines() {
        let log_clock = LogClock::default();
        log_clock.follow_at(Timestamp(NOON), Some(step(5, 7_200_000)), 0);
        log_clock.follow_at(Timestamp(NOON + 2 * HOUR), Some(step(8, -3_600_000)), 0);
        let now_in = |revision| log_clock.now_in_at(Revision(revision), 0, Timestamp(0)).0;
        assert_eq!([4, 5, 7, 8].map(now_in), [NOON, NOON + 2 * HOUR, NOON + 2 * HOUR, NOON + HOUR]);
    }

    #[test]
    fn the_log_clock_continues_from_the_last_applied_entry_and_ignores_the_wall_clock() {
        let log_clock = LogClock::default();
        assert_eq!(log_clock.now_at(5_000, Timestamp(NOON)), Timestamp(NOON), "nothing to go on from");
        assert_eq!(log_clock.apart_at(5_000, Timestamp(0)), None);
        log_clock.follow_at(Timestamp(NOON), None, 10_000);
        // This host's wall clock is an hour ahead of the leader's; then this host becomes the leader.
        let wall = |boot_ms| Timestamp(NOON + HOUR + boot_ms - 10_000);
        assert_eq!(log_clock.now_at(11_000, wall(11_000)), Timestamp(NOON + 1_000));
        assert_eq!(log_clock.apart_at(11_000, wall(11_000)), Some(3_600_000));
        let at = log_clock.now_at(11_000, wall(11_000));
        log_clock.follow_at(at, Some(step(1, 3_600_000)), 11_005);
        assert_eq!(log_clock.now_at(11_005, wall(11_005)), Timestamp(NOON + HOUR + 1_005));
        assert_eq!(log_clock.apart_at(11_005, wall(11_005)), None);
        // The wall clock goes back by a day.
        let wall = Timestamp(NOON + HOUR + 2_000 - 24 * HOUR);
        assert_eq!(log_clock.apart_at(12_000, wall), Some(-86_400_000));
        log_clock.follow_at(log_clock.now_at(12_000, wall), Some(step(2, -86_400_000)), 12_000);
        assert_eq!(log_clock.apart_at(12_000, wall), None);
    }

    #[test]
    fn the_right_time_is_the_middle_one_of_all_plausible_clocks() {
        let clocks = |clocks: &[u64]| clocks.iter().copied().map(Timestamp).collect();
        for (asked, right) in [
            (&[NOON][..], Some(NOON)),
            (&[0], None),
            (&[0, NOON], Some(NOON)),
            (&[NOON, NOON - HOUR], Some(NOON)),
            (&[NOON + HOUR, NOON, NOON + 5], Some(NOON + 5)),
            (&[NOON - HOUR, NOON, NOON + 5], Some(NOON)),
            (&[0, 7, NOON], Some(NOON)),
        ] {
            assert_eq!(right_time(clocks(asked)), right.map(Timestamp), "{asked:?}");
        }
    }

    #[test]
    fn most_plausible_clocks_must_agree() {
        for (clocks, expected) in [
            (&[NOON][..], true),
            (&[NOON, NOON + 5], true),
            (&[NOON, NOON - HOUR], false),
            (&[NOON, NOON + 5, NOON + HOUR], true),
            (&[NOON - HOUR, NOON, NOON + HOUR], false),
            (&[0, 7, NOON], true),
        ] {
            let clocks: Vec<_> = clocks.iter().copied().map(Timestamp).collect();
            assert_eq!(agree_on(&clocks, Timestamp(NOON)), expected, "{clocks:?}");
        }
    }

    #[test]
    fn entries_committed_late_do_not_turn_the_clock_back() {
        let log_clock = LogClock::default();
        log_clock.follow_at(Timestamp(NOON), None, 0);
        log_clock.follow_at(Timestamp(NOON), None, 20_000);
        assert_eq!(log_clock.now_at(20_000, Timestamp(0)), Timestamp(NOON + 20_000));
        // A replica that catches up applies old entries, and ends at the timestamp of the last one.
        log_clock.follow_at(Timestamp(NOON - 5 * HOUR), None, 20_001);
        log_clock.follow_at(Timestamp(NOON + HOUR), None, 20_002);
        assert_eq!(log_clock.now_at(20_002, Timestamp(0)), Timestamp(NOON + HOUR));
    }
}
