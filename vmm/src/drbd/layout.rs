//! The disks that a resource should have, and where their first content comes from.

use std::path::PathBuf;

use holm_model::mirror::NUMBERS;
use holm_model::{ClusterId, DiskId, Revision};

/// Lower minors are left to other software.
const FIRST_MINOR: u32 = 1000;

/// The wanted state of a resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Layout {
    pub cluster: ClusterId,
    /// The revision that created the mirror.
    pub began: Revision,
    /// Selects the minors. No two resources on a node can have the same slot.
    pub slot: u16,
    pub disks: Vec<LaidOutDisk>,
    /// The limit for all disks together.
    pub resync_rate_bytes_per_s: u64,
}

/// The root disk or a local volume.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LaidOutDisk {
    pub id: DiskId,
    /// The volume number in the resource.
    pub number: u8,
    pub size_gib: u64,
    pub lineage: Revision,
    pub origin: Origin,
}

/// How a node gets the files of a disk. It is used only if the node has no complete files of the disk's lineage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The existing file is the content. The root disk and the snapshots move from the VM's directory to the copy directory.
    /// A missing file is created from `create`, or is an error. An older copy that is `Inconsistent` is refused.
    Own { create: Option<Content> },
    /// Creates the file that the seeding node began with, and equal metadata, so that only later writes travel.
    /// A node that has lost files of this lineage proceeds as for [`Origin::Empty`].
    Same(Content),
    /// The copy is `Inconsistent` until it has received all data.
    Empty,
}

/// The content of a new disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Content {
    Blank,
    /// A raw image, followed by zeros.
    Image(PathBuf),
}

impl Layout {
    pub(super) fn minor(&self, number: u8) -> u32 {
        FIRST_MINOR + u32::from(self.slot) * u32::from(NUMBERS) + u32::from(number)
    }

    pub(super) fn has_minor(&self, minor: u32) -> bool {
        (self.minor(0)..self.minor(NUMBERS)).contains(&minor)
    }
}
