//! The log, the vote and the markers on disk. Vote and entries are durable before they are reported as such. A store
//! that is missing, empty, damaged or behind the promises of this node is refused, never recreated under the same node
//! id.

mod cache;
mod first_release;
mod log;
mod marks;
mod open;
mod paths;
mod segments;
mod shared;
mod stall;
mod storage;
mod takeover;
mod thread;

pub use log::LogStore;
#[cfg(feature = "simulation")]
pub use open::entries_on_disk;
pub use open::{Error, open};
pub(crate) use open::{clear_unused, create, create_in, erase, remove_own};
pub(crate) use paths::{DIR as WAL_DIR, FIRST_DIR, segments_dir};
pub(crate) use segments::entries as readable_entries;
pub use stall::PROBE_FILE;
