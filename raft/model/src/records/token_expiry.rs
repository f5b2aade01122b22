//! How the expiry of a token follows a step of the cluster's clock.
//!
//! A token expires on its date if the members agree on a plausible time. Otherwise the step may be the mistake of a clock, so the
//! token keeps its remaining lifetime, and its date is remembered until the clocks are right again. No step revives a token.

use crate::values::id::Timestamp;

/// The longest time by which clocks that agree may advance at once and still be believed: about 18 months.
pub const PLAUSIBLE_STEP_MS: u64 = 550 * 24 * 3_600_000;

/// A step of the cluster's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockStep {
    pub from: Timestamp,
    pub to: Timestamp,
    /// Whether most members' clocks show `to`.
    pub is_agreed: bool,
}

/// When a token expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Expiry {
    /// The time at which the token expires by the cluster's clock.
    pub at: Timestamp,
    /// The date that the token was created with. Differs from `at` after a step of the clock that was not believed.
    pub date: Timestamp,
}

impl Expiry {
    /// The expiry after `step`.
    pub fn after(self, step: ClockStep) -> Self {
        if self.at <= step.from {
            return Self::on(self.at.min(step.to));
        }
        let moved = Self { at: step.to.after_ms(self.at.since_ms(step.from)), ..self };
        if !step.is_agreed {
            moved
        } else if moved.at.0.abs_diff(self.date.0) <= PLAUSIBLE_STEP_MS {
            Self { at: moved.at.min(self.date), ..self }
        } else if step.to.since_ms(step.from) <= PLAUSIBLE_STEP_MS {
            // The date is years away from the present time, as for a token that was created in 1970.
            Self { at: moved.at.min(self.at), ..self }
        } else {
            moved
        }
    }

    /// Whether the token would expire sooner if the members agreed on the present time.
    pub fn is_postponed(self, now: Timestamp) -> bool {
        self.at > now && (1..=PLAUSIBLE_STEP_MS).contains(&self.at.since_ms(self.date))
    }

    fn on(date: Timestamp) -> Self {
        Self { at: date, date }
    }
}
