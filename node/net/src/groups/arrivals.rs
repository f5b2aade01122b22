//! The short time after a live migration in which a node accepts a guest's open connections, whichever end sends first.
//! It cannot tell them from stray segments, or from connections whose rule was removed.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use holm_model::firewall::Policy;
use holm_model::security_group::Rule;

use super::taps::Filtered;

const WINDOW: Duration = Duration::from_secs(300);

/// The taps of guests that are arriving or have just arrived.
#[derive(Default)]
pub struct Arrivals(BTreeMap<String, Arrival>);

struct Arrival {
    /// None until the hand-over.
    at: Option<Instant>,
    rules: Vec<Rule>,
}

impl Arrivals {
    /// An arrival ends after a fixed time, or earlier if the interface loses a rule.
    pub fn update(&mut self, policy: &Policy, filtered: &[Filtered<'_>], now: Instant) {
        let mut earlier = std::mem::take(&mut self.0);
        for Filtered { port, tap, .. } in filtered.iter().filter(|it| it.port.has_migrated) {
            let rules = || port.options.groups.iter().filter_map(|id| policy.rules.get(id)).flatten();
            if port.is_incoming {
                self.0.insert(tap.clone(), Arrival { at: None, rules: rules().cloned().collect() });
            } else if let Some(mut arrival) = earlier.remove(tap)
                && now.duration_since(*arrival.at.get_or_insert(now)) < WINDOW
                && arrival.rules.iter().all(|old| rules().any(|rule| rule.is_same_as(old)))
            {
                self.0.insert(tap.clone(), arrival);
            }
        }
    }

    pub fn contains(&self, tap: &str) -> bool {
        self.0.contains_key(tap)
    }
}

#[cfg(test)]
mod tests {
    use super::super::{sample, taps};
    use super::*;
    use crate::names::Scope;

    /// Whether the window is open after each step: the seconds since the start, and whether the guest is still incoming.
    fn is_open<const N: usize>(steps: [(u64, bool); N]) -> [bool; N] {
        let (mut arrivals, mut wanted, begun) = (Arrivals::default(), sample(), Instant::now());
        steps.map(|(seconds, is_incoming)| {
            let port = &mut wanted.networks[0].ports[0];
            (port.has_migrated, port.is_incoming) = (true, is_incoming);
            let filtered = taps::filtered(Scope::of("run".as_ref()), &wanted);
            arrivals.update(&wanted.policy, &filtered, begun + Duration::from_secs(seconds));
            arrivals.contains(&filtered[0].tap)
        })
    }

    #[test]
    fn window_ends_five_minutes_after_the_hand_over() {
        let steps = [(0, true), (1000, true), (1001, false), (1300, false), (1301, false), (1302, false)];
        assert_eq!(is_open(steps), [true, true, true, true, false, false]);
    }

    #[test]
    fn earlier_migration_opens_no_window() {
        assert_eq!(is_open([(0, false)]), [false]);
    }
}
