//! Usage figures over time, and their averages. This module is pure.

use std::collections::BTreeMap;

/// A VM by its id, or [`HOST`].
pub type Subject = u128;
/// No VM has this id.
pub const HOST: Subject = 0;

/// The figures of one subject, indexed by the constants below. A figure that was not measured is none.
pub type Figures = [Option<u64>; FIGURES];
pub const FIGURES: usize = 8;
pub const CPU_MILLICORES: usize = 0;
pub const MEMORY_BYTES: usize = 1;
pub const DISK_USED_BYTES: usize = 2;
pub const READ_BYTES_PER_S: usize = 3;
pub const WRITE_BYTES_PER_S: usize = 4;
pub const RECEIVE_BYTES_PER_S: usize = 5;
pub const TRANSMIT_BYTES_PER_S: usize = 6;
pub const CPU_WAIT_MILLICORES: usize = 7;

/// The average figures of an interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Point {
    /// The start of the interval, in minutes since 1970.
    pub minute: u64,
    /// The number of recorded minutes in the interval.
    pub weight: u64,
    pub figures: Figures,
}

/// The points of each subject.
pub type Series = BTreeMap<Subject, Vec<Point>>;

/// A weighted average of figures. A figure that was not measured does not lower it.
#[derive(Clone, Default)]
pub struct Mean {
    sums: [u128; FIGURES],
    weights: [u64; FIGURES],
}

impl Mean {
    pub fn add(&mut self, figures: &Figures, weight: u64) {
        for (at, figure) in figures.iter().enumerate() {
            if let Some(figure) = figure {
                self.sums[at] += u128::from(*figure) * u128::from(weight);
                self.weights[at] += weight;
            }
        }
    }

    pub fn figures(&self) -> Figures {
        std::array::from_fn(|at| {
            let weight = u128::from(self.weights[at]);
            u64::try_from((self.sums[at] + weight / 2).checked_div(weight)?).ok()
        })
    }
}

/// Averages `points` over intervals of `step_minutes`, in the order of time. Intervals without a point are left out.
pub fn resample(points: &[Point], step_minutes: u64) -> Vec<Point> {
    let mut intervals = BTreeMap::<u64, (u64, Mean)>::new();
    for point in points {
        let (weight, mean) = intervals.entry(point.minute - point.minute % step_minutes).or_default();
        *weight += point.weight;
        mean.add(&point.figures, point.weight);
    }
    intervals
        .into_iter()
        .map(|(minute, (weight, mean))| Point { minute, weight, figures: mean.figures() })
        .collect()
}

/// The `count` intervals that end with the one around `now_minute`. An interval without a point has no figures.
pub fn window(points: &[Point], now_minute: u64, step_minutes: u64, count: u64) -> Vec<Point> {
    let last = now_minute / step_minutes;
    let known = resample(points, step_minutes);
    let point = |interval: u64| {
        let minute = interval * step_minutes;
        let found = known.binary_search_by_key(&minute, |point| point.minute);
        found.map_or(Point { minute, weight: 0, figures: [None; FIGURES] }, |at| known[at])
    };
    ((last + 1).saturating_sub(count)..=last).map(point).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn point(minute: u64, weight: u64, cpu: Option<u64>) -> Point {
        Point { minute, weight, figures: [cpu, None, None, None, None, None, None, None] }
    }

    #[test]
    fn averages_are_weighted_and_skip_missing_figures() {
        let points =
            [point(60, 3, Some(100)), point(119, 1, Some(500)), point(61, 1, None), point(120, 1, None)];
        assert_eq!(resample(&points, 60), [point(60, 5, Some(200)), point(120, 1, None)]);
    }

    #[test]
    fn window_has_gaps_and_hides_the_future() {
        let points =
            [point(4, 1, Some(1)), point(11, 1, Some(7)), point(23, 1, Some(0)), point(25, 1, Some(9))];
        let expected = [point(10, 1, Some(7)), point(15, 0, None), point(20, 1, Some(0))];
        assert_eq!(window(&points, 21, 5, 3), expected);
    }

    #[test]
    fn window_does_not_begin_before_1970() {
        assert_eq!(window(&[], 1, 1, 60), [point(0, 0, None), point(1, 0, None)]);
    }
}
