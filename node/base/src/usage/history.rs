//! Averages samples into minutes, and saves them in batches. A damaged or full store is replaced, and the history
//! reports that. The caller supplies the time.

use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;

use super::series::{Figures, Mean, Point, Series, Subject};
use super::store::{Error, Store};

/// Minutes in one write. A crash loses at most this many.
const BATCH_MINUTES: usize = 15;
/// Minutes that are kept in memory while they cannot be saved.
const UNSAVED_MAX: usize = 60;
/// The time and the reason of the last replacement of the store.
const RESTARTED: &str = "restarted";

/// The history of a host and its VMs.
pub struct History {
    dir: PathBuf,
    has_space: Box<dyn Fn() -> bool>,
    /// Opened at its first use, because sled starts several threads.
    store: Option<Store>,
    minute: u64,
    means: BTreeMap<Subject, Mean>,
    unsaved: VecDeque<Vec<(Subject, Point)>>,
    minutes_since_attempt: usize,
    /// Why the last attempt to save failed.
    save_error: Option<String>,
}

/// The history of one subject.
#[derive(Debug, Default)]
pub struct Recorded {
    /// Points can be out of order and overlap, because the clock can change.
    pub points: Vec<Point>,
    /// When the store was last replaced, in seconds since 1970, and why.
    pub restarted: Option<(u64, String)>,
    /// Why the store cannot be read or written at present.
    pub error: Option<String>,
}

impl History {
    /// The history in `dir`. It is written only while `has_space` returns true.
    pub fn new(dir: PathBuf, has_space: Box<dyn Fn() -> bool>) -> Self {
        Self {
            dir,
            has_space,
            store: None,
            minute: 0,
            means: BTreeMap::new(),
            unsaved: VecDeque::new(),
            minutes_since_attempt: 0,
            save_error: None,
        }
    }

    /// Adds one sample of each subject.
    pub fn record(&mut self, now_s: u64, samples: &[(Subject, Figures)]) {
        if now_s / 60 != self.minute {
            self.end_minute();
            self.minute = now_s / 60;
            if self.minutes_since_attempt >= BATCH_MINUTES {
                self.save(now_s);
            }
        }
        for (subject, figures) in samples {
            self.means.entry(*subject).or_default().add(figures, 1);
        }
    }

    /// Saves everything that is only in memory.
    pub fn save(&mut self, now_s: u64) {
        self.end_minute();
        self.minutes_since_attempt = 0;
        if self.unsaved.is_empty() {
            return;
        }
        let mut series = Series::new();
        for (subject, point) in self.unsaved.iter().flatten() {
            series.entry(*subject).or_default().push(*point);
        }
        let minutes = self.unsaved.len() as u64;
        let saved = match (self.has_space)() {
            true => self.with_store(now_s, &mut |store| store.append(&series, minutes)),
            false => Err("the remaining disk space is reserved for the cluster's log".to_owned()),
        };
        match &saved {
            Ok(()) => self.unsaved.clear(),
            Err(reason) if self.save_error.is_none() => {
                tracing::warn!(reason, "cannot save the usage history")
            }
            Err(_) => {}
        }
        self.save_error = saved.err();
    }

    /// Reads the minutes of `subject`, and optionally the older hours.
    pub fn read(&mut self, now_s: u64, subject: Subject, with_hours: bool) -> Recorded {
        let mut recorded = Recorded { error: self.save_error.clone(), ..Recorded::default() };
        if Store::exists(&self.dir) {
            let read = self.with_store(now_s, &mut |store| {
                recorded.points = store.read(subject, with_hours)?.remove(&subject).unwrap_or_default();
                Ok(())
            });
            recorded.error = read.err().or(recorded.error);
        }
        let unsaved = self.unsaved.iter().flatten().filter(|(of, _)| *of == subject);
        recorded.points.extend(unsaved.map(|(_, point)| *point));
        recorded.points.extend(self.means.get(&subject).map(|mean| self.point(mean)));
        let restarted = std::fs::read_to_string(self.dir.join(RESTARTED)).unwrap_or_default();
        recorded.restarted = restarted
            .split_once(' ')
            .and_then(|(at_s, reason)| Some((at_s.parse().ok()?, reason.to_owned())));
        recorded
    }

    fn point(&self, mean: &Mean) -> Point {
        Point { minute: self.minute, weight: 1, figures: mean.figures() }
    }

    fn end_minute(&mut self) {
        let means = std::mem::take(&mut self.means);
        if means.is_empty() {
            return;
        }
        if self.unsaved.len() == UNSAVED_MAX {
            self.unsaved.pop_front();
        }
        self.unsaved.push_back(means.iter().map(|(subject, mean)| (*subject, self.point(mean))).collect());
        self.minutes_since_attempt += 1;
    }

    /// Runs `work`. If the store is damaged or full, replaces it and runs `work` again.
    fn with_store(&mut self, now_s: u64, work: Work<'_>) -> Result<(), String> {
        let reason = match self.attempt(work) {
            Ok(()) => return Ok(()),
            Err(Error::Unavailable(error)) => return Err(error.to_string()),
            Err(error) => error.to_string(),
        };
        tracing::warn!(reason, dir = %self.dir.display(), "deleting the usage history and starting a new one");
        Store::delete(&self.dir);
        let _ = std::fs::create_dir_all(&self.dir);
        let _ = std::fs::write(self.dir.join(RESTARTED), format!("{now_s} {reason}"));
        self.attempt(work).map_err(|error| error.to_string())
    }

    fn attempt(&mut self, work: Work<'_>) -> Result<(), Error> {
        let result = catch_unwind(AssertUnwindSafe(|| match &mut self.store {
            Some(store) => work(store),
            None => work(self.store.insert(Store::open(&self.dir)?)),
        }));
        let result = result.unwrap_or_else(|_| Err(Error::Damaged("the database failed".to_owned())));
        if result.is_err() {
            // sled refuses all calls after an error, and can panic while it closes.
            let _ = catch_unwind(AssertUnwindSafe(|| self.store = None));
        }
        result
    }
}

type Work<'a> = &'a mut dyn FnMut(&mut Store) -> Result<(), Error>;

#[cfg(test)]
#[path = "history_tests.rs"]
mod tests;
