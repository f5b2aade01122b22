//! Limits the work that guests cause, so that one guest cannot use up the capacity of its network's server.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::directory::Directory;

/// Each guest may send 1,000 queries per second, and those of one second at once.
const QUERY_INTERVAL: Duration = Duration::from_millis(1);
const BURST: Duration = Duration::from_secs(1);
/// UDP queries that wait for other resolvers.
const FORWARDED_PER_GUEST: usize = 128;
const FORWARDED_PER_NETWORK: usize = 512;
const CONNECTIONS_PER_GUEST: usize = 16;
const CONNECTIONS_PER_NETWORK: usize = 256;

/// The limits of the server of one network.
pub struct Limits {
    forwarded: Arc<Semaphore>,
    connections: Arc<Semaphore>,
    /// All addresses that are not those of guests share the entry `None`, so they cannot fill the map.
    guests: BTreeMap<Option<IpAddr>, Arc<Allowance>>,
}

/// The limits of one guest.
pub struct Allowance {
    /// The time at which the guest's earlier queries no longer count.
    rested_at: Mutex<Option<Instant>>,
    /// The guest's own limit, and that of the network.
    forwarded: [Arc<Semaphore>; 2],
    connections: [Arc<Semaphore>; 2],
}

/// Counts against the limits until it is dropped.
pub type Permit = [OwnedSemaphorePermit; 2];

fn semaphore(permits: usize) -> Arc<Semaphore> {
    Arc::new(Semaphore::new(permits))
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            forwarded: semaphore(FORWARDED_PER_NETWORK),
            connections: semaphore(CONNECTIONS_PER_NETWORK),
            guests: BTreeMap::new(),
        }
    }
}

impl Limits {
    pub fn of(&mut self, directory: &Directory, address: IpAddr) -> Arc<Allowance> {
        let guest = directory.has_guest(address).then_some(address);
        if !self.guests.contains_key(&guest) {
            self.guests.retain(|guest, _| guest.is_none_or(|guest| directory.has_guest(guest)));
        }
        let new = || Allowance {
            rested_at: Mutex::new(None),
            forwarded: [semaphore(FORWARDED_PER_GUEST), Arc::clone(&self.forwarded)],
            connections: [semaphore(CONNECTIONS_PER_GUEST), Arc::clone(&self.connections)],
        };
        Arc::clone(self.guests.entry(guest).or_insert_with(|| Arc::new(new())))
    }
}

impl Allowance {
    /// Counts a query, unless the guest has exceeded its rate.
    pub fn take_query(&self, now: Instant) -> bool {
        let mut rested_at = self.rested_at.lock().unwrap_or_else(PoisonError::into_inner);
        let next = rested_at.map_or(now, |at| at.max(now)) + QUERY_INTERVAL;
        let is_allowed = next <= now + BURST;
        if is_allowed {
            *rested_at = Some(next);
        }
        is_allowed
    }

    pub fn forward(&self) -> Option<Permit> {
        acquire(&self.forwarded)
    }

    pub fn connect(&self) -> Option<Permit> {
        acquire(&self.connections)
    }
}

fn acquire([of_guest, of_network]: &[Arc<Semaphore>; 2]) -> Option<Permit> {
    Some([Arc::clone(of_guest).try_acquire_owned().ok()?, Arc::clone(of_network).try_acquire_owned().ok()?])
}
