//! The backups in one folder of a store, in the order in which they were made.
//!
//! The order comes from the sequence numbers in the records, so wrong clocks and restored clusters do not affect it. Backups
//! of earlier releases have no number. The next numbered backup records their position, and their dates order them only
//! among themselves.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::{Duration, SystemTime};

use super::keys::{Keyring, is_permanent};
use super::record::{BackupRecord, Opened, Order, RECORD, join};
use crate::store::{File, Store};

/// A date further ahead of this machine's clock is considered wrong.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(24 * 3600);

/// A backup whose record can be read.
pub struct Entry {
    /// Relative to the store. Empty if the store itself is the backup.
    pub folder: String,
    pub kept: BackupRecord,
    /// Why the disk cannot be restored, as far as a listing shows it.
    pub damage: Option<String>,
    /// The backup has no number and an implausible date, so it was sorted before the others.
    pub is_order_guessed: bool,
    /// Its sequence number, or for an unnumbered backup the number that it follows.
    position: u64,
    /// When the store received the record.
    stored: Option<SystemTime>,
}

#[derive(Default)]
pub struct Catalog {
    /// The backups of all VMs that had this name, oldest first.
    pub backups: Vec<Entry>,
    /// Folders whose record cannot be read, with the reason.
    pub unreadable: Vec<(String, String)>,
    /// Folders that need another passphrase, by their sequence number.
    pub locked: BTreeSet<(u64, String)>,
    /// Backups further down, whose records were not read.
    pub deeper: Vec<String>,
    /// Folders without a record, with their files.
    pub incomplete: Vec<(String, Vec<File>)>,
}

impl Catalog {
    /// Reads the backups directly in `group`. If `group` is itself a backup, it is the only entry.
    pub fn read(store: &dyn Store, group: &str, keyring: &Keyring) -> io::Result<Self> {
        let mut folders: BTreeMap<String, Vec<File>> = BTreeMap::new();
        for file in store.list(group)? {
            folders.entry(split(&file.name).0.to_owned()).or_default().push(file);
        }
        let record = |files: &[File]| files.iter().find(|file| split(&file.name).1 == RECORD).cloned();
        let is_one = folders.get(group).is_some_and(|files| record(files).is_some());
        let mut catalog = Self::default();
        for (folder, files) in folders {
            let is_listed =
                if is_one { folder == group } else { folder != group && split(&folder).0 == group };
            match (record(&files), is_listed) {
                (Some(record), true) => catalog.add(store, keyring, folder, &files, record.modified)?,
                (Some(_), false) => catalog.deeper.push(folder),
                (None, true) => catalog.incomplete.push((folder, files)),
                (None, false) => {}
            }
        }
        sort(&mut catalog.backups, SystemTime::now());
        Ok(catalog)
    }

    fn add(
        &mut self,
        store: &dyn Store,
        keyring: &Keyring,
        folder: String,
        files: &[File],
        stored: Option<SystemTime>,
    ) -> io::Result<()> {
        match BackupRecord::read(store, &folder, keyring) {
            Ok(Opened::Locked { sequence }) => {
                self.locked.insert((sequence, folder));
            }
            Ok(Opened::Record(kept)) => {
                let damage = damage(&kept, &folder, files);
                self.backups.push(Entry {
                    folder,
                    kept: *kept,
                    damage,
                    is_order_guessed: false,
                    position: 0,
                    stored,
                });
            }
            Err(error) => match error.kind() {
                // Another command has deleted the backup since the listing.
                io::ErrorKind::NotFound => {}
                _ if is_permanent(&error) => {
                    self.unreadable.push((folder, error.to_string()));
                }
                // After a temporary failure the order would be wrong.
                _ => return Err(error),
            },
        }
        Ok(())
    }

    /// The position of a backup that is added to this folder.
    pub fn next_order(&self) -> Order {
        let unnumbered = self.backups.iter().filter(|entry| entry.kept.order.is_none());
        let last = self.backups.last().map(|last| last.position).max(self.locked.last().map(|last| last.0));
        Order {
            sequence: last.unwrap_or(0).saturating_add(1),
            unnumbered: unnumbered.map(|entry| (split(&entry.folder).1.to_owned(), entry.position)).collect(),
        }
    }

