//! Reads the entries of a log without opening it for writing. Unreadable segments are left out.

use std::collections::BTreeMap;
use std::path::Path;

use super::frame::{self, Record};
use super::log::path;
use super::open::number;
use super::scan::Scan;
use crate::host::files;
use crate::store::marks::next_index;

/// The encoded entries in `dir`, by index.
pub(crate) fn entries(dir: &Path) -> BTreeMap<u64, Vec<u8>> {
    let mut numbers: Vec<u64> =
        files::names(dir).into_iter().flatten().filter_map(|name| number(&name)).collect();
    numbers.sort_unstable();
    let mut entries = BTreeMap::new();
    for number in numbers {
        let Ok(bytes) = files::read(path(dir, number)) else { continue };
        let Ok(scan) = Scan::new(&bytes, number, true) else { continue };
        for (record, place) in scan.records {
            match record {
                Record::Entry(log_id) => {
                    let start = usize::try_from(place.start).expect("it was read into memory");
                    let frame =
                        frame::read(&bytes, start, 0, scan.header.salt).expect("it was read a moment ago");
                    let entry = frame.entry_bytes().expect("it was read a moment ago");
                    entries.insert(log_id.index, entry.to_vec());
                }
                Record::Truncated(last) => drop(entries.split_off(&next_index(last))),
                Record::Purged(log_id) => entries = entries.split_off(&(log_id.index + 1)),
                _ => {}
            }
        }
    }
    entries
}
