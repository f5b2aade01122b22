//! The store as records and named values on [`Trees`]: a record is split into parts small enough to be durable, and
//! joined again, completely or not at all. All calls block, and only the storage thread makes them.

use std::io;
use std::ops::Range;
use std::path::Path;

use super::super::Error;
use super::trees::Key;
use crate::host::durable;
use crate::planted;

#[cfg(feature = "simulation")]
use super::simulated::Trees;
#[cfg(not(feature = "simulation"))]
use super::trees::Trees;

/// Longest value stored in the trees, in bytes.
const PART_BYTES: usize = 4000;
/// Bytes of a record's length, before its first part.
const LENGTH_BYTES: usize = 4;

/// Store with log records and a few named values.
pub(in crate::store) struct Database(Trees);

impl Database {
    /// Creates an empty store, durably.
    pub(in crate::store) fn create(dir: &Path) -> Result<Self, Error> {
        let this = Self(Trees::open(dir)?);
        this.sync().map_err(Error::Io)?;
        for path in [dir.join("db"), dir.to_owned()] {
            durable::sync_parent(&path).map_err(Error::Io)?;
        }
        if let Some(parent) = dir.parent() {
            durable::sync_parent(parent).map_err(Error::Io)?;
        }
        Ok(this)
    }

    /// Opens an existing store.
    pub(in crate::store) fn open(dir: &Path) -> Result<Self, Error> {
        Trees::check_present(dir)?;
        let this = Self(Trees::open(dir)?);
        this.refuse_blobs().map_err(Error::Io)?;
        Ok(this)
    }

    /// Whether sled makes files of this name.
    pub(in crate::store) fn is_own(name: &str) -> bool {
        ["conf", "db", "blobs"].contains(&name) || name.starts_with("snap.")
    }

    /// Whether a directory that does not open as a store contains data all the same.
    pub(in crate::store) fn has_remains(dir: &Path) -> bool {
        Trees::has_remains(dir)
    }

    /// Makes everything durable that was written before this call.
    pub(in crate::store) fn sync(&self) -> io::Result<()> {
        self.0.flush()?;
        self.refuse_blobs()?;
        if planted::skips_sync() {
            return Ok(());
        }
        self.0.fsync()?;
        planted::after_sync()
    }

    /// Fails if sled moved a value to a file of its own, which no fsync covers.
    fn refuse_blobs(&self) -> io::Result<()> {
        if planted::keeps_values_whole() {
            return Ok(());
        }
        match self.0.blob()? {
            None => Ok(()),
            Some(blob) => Err(io::Error::other(format!(
                "the store has a blob file ({}), which is not durable",
                blob.display()
            ))),
        }
    }

    pub(in crate::store) fn get(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        self.0.get(name)
    }

    /// Writes a named value, durable only after the next [`sync`](Self::sync).
    pub(in crate::store) fn put(&self, name: &str, value: &[u8]) -> io::Result<()> {
        self.0.put(name, value)
    }

    /// Writes all records or none, durable only after the next [`sync`](Self::sync).
    pub(in crate::store) fn append(&self, records: &[(u64, Vec<u8>)]) -> io::Result<()> {
        let part_bytes = if planted::keeps_values_whole() { usize::MAX } else { PART_BYTES };
        let mut whole = Vec::with_capacity(records.len());
        for (index, record) in records {
            let mut bytes = Vec::with_capacity(LENGTH_BYTES + record.len());
            let length = u32::try_from(record.len())
                .map_err(|_| io::Error::other("a log record is larger than 4 GiB"))?;
            bytes.extend_from_slice(&length.to_be_bytes());
            bytes.extend_from_slice(record);
            whole.push((*index, bytes));
        }
        let mut changes = Vec::new();
        for (index, bytes) in &whole {
            for (part, value) in bytes.chunks(part_bytes).enumerate() {
                let part =
                    u32::try_from(part).map_err(|_| io::Error::other("a log record has too many parts"))?;
                changes.push((key(*index, part), Some(value)));
            }
        }
        self.0.write(&changes)
    }

