//! The place of each log entry in the segments.

use std::collections::VecDeque;

/// The place of a frame in a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FrameLocation {
    /// Number of the segment.
    pub(super) segment: u64,
    pub(super) start: u64,
    pub(super) length: u32,
}

/// The places of consecutive entries.
#[derive(Debug, Default)]
pub(super) struct FrameLocations {
    first: u64,
    places: VecDeque<FrameLocation>,
}

impl FrameLocations {
    /// Adds the place of the entry at `index`, which follows the last one.
    pub(super) fn push(&mut self, index: u64, place: FrameLocation) {
        if self.places.is_empty() {
            self.first = index;
        }
        debug_assert_eq!(index, self.first + self.places.len() as u64, "the log has a gap");
        self.places.push_back(place);
    }

    pub(super) fn get(&self, index: u64) -> Option<FrameLocation> {
        let at = usize::try_from(index.checked_sub(self.first)?).ok()?;
        self.places.get(at).copied()
    }

    /// Index of the first entry.
    pub(super) fn first(&self) -> Option<u64> {
        (!self.places.is_empty()).then_some(self.first)
    }

    /// Number of the segment with the first entry.
    pub(super) fn first_segment(&self) -> Option<u64> {
        self.places.front().map(|place| place.segment)
    }

    /// Removes the places of entries from `end` on.
    pub(super) fn truncate(&mut self, end: u64) {
        let kept = end.saturating_sub(self.first);
        self.places.truncate(usize::try_from(kept).unwrap_or(usize::MAX));
    }

    /// Removes the places of entries below `start`.
    pub(super) fn purge(&mut self, start: u64) {
        let gone = usize::try_from(start.saturating_sub(self.first)).unwrap_or(usize::MAX);
        let gone = gone.min(self.places.len());
        self.places.drain(..gone);
        self.first += gone as u64;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place(segment: u64) -> FrameLocation {
        FrameLocation { segment, start: 0, length: 1 }
    }

    #[test]
    fn entries_are_found_until_they_are_truncated_or_purged() {
        let mut places = FrameLocations::default();
        (5..10).for_each(|index| places.push(index, place(index)));
        places.truncate(8);
        places.purge(6);
        let found: Vec<u64> = (0..12).filter(|index| places.get(*index) == Some(place(*index))).collect();
        assert_eq!(found, [6, 7]);
        assert_eq!((places.first(), places.first_segment()), (Some(6), Some(6)));
        places.purge(100);
        assert_eq!((places.first(), places.get(7)), (None, None));
        places.push(101, place(3));
        assert_eq!(places.get(101), Some(place(3)));
    }

    #[test]
    fn a_truncation_below_the_first_entry_leaves_none() {
        let mut places = FrameLocations::default();
        (5..10).for_each(|index| places.push(index, place(index)));
        places.truncate(2);
        assert_eq!(places.first(), None);
        places.push(2, place(1));
        assert_eq!(places.get(2), Some(place(1)));
    }
}
