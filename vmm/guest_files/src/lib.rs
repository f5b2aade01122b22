//! Reads files from the ext2, ext3 and ext4 file systems of a disk, exactly or not at all. See the README.

mod archive;
mod debugfs;
mod disk;
mod error;
mod file_system;
mod inode;
mod journal;
mod sandbox;
mod scratch;
mod seccomp;
mod superblock;

pub use archive::Archive;
pub use disk::{Disk, Found, Partition};
pub use error::{Error, Result};
pub use file_system::{Content, ENTRIES_MAX, Entry, FileSystem};
pub use inode::{Inode, Kind};
pub use scratch::ReadAt;
pub use superblock::Format;
