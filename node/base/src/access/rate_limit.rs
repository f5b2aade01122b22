//! How often something is admitted from each address: a burst, and then so many a second. A flood from one address takes nothing
//! from the others. What is not admitted is counted.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::Instant;

/// Number of addresses that are counted separately. Further ones share one count.
const ADDRESSES: usize = 1024;

/// What came from each address of late.
#[derive(Debug)]
pub struct RateLimiter {
    /// Admitted from one address however fast it comes.
    burst: f64,
    /// Admitted beyond that.
    per_second: f64,
    /// `None` stands for all addresses beyond the limit.
    sources: HashMap<Option<IpAddr>, Source>,
}

#[derive(Debug)]
struct Source {
    /// What may be admitted at `at`.
    credit: f64,
    at: Instant,
    left_out: u64,
}

impl Source {
    fn credit_at(&self, now: Instant, burst: f64, per_second: f64) -> f64 {
        (self.credit + now.duration_since(self.at).as_secs_f64() * per_second).min(burst)
    }
}

impl RateLimiter {
    pub fn new(burst: u32, per_second: u32) -> Self {
        Self { burst: burst.into(), per_second: per_second.into(), sources: HashMap::new() }
    }

    /// Admits one from this address, or counts it. Returns how many were left out since the last one that was admitted.
    pub fn admit(&mut self, from: IpAddr, now: Instant) -> Option<u64> {
        let (burst, per_second) = (self.burst, self.per_second);
        let credit = |source: &Source| source.credit_at(now, burst, per_second);
        let mut from = Some(from);
        if !self.sources.contains_key(&from) && self.sources.len() >= ADDRESSES {
            self.sources.retain(|_, source| source.left_out > 0 || credit(source) < burst);
            from = from.filter(|_| self.sources.len() < ADDRESSES);
        }
        let source = self.sources.entry(from).or_insert(Source { credit: burst, at: now, left_out: 0 });
        (source.credit, source.at) = (credit(source), now);
        if source.credit < 1.0 {
            source.left_out += 1;
            return None;
        }
        source.credit -= 1.0;
        Some(std::mem::take(&mut source.left_out))
    }

    /// Takes the counts of what was left out, by address.
    pub fn take_left_out(&mut self) -> Vec<(Option<IpAddr>, u64)> {
        let sources = self.sources.iter_mut().filter(|(_, source)| source.left_out > 0);
        sources.map(|(from, source)| (*from, std::mem::take(&mut source.left_out))).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn address(number: u32) -> IpAddr {
        std::net::Ipv4Addr::from_bits(number).into()
    }

    #[test]
    fn flood_from_one_address_takes_nothing_from_another() {
        let (mut limiter, now) = (RateLimiter::new(100, 1), Instant::now());
        let recorded = (0..1000).filter(|_| limiter.admit(address(1), now).is_some()).count();
        assert_eq!(recorded, 100);
        assert_eq!(limiter.admit(address(2), now), Some(0));
        assert_eq!(limiter.admit(address(1), now + Duration::from_secs(1)), Some(900));
        assert_eq!(limiter.take_left_out(), []);
    }

    #[test]
    fn crowd_of_addresses_is_counted_in_bounded_memory() {
        let (mut limiter, now) = (RateLimiter::new(100, 1), Instant::now());
        let recorded = (0..5000).filter(|number| limiter.admit(address(*number), now).is_some()).count();
        assert_eq!(recorded, ADDRESSES + 100);
        assert_eq!(limiter.take_left_out(), [(None, 5000 - recorded as u64)]);
        // Addresses that have been quiet for long make room.
        assert_eq!(limiter.admit(address(9999), now + Duration::from_secs(200)), Some(0));
        assert_eq!(limiter.sources.len(), 1);
    }
}
