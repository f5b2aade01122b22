//! Detects jumps of the wall clock, by comparing it with the clock that counts from boot (and goes on in suspend).
//! Pure. The wall clock is for people only; no lease, time-out or order of events in the cluster depends on it.

use holm_model::Timestamp;

use super::facts::Clock;

/// Greatest change of the wall clock between two checks that is no jump: slewing and leap seconds change it by less.
const JUMP_MS: i64 = 5_000;
/// How long a jump is reported.
const REPORTED_FOR_NS: u64 = 600_000_000_000;

/// Remembers the difference of the two clocks.
#[derive(Debug, Default)]
pub struct ClockWatch {
    /// Wall clock less time since boot, in milliseconds.
    offset_ms: Option<i64>,
    jump: Option<Jump>,
}

#[derive(Clone, Copy, Debug)]
struct Jump {
    by_ms: i64,
    at_ns: u64,
}

impl ClockWatch {
    /// Compares both clocks, read at the same time.
    pub fn probe(&mut self, boot_ns: u64, wall_ms: u64) -> Clock {
        let signed = |ms: u64| i64::try_from(ms).unwrap_or(i64::MAX);
        let offset_ms = signed(wall_ms).saturating_sub(signed(boot_ns / 1_000_000));
        let by_ms = self.offset_ms.map_or(0, |before| offset_ms.saturating_sub(before));
        if by_ms.unsigned_abs() > JUMP_MS.unsigned_abs() {
            self.jump = Some(Jump { by_ms, at_ns: boot_ns });
        }
        self.offset_ms = Some(offset_ms);
        self.jump = self.jump.filter(|jump| boot_ns.saturating_sub(jump.at_ns) < REPORTED_FOR_NS);
        Clock { jump_ms: self.jump.map(|jump| jump.by_ms), is_before_build: wall_ms < Timestamp::WRITTEN.0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_of_the_clock_is_distinguished_from_a_late_probe() {
        const NOON: u64 = 1_800_000_000_000;
        let mut watch = ClockWatch::default();
        // Seconds since boot, milliseconds of the wall clock since noon, expected jump.
        for (boot_s, wall_ms, expected) in [
            (100, 0, None),
            (110, 10_000, None),
            (4_000, 3_900_000, None),
            (4_010, 3_915_000, None),
            (4_020, 3_930_001, Some(5_001)),
            (4_030, 3_940_001, Some(5_001)),
            (4_040, 350_001, Some(-3_600_000)),
            (4_639, 949_001, Some(-3_600_000)),
            (4_640, 950_001, None),
        ] {
            let clock = watch.probe(boot_s * 1_000_000_000, NOON + wall_ms);
            assert_eq!(clock.jump_ms, expected, "{boot_s} s after boot");
        }
    }

    #[test]
    fn clock_in_1970_is_a_condition() {
        let mut watch = ClockWatch::default();
        assert!(watch.probe(1, 0).is_before_build);
        assert!(watch.probe(1, Timestamp::WRITTEN.0 - 1).is_before_build);
        assert!(!watch.probe(1, Timestamp::WRITTEN.0).is_before_build);
    }
}
