//! Why no disk can be made of a file. Each refusal names what the file is, and what to do.

use std::io;

use super::Format;
use crate::disk_floor::Shortage;

/// Why no disk was made of a file.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    /// The file is something else than a disk image.
    #[error("the file is {what}, not a disk image. {advice}")]
    NotADisk { what: &'static str, advice: &'static str },
    /// No format is known, and a raw disk consists of sectors.
    #[error(
        "the file is not in a known disk format. It is not a raw disk either, because its size of \
         {size_bytes} bytes is not a multiple of 512. The file may be truncated. Download or copy it again"
    )]
    NoSectors { size_bytes: u64 },
    /// The file is a disk that cannot be used as it is.
    #[error("the {format} disk {why}. {advice}")]
    Unusable { format: Format, why: String, advice: &'static str },
    /// The file is one of several that make up a disk or an archive.
    #[error("the file is {what}. {advice}")]
    Piece { what: String, advice: &'static str },
    /// The file contradicts its own manifest, partition table or file system. The user may have changed it on purpose.
    #[error("{why}. {advice}")]
    Inconsistent { why: String, advice: &'static str },
    /// The file ends before its data does.
    #[error(
        "the {what} is truncated: it refers to byte {needed_bytes} but has only {got_bytes} bytes. \
         Download or copy it again, or join its pieces if it was split"
    )]
    CutShort { what: String, needed_bytes: u64, got_bytes: u64 },
    /// The file's tables contradict themselves.
    #[error("the {what} is damaged ({why}). Download or copy it again")]
    Damaged { what: String, why: String },
    /// The archive holds several files, or none that is a disk.
    #[error("the {what}. {advice}")]
    Archive { what: String, advice: &'static str },
    /// The file is an .ova that does not consist of exactly one disk, and that [`open_appliance`](super::open_appliance) can split.
    #[error("the ova archive has {count} disks, which cannot be one image")]
    SeveralDisks { count: usize },
    /// The disk would be larger than that of any VM.
    #[error("the disk has {size_bytes} bytes, but at most {limit_bytes} are allowed")]
    TooLarge { size_bytes: u64, limit_bytes: u64 },
    /// The disk is packed more often than Holm unpacks.
    #[error(
        "the file has {times} nested layers of archives or compression. Unpack it, and import the disk \
         that it contains"
    )]
    PackedTooOften { times: usize },
    /// The code that reads the file has a defect.
    #[error(
        "Holm failed to read the file as a disk. The node's log has the details. Convert the file with \
         `qemu-img convert`, and import the result"
    )]
    Defect,
    /// The node has too little free disk space.
    #[error(transparent)]
    NoSpace(#[from] Shortage),
    /// A file operation failed.
    #[error("{what}")]
    Io {
        what: &'static str,
        #[source]
        source: io::Error,
    },
}

impl Refusal {
    pub(crate) fn io(what: &'static str) -> impl Fn(io::Error) -> Self {
        move |source| Self::Io { what, source }
    }

    pub(super) fn damaged(what: impl ToString, why: impl Into<String>) -> Self {
        Self::Damaged { what: what.to_string(), why: why.into() }
    }

    /// Whether the node is to blame, and not the file.
    pub fn is_of_the_node(&self) -> bool {
        matches!(self, Self::NoSpace(_) | Self::Io { .. })
    }
}
