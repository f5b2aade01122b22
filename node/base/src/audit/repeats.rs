//! Folds the records of a client that repeats one request, so that they do not displace older records. Pure.
//!
//! The first few of a series of equal records are written. Of the others, only the latest is kept, with their number. A series
//! ends with the first period in which it has no record.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::time::Duration;

use super::record::{Record, line};

/// A folded record is written at least this often.
pub const PERIOD: Duration = Duration::from_secs(60);
/// The number of equal records that are written one by one.
const UNFOLDED: u64 = 10;
const SERIES_MAX: usize = 1024;

/// The current series, by the content of their records.
#[derive(Default)]
pub struct Repeats(HashMap<String, Series>);

#[derive(Default)]
struct Series {
    length: u64,
    is_active: bool,
    folded: Option<Record>,
}

impl Repeats {
    /// Returns the record if it is to be written now.
    pub fn admit(&mut self, mut record: Record) -> Option<Record> {
        let content = content(&record);
        if self.0.len() >= SERIES_MAX && !self.0.contains_key(&content) {
            self.0.retain(|_, series| series.length > UNFOLDED);
            if self.0.len() >= SERIES_MAX {
                return Some(record);
            }
        }
        let series = self.0.entry(content).or_default();
        series.is_active = true;
        series.length += 1;
        if series.length <= UNFOLDED {
            return Some(record);
        }
        record.left_out += series.folded.as_ref().map_or(0, |earlier| earlier.left_out + 1);
        series.folded = Some(record);
        None
    }

    /// Takes the folded records. Their series continue.
    pub fn take(&mut self) -> Vec<Record> {
        self.0.values_mut().filter_map(|series| series.folded.take()).collect()
    }

    /// As [`Self::take`], at the end of a period.
    pub fn end_period(&mut self) -> Vec<Record> {
        let folded = self.take();
        self.0.retain(|_, series| std::mem::take(&mut series.is_active));
        folded
    }
}

/// The record without the fields that differ for each request, such as the client's port.
fn content(record: &Record) -> String {
    let from =
        record.from.parse::<SocketAddr>().map_or_else(|_| record.from.clone(), |from| from.ip().to_string());
    let (at, request_id) = Default::default();
    line(&Record { at, request_id, from, top_request: None, left_out: 0, ..record.clone() })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(caller: &str, port: u16) -> Record {
        Record { caller: Some(caller.to_owned()), from: format!("192.0.2.7:{port}"), ..Record::default() }
    }

    /// The number of `count` equal records that are written at once.
    fn written(repeats: &mut Repeats, caller: &str, count: u16) -> usize {
        (1..=count).filter_map(|port| repeats.admit(record(caller, port))).count()
    }

    #[test]
    fn series_is_folded_until_a_period_without_it() {
        let mut repeats = Repeats::default();
        assert_eq!([written(&mut repeats, "ci", 100), written(&mut repeats, "anna", 1)], [10, 1]);
        assert_eq!(repeats.end_period(), [Record { left_out: 89, ..record("ci", 100) }]);
        assert_eq!(written(&mut repeats, "ci", 1), 0);
        assert_eq!(repeats.end_period(), [record("ci", 1)]);
        assert_eq!(repeats.end_period(), []);
        assert_eq!(written(&mut repeats, "ci", 1), 1);
    }

    #[test]
    fn many_different_records_end_no_folded_series() {
        let mut repeats = Repeats::default();
        written(&mut repeats, "ci", 11);
        assert!((0..5000).all(|caller| written(&mut repeats, &caller.to_string(), 1) == 1));
        assert!(repeats.0.len() <= SERIES_MAX);
        assert_eq!(written(&mut repeats, "ci", 1), 0);
    }
}