    /// Records in `range`, in order, until `limit_bytes` are exceeded; at least one if there is one.
    pub(in crate::store) fn read(
        &self,
        range: Range<u64>,
        limit_bytes: usize,
    ) -> io::Result<Vec<(u64, Vec<u8>)>> {
        let mut records = Vec::new();
        let mut total = 0;
        self.scan(range, |index, record| {
            total += record.len();
            records.push((index, record));
            total < limit_bytes
        })?;
        Ok(records)
    }

    /// Passes every record in `range` to `each` until it returns false.
    pub(in crate::store) fn scan(
        &self,
        range: Range<u64>,
        mut each: impl FnMut(u64, Vec<u8>) -> bool,
    ) -> io::Result<()> {
        let mut partial: Option<PartialRecord> = None;
        for item in self.0.range(key(range.start, 0)..key(range.end, 0)) {
            let (key, value) = item?;
            let (index, part) = parse_key(key.as_ref())?;
            let record = match partial.take() {
                None => PartialRecord::begin(index, part, value.as_ref())?,
                Some(record) => record.add(index, part, value.as_ref())?,
            };
            if record.bytes.len() < record.length {
                partial = Some(record);
            } else if !each(index, record.bytes) {
                return Ok(());
            }
        }
        match partial {
            None => Ok(()),
            Some(record) => Err(damaged(format!("the end of log entry {} is missing", record.index))),
        }
    }

    /// Deletes all records after `index` in one step.
    pub(in crate::store) fn truncate_after(&self, index: Option<u64>) -> io::Result<()> {
        let first = index.map_or(0, |index| index + 1);
        self.delete(key(first, 0)..key(u64::MAX, u32::MAX), usize::MAX).map(|_| ())
    }

    /// Deletes at most `parts` parts of records up to `index`, lowest first. False if none is left.
    pub(in crate::store) fn delete_some(&self, up_to: u64, parts: usize) -> io::Result<bool> {
        Ok(self.delete(key(0, 0)..key(up_to + 1, 0), parts)? == parts)
    }

    /// Deletes at most `most` parts in `range`; returns how many it deleted.
    fn delete(&self, range: Range<Key>, most: usize) -> io::Result<usize> {
        let mut changes = Vec::new();
        for item in self.0.range(range).take(most) {
            let (index, part) = parse_key(item?.0.as_ref())?;
            changes.push((key(index, part), None));
        }
        self.0.write(&changes)?;
        Ok(changes.len())
    }
}

/// A record whose parts are not all read yet.
struct PartialRecord {
    index: u64,
    next_part: u32,
    length: usize,
    bytes: Vec<u8>,
}

impl PartialRecord {
    fn begin(index: u64, part: u32, value: &[u8]) -> io::Result<Self> {
        let Some((length, rest)) = value.split_first_chunk::<LENGTH_BYTES>().filter(|_| part == 0) else {
            return Err(damaged(format!("the beginning of log entry {index} is missing")));
        };
        let length = u32::from_be_bytes(*length) as usize;
        Ok(Self { index, next_part: 1, length, bytes: rest.to_vec() })
    }

    fn add(mut self, index: u64, part: u32, value: &[u8]) -> io::Result<Self> {
        if index != self.index || part != self.next_part {
            return Err(damaged(format!("log entry {} is missing part {}", self.index, self.next_part)));
        }
        self.next_part += 1;
        self.bytes.extend_from_slice(value);
        Ok(self)
    }
}

fn key(index: u64, part: u32) -> Key {
    let mut key = [0; 12];
    key[..8].copy_from_slice(&index.to_be_bytes());
    key[8..].copy_from_slice(&part.to_be_bytes());
    key
}

fn parse_key(key: &[u8]) -> io::Result<(u64, u32)> {
    match key.split_first_chunk::<8>() {
        Some((index, part)) if part.len() == 4 => {
            let part = u32::from_be_bytes([part[0], part[1], part[2], part[3]]);
            Ok((u64::from_be_bytes(*index), part))
        }
        _ => Err(damaged(format!("a log key has an invalid length of {} bytes", key.len()))),
    }
}

fn damaged(what: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}
