//! The search for a linearization of one register: an order of its operations that is consistent with real time and
//! explains every answer. Wing and Gong's search, with Lowe's memo of the configurations that were tried
//! (<https://www.cs.ox.ac.uk/people/gavin.lowe/LinearizabiltyTesting/>).

use std::collections::HashSet;
use std::time::{Duration, Instant};

/// The effect of one operation on the register, as far as its client knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    Read(u64),
    Write(u64),
    /// Changes the first value to the second.
    CompareAndSet(u64, u64),
    /// A compare-and-set whose answer was lost: it changed nothing if the value was not the first one.
    PerhapsCompareAndSet(u64, u64),
}

impl Step {
    /// The value after this step; none if the step cannot happen at `value`.
    fn after(self, value: u64) -> Option<u64> {
        match self {
            Self::Read(read) => (read == value).then_some(value),
            Self::Write(to) => Some(to),
            Self::CompareAndSet(from, to) => (from == value).then_some(to),
            Self::PerhapsCompareAndSet(from, to) => Some(if from == value { to } else { value }),
        }
    }
}

/// One operation, which took effect between two times.
#[derive(Clone, Copy, Debug)]
pub struct Entry {
    pub step: Step,
    pub from_ns: u64,
    /// None if the operation may take effect at any later time, or never.
    pub until_ns: Option<u64>,
}

/// Whether there is a linearization.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SearchResult {
    Exists,
    Impossible,
    /// The search ran out of time.
    Unknown,
}

/// The operations that have taken effect, one bit each.
type OperationSet = Box<[u64]>;

fn has(done: &OperationSet, at: usize) -> bool {
    done[at / 64] >> (at % 64) & 1 == 1
}

/// Searches for at most `limit`; the register begins at 0.
pub fn search(mut entries: Vec<Entry>, limit: Duration) -> SearchResult {
    let began = Instant::now();
    entries.sort_by_key(|entry| entry.from_ns);
    let nothing_done = vec![0; entries.len().div_ceil(64)].into_boxed_slice();
    let mut to_try = vec![(nothing_done, 0)];
    let mut tried: HashSet<(OperationSet, u64)> = to_try.iter().cloned().collect();
    while let Some((done, value)) = to_try.pop() {
        if began.elapsed() > limit {
            return SearchResult::Unknown;
        }
        let open = || (0..entries.len()).filter(|at| !has(&done, *at));
        if open().all(|at| entries[at].until_ns.is_none()) {
            return SearchResult::Exists;
        }
        // The next operation began before any that is still open had ended.
        let first_end = open().filter_map(|at| entries[at].until_ns).min().unwrap_or(u64::MAX);
        for at in open().take_while(|at| entries[*at].from_ns <= first_end) {
            let Some(value) = entries[at].step.after(value) else { continue };
            let mut done = done.clone();
            done[at / 64] |= 1 << (at % 64);
            if tried.insert((done.clone(), value)) {
                to_try.push((done, value));
            }
        }
    }
    SearchResult::Impossible
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_secs(10);

    fn entry(step: Step, from_ns: u64, until_ns: impl Into<Option<u64>>) -> Entry {
        Entry { step, from_ns, until_ns: until_ns.into() }
    }

    #[test]
    fn overlapping_operations_may_take_effect_in_either_order() {
        let writes = [entry(Step::Write(1), 0, 10), entry(Step::Write(2), 5, 15)];
        for last in [1, 2] {
            let read = entry(Step::Read(last), 20, 30);
            assert_eq!(search([&writes[..], &[read]].concat(), LIMIT), SearchResult::Exists, "{last}");
        }
    }

    #[test]
    fn an_operation_that_ended_before_another_began_takes_effect_first() {
        let entries =
            vec![entry(Step::Write(1), 0, 10), entry(Step::Write(2), 11, 20), entry(Step::Read(1), 21, 30)];
        assert_eq!(search(entries, LIMIT), SearchResult::Impossible);
    }

    #[test]
    fn a_lost_write_may_take_effect_long_after_or_never_but_not_before_it_began() {
        let lost = entry(Step::Write(9), 10, None);
        let read = |value, at| entry(Step::Read(value), at, at + 1);
        assert_eq!(search(vec![lost, read(0, 20), read(9, 1_000)], LIMIT), SearchResult::Exists);
        assert_eq!(search(vec![lost, read(0, 20)], LIMIT), SearchResult::Exists);
        assert_eq!(search(vec![lost, read(9, 5)], LIMIT), SearchResult::Impossible);
    }

    #[test]
    fn a_search_without_time_decides_nothing() {
        assert_eq!(search(vec![entry(Step::Read(1), 0, 1)], Duration::ZERO), SearchResult::Unknown);
    }
}
