//! The history on disk, in sled. All calls block, and can panic if the files are damaged.
//!
//! Each batch is a tree of its own, because sled rewrites the neighbours of every key that it inserts or removes. The
//! name of a tree consists of its tier and the number of minutes that were recorded up to it. Its age is counted in these
//! minutes, so a wrong clock cannot expire it.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use super::block;
use super::series::{Series, Subject, resample};

const DATABASE: &str = "db";
/// A copy of the number of recorded minutes. sled silently drops everything after a damaged part of its log.
const WITNESS: &str = "recorded";

/// The tiers have one point per hour and one per minute.
const HOURS: u8 = 0;
const MINUTES: u8 = 1;

/// sled cleans one page of its file for every ten changes of another page. Without that, the file only grows.
const CLEANING_WRITES: u8 = 20;

const DAY_MINUTES: u64 = 24 * 60;
const MONTH_MINUTES: u64 = 31 * DAY_MINUTES;
/// This many of the oldest minutes are averaged into hours at once.
const ROLL_UP_MINUTES: u64 = 6 * 60;
const SIZE_MAX_BYTES: u64 = 256 << 20;
const CACHE_BYTES: u64 = 1 << 20;

/// Why the store cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("its files were damaged ({0})")]
    Damaged(String),
    #[error("it had reached its limit of {} MiB", SIZE_MAX_BYTES >> 20)]
    Full,
    /// The files may be intact, so a later attempt can succeed.
    #[error("{0}")]
    Unavailable(io::Error),
}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        use ErrorKind::{AlreadyExists, InvalidData, IsADirectory, NotADirectory, NotFound, UnexpectedEof};
        match error.kind() {
            AlreadyExists | InvalidData | IsADirectory | NotADirectory | NotFound | UnexpectedEof => {
                Self::Damaged(error.to_string())
            }
            _ => Self::Unavailable(error),
        }
    }
}

impl From<sled::Error> for Error {
    fn from(error: sled::Error) -> Self {
        match error {
            sled::Error::Io(error) => error.into(),
            other => Self::Damaged(other.to_string()),
        }
    }
}

pub struct Store {
    db: sled::Db,
    witness: PathBuf,
    recorded_minutes: u64,
}

impl Store {
    /// Whether anything was saved in `dir`.
    pub fn exists(dir: &Path) -> bool {
        dir.join(DATABASE).exists() || dir.join(WITNESS).exists()
    }

    /// Opens the store in `dir`, or creates it.
    pub fn open(dir: &Path) -> Result<Self, Error> {
        // The flush thread would sync the file twice a second.
        let config = sled::Config::new().path(dir.join(DATABASE)).flush_every_ms(None);
        let db = config.cache_capacity(CACHE_BYTES).open()?;
        let recorded_minutes = batches(&db, MINUTES).last().copied().unwrap_or(0);
        let witness = dir.join(WITNESS);
        let witnessed = std::fs::read(&witness).ok().and_then(|bytes| bytes.try_into().ok());
        if witnessed.map_or(0, u64::from_be_bytes) > recorded_minutes {
            return Err(Error::Damaged("saved data is missing".to_owned()));
        }
        Ok(Self { db, witness, recorded_minutes })
    }

    /// Deletes the store in `dir`, whatever its state.
    pub fn delete(dir: &Path) {
        // The last name removes a file that is in the place of the directory.
        let _ = [DATABASE, WITNESS].map(|name| std::fs::remove_dir_all(dir.join(name)));
        let _ = [dir.join(DATABASE), dir.join(WITNESS), dir.to_owned()].map(std::fs::remove_file);
    }

    /// Durably adds the points of so many `minutes`, and reduces or removes old points.
    pub fn append(&mut self, series: &Series, minutes: u64) -> Result<(), Error> {
        if self.db.size_on_disk()? > SIZE_MAX_BYTES {
            return Err(Error::Full);
        }
        self.recorded_minutes += minutes;
        self.insert(MINUTES, self.recorded_minutes, series)?;
        self.roll_up()?;
        for number in 0..CLEANING_WRITES {
            self.db.insert("cleaning", &[number])?;
        }
        self.db.flush()?;
        let witness = File::options().write(true).create(true).truncate(false).open(&self.witness)?;
        Ok(witness.write_all_at(&self.recorded_minutes.to_be_bytes(), 0)?)
    }

    /// Replaces minutes that are older than a day by hours, and removes hours that are older than a month. A crash can
    /// leave minutes in both tiers, which only changes their weight in an average.
    fn roll_up(&self) -> Result<(), Error> {
        let mut oldest = batches(&self.db, MINUTES);
        let end = oldest.first().map_or(u64::MAX, |first| first.saturating_add(ROLL_UP_MINUTES));
        if self.recorded_minutes.saturating_sub(end) < DAY_MINUTES {
            return Ok(());
        }
        oldest.retain(|batch| *batch < end);
        let mut hours = Series::new();
        for batch in &oldest {
            let mut minutes = Series::new();
            self.read_batch(MINUTES, *batch, None, &mut minutes)?;
            for (subject, points) in minutes {
                hours.entry(subject).or_default().extend(resample(&points, 60));
            }
        }
        hours.values_mut().for_each(|points| *points = resample(points, 60));
        self.insert(HOURS, end, &hours)?;
        let mut expired = batches(&self.db, HOURS);
        expired.retain(|batch| self.recorded_minutes.saturating_sub(*batch) > MONTH_MINUTES);
        for (tier, batches) in [(MINUTES, oldest), (HOURS, expired)] {
            for batch in batches {
                self.db.drop_tree(name(tier, batch))?;
            }
        }
        Ok(())
    }

    /// Reads the minutes of `subject`, and optionally the older hours.
    pub fn read(&self, subject: Subject, with_hours: bool) -> Result<Series, Error> {
        let mut series = Series::new();
        for tier in [HOURS, MINUTES].into_iter().filter(|tier| with_hours || *tier == MINUTES) {
            for batch in batches(&self.db, tier) {
                self.read_batch(tier, batch, Some(subject), &mut series)?;
            }
        }
        Ok(series)
    }

    fn read_batch(
        &self,
        tier: u8,
        batch: u64,
        only: Option<Subject>,
        into: &mut Series,
    ) -> Result<(), Error> {
        for value in self.db.open_tree(name(tier, batch))?.iter().values() {
            let decoded = block::decode(&value?, only, into);
            decoded.ok_or_else(|| Error::Damaged("a record is not valid".to_owned()))?;
        }
        Ok(())
    }

    fn insert(&self, tier: u8, batch: u64, series: &Series) -> Result<(), Error> {
        let tree = self.db.open_tree(name(tier, batch))?;
        for (number, block) in (0u32..).zip(block::encode(series)) {
            tree.insert(number.to_be_bytes(), block)?;
        }
        Ok(())
    }
}

fn name(tier: u8, batch: u64) -> Vec<u8> {
    [&[tier][..], &batch.to_be_bytes()].concat()
}

/// The batches of a tier by their recorded minutes, oldest first.
fn batches(db: &sled::Db, tier: u8) -> Vec<u64> {
    let batch = |name: &sled::IVec| name.strip_prefix(&[tier])?.try_into().ok().map(u64::from_be_bytes);
    let mut batches: Vec<u64> = db.tree_names().iter().filter_map(batch).collect();
    batches.sort_unstable();
    batches
}
