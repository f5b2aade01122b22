//! The parts of a disk that a salvage could not read from its backup.

use std::ops::Range;

use serde::{Deserialize, Serialize};

/// It limits the size of the log entry.
const RANGES_MAX: usize = 256;

/// The parts of one restored disk that have zeros in place of their data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct LostData {
    /// The name of the volume in the backup. Null for the root disk.
    pub volume: Option<String>,
    pub bytes: u64,
    /// In order. Of more than 256 ranges, the closest are joined, and then include intact data.
    pub ranges: Vec<LostRange>,
}

/// A range of bytes, counted from the beginning of the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct LostRange {
    pub offset: u64,
    pub bytes: u64,
}

impl LostData {
    /// `lost` is in order. None if it is empty.
    pub fn of(volume: Option<String>, lost: &[Range<u64>]) -> Option<Self> {
        if lost.is_empty() {
            return None;
        }
        let mut cuts: Vec<usize> = (1..lost.len()).collect();
        cuts.sort_by_key(|at| std::cmp::Reverse(lost[*at].start - lost[*at - 1].end));
        cuts.truncate(RANGES_MAX - 1);
        cuts.extend([0, lost.len()]);
        cuts.sort_unstable();
        let ranges = cuts.windows(2).map(|cut| {
            let offset = lost[cut[0]].start;
            LostRange { offset, bytes: lost[cut[1] - 1].end - offset }
        });
        Some(Self { volume, bytes: lost.iter().map(|it| it.end - it.start).sum(), ranges: ranges.collect() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closest_of_too_many_ranges_are_joined() {
        let lost: Vec<_> = [0, 2].into_iter().chain((1..256).map(|n| n * 10)).map(|at| at..at + 1).collect();
        let LostData { bytes, ranges, .. } = LostData::of(None, &lost).unwrap();
        assert_eq!((bytes, ranges.len()), (257, 256));
        assert_eq!(
            (ranges[0], ranges[255]),
            (LostRange { offset: 0, bytes: 3 }, LostRange { offset: 2550, bytes: 1 })
        );
    }
}
