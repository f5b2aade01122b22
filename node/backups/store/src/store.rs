//! The calls that all kinds of stores have.

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::time::{Duration, SystemTime};

/// Beginning of the places that are buckets.
pub const S3: &str = "s3://";

/// The end of the names of files that belong to an unfinished upload.
pub const UNFINISHED: &str = ".unfinished";
/// Unfinished work that has not changed for this long belongs to a command that has ended.
pub const ABANDONED_AFTER: Duration = Duration::from_secs(24 * 3600);

/// A file in a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct File {
    pub name: String,
    pub bytes: u64,
    /// By the store's clock. Compare it only with other times from the same store.
    pub modified: Option<SystemTime>,
}

/// Whether work that last changed at `changed` is abandoned. Both times must come from the store's clock.
pub fn is_abandoned(changed: SystemTime, now: SystemTime) -> bool {
    now.duration_since(changed).is_ok_and(|idle| idle > ABANDONED_AFTER)
}

/// What can be done at a place. Names of files have `/` between their parts. All calls may wait.
pub trait Store: Send + Sync {
    /// Begins a file of at most `max_bytes`, which replaces an earlier one of its name when it is finished.
    fn create(&self, name: &str, max_bytes: u64) -> io::Result<Box<dyn Upload>>;

    /// Reads a file.
    fn open(&self, name: &str) -> io::Result<Box<dyn Read + Send>>;

    /// Reads exactly `length` bytes at `offset`. A shorter file gives [`io::ErrorKind::UnexpectedEof`].
    fn read_range(&self, name: &str, offset: u64, length: usize) -> io::Result<Vec<u8>>;

    /// Deletes one file, if it exists.
    fn remove(&self, name: &str) -> io::Result<()>;

    /// All files whose names begin with `folder` and `/`, or of all if it is empty. What a command left that
    /// was ended is among them, under names that nobody asks for.
    fn list(&self, folder: &str) -> io::Result<Vec<File>>;

    /// The sorted names directly in the root, including housekeeping. The names of folders end with `/`.
    fn top_level(&self) -> io::Result<Vec<String>> {
        let files = self.list("")?;
        let names: BTreeSet<&str> =
            files.iter().filter_map(|file| file.name.split_inclusive('/').next()).collect();
        Ok(names.into_iter().map(str::to_owned).collect())
    }

    /// Deletes everything in a folder.
    fn delete(&self, folder: &str) -> io::Result<()>;

    /// Aborts the uploads to `folder` that no command will finish and that `list` does not show. `now` is the store's time.
    fn abort_abandoned(&self, folder: &str, now: SystemTime) -> io::Result<()>;

    /// Discards the unfinished files of this process, which is about to exit.
    fn cancel(&self) -> io::Result<()>;

    /// The place, or a file in it, for people.
    fn show(&self, name: &str) -> String;
}

/// A file that is being written. Dropped unfinished, it leaves nothing.
pub trait Upload: Write + Send {
    /// Makes the file durable, and gives it its name.
    fn finish(self: Box<Self>) -> io::Result<()>;
}
