//! A place where files are kept: a directory (a USB disk, NFS), or a bucket of an S3-compatible store. A file appears under
//! its name only when it is whole. `download` reads files from web servers.

mod directory;
pub mod download;
mod error;
mod housekeeping;
mod link;
pub mod mounts;
mod s3;
mod store;

pub use self::directory::Directory;
pub use self::error::Error;
pub use self::housekeeping::is_housekeeping;
pub use self::link::Link;
pub use self::s3::{Bucket, BucketSettings, EarlierVersions, Protection};
pub use self::store::{ABANDONED_AFTER, File, S3, Store, UNFINISHED, Upload, is_abandoned};