    /// The latest locked backup, unless it is older than `entry`.
    pub fn locked_after(&self, entry: Option<&Entry>) -> Option<&str> {
        let (sequence, folder) = self.locked.last()?;
        entry.is_none_or(|entry| entry.position <= *sequence).then_some(folder)
    }

    /// The latest undamaged backup that `is_wanted`, and warnings about backups that may be newer.
    pub fn latest(
        &self,
        show: &dyn Fn(&str) -> String,
        is_wanted: impl Fn(&Entry) -> bool,
    ) -> (Option<&Entry>, Vec<String>) {
        let skipped = |folder: &str, why: &str| format!("skipped the backup {}: {why}", show(folder));
        let unreadable = self.unreadable.iter();
        let mut warnings: Vec<_> = unreadable
            .map(|(folder, why)| skipped(folder, &format!("cannot read {RECORD}: {why}")))
            .collect();
        let mut wanted = self.backups.iter().rev().filter(|entry| is_wanted(entry));
        let latest = wanted.find(|entry| {
            warnings.extend(entry.damage.as_deref().map(|damage| skipped(&entry.folder, damage)));
            entry.damage.is_none()
        });
        let Some(latest) = latest else { return (None, warnings) };
        let may_be_newer = |other: &&Entry| {
            other.is_order_guessed
                || (latest.kept.order.is_none()
                    && other.position == latest.position
                    && other.stored > latest.stored)
        };
        if let Some(other) = wanted.filter(|other| other.damage.is_none()).find(may_be_newer) {
            warnings.push(format!(
                "an earlier release made the backup {}, and its date may be wrong. If it is the latest one, restore it by \
                 that name",
                show(&other.folder)
            ));
        }
        (Some(latest), warnings)
    }
}

/// Compares the record with the `files` of its folder.
pub fn damage(kept: &BackupRecord, folder: &str, files: &[File]) -> Option<String> {
    kept.files().into_iter().find_map(|(name, expected)| {
        let expected = kept.cipher.stored_bytes(expected.bytes);
        match files.iter().find(|file| file.name == join(folder, &name)) {
            None => Some(format!("{name} is missing")),
            Some(file) if file.bytes != expected => {
                Some(format!("{name} has {} bytes instead of {expected}", file.bytes))
            }
            Some(_) => None,
        }
    })
}

/// The folder and the last part of a name.
pub fn split(name: &str) -> (&str, &str) {
    name.rsplit_once('/').unwrap_or(("", name))
}

/// Sorts oldest first. `now` is used only to judge the dates of unnumbered backups.
fn sort(backups: &mut [Entry], now: SystemTime) {
    let plausible_date = |entry: &Entry| {
        let date = humantime::parse_rfc3339(&entry.kept.backup.taken_at.0).ok();
        date.filter(|date| *date <= now + CLOCK_TOLERANCE)
    };
    let numbered =
        backups.iter().filter_map(|entry| Some((entry.kept.order.as_ref()?, plausible_date(entry))));
    let last = numbered.max_by_key(|(order, _)| order.sequence).map(|(order, date)| (order.clone(), date));
    for entry in backups.iter_mut() {
        let date = plausible_date(entry);
        (entry.position, entry.is_order_guessed) = match (&entry.kept.order, &last) {
            (Some(order), _) => (order.sequence, false),
            (None, None) => (0, date.is_none()),
            (None, Some((last, last_date))) => match last.unnumbered.get(split(&entry.folder).1) {
                Some(position) => (*position, false),
                // An earlier release has written it since the last numbered backup.
                None if date > *last_date => (last.sequence, false),
                // It was probably copied here, and must not displace recent backups.
                None => (0, true),
            },
        };
    }
    backups.sort_by_cached_key(|entry| {
        (entry.position, entry.kept.order.is_none(), plausible_date(entry), entry.folder.clone())
    });
}
