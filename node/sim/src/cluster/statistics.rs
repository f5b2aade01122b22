//! The numbers of a run, which show that something happened in it.

use std::fmt;

use super::event::Ms;

/// The numbers of one run, or the sums of several.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Statistics {
    pub events: u64,
    pub entries: u64,
    pub leaders: u64,
    pub faults: u64,
    /// Number of users' requests that were acknowledged.
    pub acknowledged: u64,
    /// Number of runs that began on any host.
    pub starts: u64,
    pub fences: u64,
    /// Time from the healing until all goals were reached; for several runs, the longest.
    pub settled_after: Ms,
}

impl Statistics {
    /// Adds the numbers of another run.
    pub fn add(&mut self, other: &Self) {
        self.events += other.events;
        self.entries += other.entries;
        self.leaders += other.leaders;
        self.faults += other.faults;
        self.acknowledged += other.acknowledged;
        self.starts += other.starts;
        self.fences += other.fences;
        self.settled_after = self.settled_after.max(other.settled_after);
    }
}

impl fmt::Display for Statistics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} events, {} entries, {} leaders, {} faults, {} requests acknowledged, {} starts, {} fences, \
             settled {} ms after the healing at the latest",
            self.events,
            self.entries,
            self.leaders,
            self.faults,
            self.acknowledged,
            self.starts,
            self.fences,
            self.settled_after
        )
    }
}
