//! Reads the newest records of the audit log. Each read goes through the files once, of which the size is bounded, and parses
//! only lines whose time may fit.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

use holm_vmm::bounded_log::previous;

use super::filter::Filter;
use super::record::Record;

/// Length of a time as the log has it.
const TIME_BYTES: usize = "2026-12-23T19:00:00.000Z".len();

/// The place of a record in the order of all nodes' logs: by time, then by id.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key {
    pub at: String,
    pub id: String,
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}_{}", self.at, self.id)
    }
}

impl FromStr for Key {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let (at, id) = text.split_once('_').ok_or(())?;
        let is_time = at.len() == TIME_BYTES && at.ends_with('Z');
        if is_time { Ok(Self { at: at.to_owned(), id: id.to_owned() }) } else { Err(()) }
    }
}

/// The records that a reader wants.
#[derive(Clone, Debug, Default)]
pub struct Selection {
    /// Greatest number of records.
    pub most: usize,
    /// Only records before this one.
    pub before: Option<Key>,
    pub filter: Filter,
}

impl Selection {
    fn may_have(&self, at: &str) -> bool {
        self.before.as_ref().is_none_or(|before| at <= before.at.as_str()) && self.filter.has_time(at)
    }

    fn has(&self, key: &Key, record: &Record) -> bool {
        self.before.as_ref().is_none_or(|before| key < before) && self.filter.has(record)
    }
}

struct KeyedRecord(Key, Record);

impl PartialEq for KeyedRecord {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}

impl Eq for KeyedRecord {}

impl PartialOrd for KeyedRecord {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for KeyedRecord {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.0.cmp(&other.0)
    }
}

/// The result of a read.
#[derive(Debug, Default)]
pub struct Page {
    /// Newest first.
    pub records: Vec<Record>,
    pub has_more: bool,
    /// Why records may be missing.
    pub failure: Option<String>,
}

/// The newest records of `files` and of their older halves.
pub fn newest(files: &[PathBuf], selection: &Selection) -> Page {
    let mut failure = None;
    // One more than is wanted tells whether there are more.
    let most = selection.most + 1;
    let mut found = BinaryHeap::with_capacity(most + 1);
    for file in files.iter().flat_map(|file| [file.clone(), previous(file)]) {
        let text = std::fs::read(&file).unwrap_or_else(|error| {
            if error.kind() != std::io::ErrorKind::NotFound {
                failure = Some(format!("cannot read {}: {error}", file.display()));
            }
            Vec::new()
        });
        // From the end, so that most of the older lines need not be parsed.
        for line in text.rsplit(|byte| *byte == b'\n') {
            let Some(at) = time(line).filter(|at| selection.may_have(at)) else { continue };
            let oldest = found.peek().filter(|_| found.len() == most);
            if oldest.is_some_and(|Reverse(KeyedRecord(key, _))| at < key.at.as_str()) {
                continue;
            }
            let Ok(record) = serde_json::from_slice::<Record>(line) else { continue };
            let key = Key { at: record.at.clone(), id: record.request_id.clone() };
            if selection.has(&key, &record) {
                found.push(Reverse(KeyedRecord(key, record)));
                if found.len() > most {
                    found.pop();
                }
            }
        }
    }
    let mut records: Vec<_> =
        found.into_sorted_vec().into_iter().map(|Reverse(KeyedRecord(_, record))| record).collect();
    let has_more = records.len() == most;
    records.truncate(selection.most);
    Page { records, has_more, failure }
}

/// The time of a record, without parsing its line.
fn time(line: &[u8]) -> Option<&str> {
    let line = line.strip_prefix(br#"{"at":""#)?;
    std::str::from_utf8(line.get(..TIME_BYTES)?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(second: u32, caller: &str, status: u16) -> String {
        let record = Record {
            at: format!("2026-12-23T19:00:{second:02}.000Z"),
            caller: Some(caller.to_owned()),
            status: Some(status),
            request_id: format!("{second}"),
            ..Record::default()
        };
        super::super::record::line(&record) + "\n"
    }

    fn seconds(files: &[PathBuf], selection: &Selection) -> (Vec<String>, bool) {
        let Page { records, has_more, failure } = newest(files, selection);
        assert_eq!(failure, None);
        (records.into_iter().map(|record| record.request_id).collect(), has_more)
    }

    #[test]
    fn unreadable_file_is_reported_with_the_other_records() {
        let dir = tempfile::tempdir().expect("a directory");
        let files = ["a", "b"].map(|name| dir.path().join(name));
        std::fs::create_dir(&files[0]).expect("created");
        std::fs::write(&files[1], line(20, "eve", 403)).expect("written");
        let page = newest(&files, &Selection { most: 9, ..Selection::default() });
        assert_eq!(page.records.len(), 1);
        assert!(page.failure.expect("a failure").ends_with("/a: Is a directory (os error 21)"));
    }

    #[test]
    fn newest_records_of_all_files_come_first_whatever_their_order_in_the_files() {
        let dir = tempfile::tempdir().expect("a directory");
        let files = ["a", "b"].map(|name| dir.path().join(name));
        std::fs::write(previous(&files[0]), line(10, "eve", 202) + &line(12, "ann", 202)).expect("written");
        // The clock was ahead for a while, and a write was under way for long.
        std::fs::write(&files[0], line(30, "ann", 202) + &line(11, "ann", 202) + "{\"at\":\"20")
            .expect("written");
        std::fs::write(&files[1], line(20, "eve", 403)).expect("written");
        let all = |selection: Selection| seconds(&files, &selection);
        let page = |before: Option<&str>| {
            let before = before.map(|before| before.parse().expect("a marker"));
            all(Selection { most: 2, before, ..Selection::default() })
        };
        let owned = |ids: &[&str]| ids.iter().map(|id| (*id).to_owned()).collect::<Vec<_>>();
        assert_eq!(page(None), (owned(&["30", "20"]), true));
        assert_eq!(page(Some("2026-12-23T19:00:20.000Z_20")), (owned(&["12", "11"]), true));
        assert_eq!(page(Some("2026-12-23T19:00:11.000Z_11")), (owned(&["10"]), false));

        let all = |filter| all(Selection { most: 9, filter, ..Selection::default() });
        let eve = Filter { caller: Some("eve".to_owned()), ..Filter::default() };
        assert_eq!(all(eve.clone()), (owned(&["20", "10"]), false));
        assert_eq!(all(Filter { only_refusals: true, ..eve }), (owned(&["20"]), false));
        let since = Some("2026-12-23T19:00:12.000Z".to_owned());
        assert_eq!(all(Filter { since, ..Filter::default() }), (owned(&["30", "20", "12"]), false));
    }
}
