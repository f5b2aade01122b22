//! Compares each reading of a disk with the earlier ones, and words the result. Pure.
//!
//! The first reading of a counter is its baseline. A rise counts until the counter falls back, or has not risen for a week.
//! A disk that cannot be read keeps its last verdict.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::reading::Reading;

/// Counted in the daemon's running time, so that a wrong clock cannot end a condition.
const QUIET_S: u64 = 7 * 24 * 3600;
/// Above this number of records, those of absent disks are dropped.
const RECORDS_MAX: usize = 256;

/// The result of one look at all disks.
#[derive(Debug, Default)]
pub struct Survey {
    /// For each device, its reading or the reason why it has none.
    pub disks: BTreeMap<String, Result<Reading, String>>,
    /// The disks whose devices were not found, each with the reason.
    pub untraced: Vec<(String, String)>,
    /// Whether an error may have hidden devices that are still in use.
    pub is_incomplete: bool,
}

/// The texts for the node's report.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verdict {
    pub failing: Option<String>,
    pub worn: Option<String>,
    pub unknown: Option<String>,
}

/// The disks by model and serial number, because the names of devices can change at a boot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct History {
    disks: BTreeMap<String, Record>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Record {
    /// None while the node does not use the disk.
    device: Option<String>,
    faults: Vec<String>,
    is_worn: bool,
    counters: BTreeMap<String, Counter>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Counter {
    baseline: u64,
    latest: u64,
    /// Time until the latest value becomes the baseline.
    remaining_s: u64,
}

impl History {
    /// Records a survey that was made `elapsed_s` after the previous one.
    pub fn update(&mut self, survey: Survey, elapsed_s: u64) -> Verdict {
        for record in self.disks.values_mut() {
            let found = record.device.as_ref().and_then(|device| survey.disks.get(device));
            let is_unreadable = found.map_or(survey.is_incomplete, Result::is_err);
            if !is_unreadable {
                record.device = None;
            }
        }
        let mut without_data = survey.untraced;
        for (device, reading) in survey.disks {
            match reading {
                Ok(reading) => {
                    let record = self.disks.entry(identity(&device, &reading)).or_default();
                    record.update(device, reading, elapsed_s);
                }
                Err(reason) => without_data.push((device, reason)),
            }
        }
        if self.disks.len() > RECORDS_MAX {
            self.disks.retain(|_, record| record.device.is_some());
        }
        Verdict { unknown: unknown(without_data), ..self.verdict() }
    }

    fn verdict(&self) -> Verdict {
        let (mut failing, mut worn) = (Vec::new(), Vec::new());
        for (identity, record) in &self.disks {
            let Some(device) = &record.device else { continue };
            let risen = record.counters.iter().filter(|(_, counter)| counter.latest > counter.baseline);
            let mut faults = record.faults.clone();
            faults.extend(risen.map(|(name, _)| format!("the number of {name} has risen")));
            if !faults.is_empty() {
                failing.push(format!("disk {device} ({identity}) reports that {}", faults.join(", and ")));
            } else if record.is_worn {
                worn.push(format!("disk {device} ({identity}) has used up its rated wear"));
            }
        }
        Verdict {
            failing: joined(&failing)
                .map(|text| format!("{text}. Back up or move the node's VMs, and replace the disk")),
            worn: joined(&worn).map(|text| format!("{text}. Spare blocks remain, but plan a replacement")),
            unknown: None,
        }
    }
}

impl Record {
    fn update(&mut self, device: String, reading: Reading, elapsed_s: u64) {
        self.device = Some(device);
        self.faults = reading.faults.into_iter().map(str::to_owned).collect();
        self.is_worn = reading.is_worn;
        for (name, value) in reading.counters {
            let first = Counter { baseline: value, latest: value, remaining_s: 0 };
            let counter = self.counters.entry(name.to_owned()).or_insert(first);
            let remaining_s =
                if value > counter.latest { QUIET_S } else { counter.remaining_s.saturating_sub(elapsed_s) };
            let has_risen = value > counter.baseline && remaining_s > 0;
            *counter = if has_risen { Counter { latest: value, remaining_s, ..*counter } } else { first };
        }
    }
}

fn identity(device: &str, reading: &Reading) -> String {
    let model = reading.model.as_deref().unwrap_or("unknown model");
    match &reading.serial {
        Some(serial) => format!("{model}, serial number {serial}"),
        None => format!("{model} at {device}"),
    }
}

/// Names the disks without data, and gives each reason once.
fn unknown(disks: Vec<(String, String)>) -> Option<String> {
    let mut by_reason = BTreeMap::<String, Vec<String>>::new();
    for (disk, reason) in disks {
        by_reason.entry(reason).or_default().push(disk);
    }
    let sentences = by_reason
        .iter()
        .map(|(reason, disks)| format!("the health of {} is unknown: {reason}", disks.join(", ")));
    joined(&sentences.collect::<Vec<_>>())
}

fn joined(sentences: &[String]) -> Option<String> {
    (!sentences.is_empty()).then(|| sentences.join(". Also, "))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_S: u64 = 24 * 3600;

    fn survey(device: &str, reading: Result<Reading, String>) -> Survey {
        Survey { disks: BTreeMap::from([(device.to_owned(), reading)]), ..Survey::default() }
    }

    fn disk(device: &str, serial: &str, pending: u64) -> Survey {
        let counters = BTreeMap::from([("pending sectors", pending)]);
        survey(device, Ok(Reading { serial: Some(serial.to_owned()), counters, ..Reading::default() }))
    }

    #[test]
    fn rise_counts_until_it_is_undone_or_a_week_old() {
        let mut history = History::default();
        let steps = [
            (8, 0, false),
            (9, 1, true),
            (8, 1, false),
            (9, 1, true),
            (10, 6, true),
            (10, 6, true),
            (10, 1, false),
            (11, 30, true),
        ];
        for (step, (pending, days, is_failing)) in steps.into_iter().enumerate() {
            let verdict = history.update(disk("/dev/sda", "A", pending), days * DAY_S);
            assert_eq!(verdict.failing.is_some(), is_failing, "step {step}");
        }
    }

    #[test]
    fn counters_follow_the_serial_number() {
        let mut history = History::default();
        history.update(disk("/dev/sda", "A", 0), 0);
        history.update(Survey::default(), 0);
        assert!(history.update(disk("/dev/sdb", "A", 1), 0).failing.is_some());
        assert_eq!(history.update(disk("/dev/sdb", "B", 5), 0), Verdict::default());
    }

    #[test]
    fn unreadable_disk_keeps_failing_until_it_is_removed() {
        let mut history = History::default();
        history.update(disk("/dev/sda", "A", 0), 0);
        history.update(disk("/dev/sda", "A", 1), 0);
        let verdict = history.update(survey("/dev/sda", Err("no response".to_owned())), 30 * DAY_S);
        assert!(verdict.failing.is_some());
        assert_eq!(verdict.unknown.unwrap(), "the health of /dev/sda is unknown: no response");
        assert!(history.update(Survey { is_incomplete: true, ..Survey::default() }, 0).failing.is_some());
        assert_eq!(history.update(Survey::default(), 0), Verdict::default());
    }
}
