//! The current IPv6 prefix of a network, and the earlier ones that guests must stop using.

use std::time::{Duration, Instant};

use ipnet::Ipv6Net;

/// Time for which an earlier prefix is withdrawn, so that a guest that was paused also learns of the change.
const WITHDRAWAL: Duration = Duration::from_secs(2 * 3600);
const WITHDRAWN_MAX: usize = 8;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Prefixes {
    current: Option<Ipv6Net>,
    /// Earlier prefixes with the time of their replacement, the latest first.
    withdrawn: Vec<(Ipv6Net, Instant)>,
}

impl Prefixes {
    /// Makes `prefix` the current one, and withdraws its predecessor.
    pub fn set(&mut self, prefix: Option<Ipv6Net>, now: Instant) {
        if let Some(before) = std::mem::replace(&mut self.current, prefix) {
            self.withdrawn.insert(0, (before, now));
        }
        self.withdrawn.retain(|(old, since)| Some(*old) != prefix && now < *since + WITHDRAWAL);
        self.withdrawn.truncate(WITHDRAWN_MAX);
    }

    pub fn current(&self) -> Option<Ipv6Net> {
        self.current
    }

    pub fn withdrawn(&self) -> impl Iterator<Item = Ipv6Net> {
        self.withdrawn.iter().map(|(prefix, _)| *prefix)
    }

    /// Whether the network needs no advertisements.
    pub fn is_empty(&self) -> bool {
        self.current.is_none() && self.withdrawn.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earlier_prefix_is_withdrawn_for_two_hours_unless_it_returns() {
        let [a, b]: [Ipv6Net; 2] = ["fd00:a::/64", "fd00:b::/64"].map(|text| text.parse().unwrap());
        let (mut prefixes, start) = (Prefixes::default(), Instant::now());
        let steps = [
            (0, Some(a), vec![]),
            (1, Some(a), vec![]),
            (2, Some(b), vec![a]),
            (3, Some(a), vec![b]),
            (10, None, vec![a, b]),
            (125, None, vec![a]),
            (130, None, vec![]),
        ];
        for (minute, prefix, withdrawn) in steps {
            prefixes.set(prefix, start + Duration::from_secs(60 * minute));
            assert_eq!(prefixes.withdrawn().collect::<Vec<_>>(), withdrawn, "minute {minute}");
        }
        assert!(prefixes.is_empty());
    }
}
