//! A place where files are kept: a directory (a USB disk, NFS), or a bucket of an S3-compatible store. A file appears under
//! its name only when it is whole.

mod directory;
mod keepalive;
pub mod mounts;
mod s3;

use std::io::{self, Read, Write};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

pub use self::directory::Directory;
pub use self::keepalive::keep_alive;
use self::s3::Bucket;
use crate::error::Error;

/// Beginning of the places that are buckets.
const S3: &str = "s3://";

/// The end of the names of files that belong to an unfinished upload.
const UNFINISHED: &str = ".unfinished";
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

    /// All files whose names begin with `folder` and `/`, or of all if it is empty. What a command left that
    /// was ended is among them, under names that nobody asks for.
    fn list(&self, folder: &str) -> io::Result<Vec<File>>;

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

/// The place that holds `place`, so many levels up; none if there is no such.
pub fn above(place: &str, levels: usize) -> Option<String> {
    let (scheme, path) = match place.strip_prefix(S3) {
        Some(rest) => (S3, rest.to_owned()),
        None => ("", std::fs::canonicalize(place).ok()?.to_str()?.to_owned()),
    };
    let mut path = path.trim_end_matches('/');
    for _ in 0..levels {
        path = path.rsplit_once('/')?.0;
    }
    Some(format!("{scheme}{path}"))
}

/// Opens `place`: a directory that exists, or `s3://BUCKET/PREFIX` with the endpoint and the credentials of the environment.
///
/// # Errors
/// When there is no such directory, or the environment lacks something.
pub fn open(place: &str) -> Result<Arc<dyn Store>, Error> {
    match place.strip_prefix(S3) {
        Some(rest) => Ok(Arc::new(Bucket::open(rest)?)),
        None => Ok(Arc::new(Directory::open(Path::new(place))?)),
    }
}

/// Opens `place` as the target of backups. A directory must be on its mount unless `allow_unmounted`.
///
/// # Errors
/// As [`open`], and when the directory is below a mount point that is not mounted.
pub fn open_target(place: &str, allow_unmounted: bool) -> Result<Arc<dyn Store>, Error> {
    if allow_unmounted || place.starts_with(S3) {
        return open(place);
    }
    Ok(Arc::new(Directory::open_mounted(Path::new(place))?))
}
