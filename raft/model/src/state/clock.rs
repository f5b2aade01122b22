//! The time that a state records, from which a node continues when it starts.

use crate::state::replicated::State;
use crate::values::id::Timestamp;
use crate::values::version::Feature;

impl State {
    /// Whether the cluster's version keeps the dates of tokens.
    pub fn keeps_token_dates(&self) -> bool {
        self.supports(Feature::AgreedClock)
    }

    /// A time that the cluster's clock has reached: that of the latest event. None in earlier versions, which stamp the event of a
    /// clock step with the time before the step.
    pub fn recorded_time(&self) -> Option<Timestamp> {
        self.events.last().filter(|_| self.keeps_token_dates()).map(|event| event.at)
    }

    /// Whether a token has expired since [`State::recorded_time`]. A restart with a wrong clock would revive it.
    pub fn has_unrecorded_expiry(&self, now: Timestamp) -> bool {
        let is_since =
            |recorded| self.access.expiries().any(|(_, expiry)| recorded < expiry.at && expiry.at <= now);
        self.recorded_time().is_some_and(is_since)
    }

    /// Whether a token's date waits for the members to agree on the time.
    pub fn has_postponed_expiry(&self, now: Timestamp) -> bool {
        self.access.expiries().any(|(_, expiry)| expiry.is_postponed(now))
    }
}
