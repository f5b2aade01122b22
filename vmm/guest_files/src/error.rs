//! The reasons why a file is not returned.

use std::io;

pub type Result<T> = std::result::Result<T, Error>;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the disk has no ext4 file system that Holm can read")]
    NoFileSystem,
    #[error("no ext4 file system of the disk has this path")]
    NotFound,
    #[error("the disk has no partition {0}")]
    NoPartition(u32),
    #[error("partition {number} cannot be read: {cause}")]
    Partition { number: u32, cause: Box<Error> },
    #[error("the program `{0}` is not installed on the node. Run `apt install e2fsprogs` there")]
    NotInstalled(&'static str),
    #[error("Holm cannot read {0}")]
    Unsupported(String),
    #[error("the file system is damaged: {0}")]
    Damaged(&'static str),
    #[error("the file system is damaged, or is too new for the node's e2fsprogs: {0}")]
    Reported(String),
    #[error("reading this path exceeds the limit of {0} {1}")]
    Limit(u64, &'static str),
    #[error("the sandbox for e2fsprogs failed: {0}")]
    Sandbox(io::Error),
    #[error("{0}")]
    Io(#[from] io::Error),
}

/// An error with output of e2fsprogs, which can contain text from the guest.
pub(crate) fn reported(text: &[u8]) -> Error {
    let text = String::from_utf8_lossy(&text[..text.len().min(300)]);
    Error::Reported(text.trim().replace(char::is_control, " "))
}
