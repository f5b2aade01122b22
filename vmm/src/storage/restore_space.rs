//! Measures the space that a restore can use, without deleting anything.

use holm_model::{DiskId, TrashId};
use serde::{Deserialize, Serialize};

use super::{Error, Storage, files};
use crate::disk_floor::{self, Shortage};
use crate::disposal::{self, Need};
use crate::host;

/// Nodes of different releases exchange this.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct RestoreSpace {
    /// The space above the floor, when the spare items of the trash have given way.
    pub usable_bytes: u64,
    /// The data to be copied from the trash.
    pub source_bytes: u64,
    can_reflink: bool,
}

impl RestoreSpace {
    /// Even a reflink is refused below the floor.
    pub fn cost_of_copy(self, data_bytes: u64) -> u64 {
        if self.can_reflink { 4096 } else { data_bytes }
    }
}

impl Storage {
    /// Refuses `bytes` more if they do not fit next to the items that the trash must keep.
    pub fn check_beside_trash(&self, bytes: u64) -> Result<(), Shortage> {
        disk_floor::check_beside_trash(&self.root, bytes)
    }

    /// For a restore from the trash, `source` is the item with the `disks`. That item does not give way.
    pub fn restore_space(&self, source: Option<TrashId>, disks: &[DiskId]) -> Result<RestoreSpace, Error> {
        let space = host::disk_space(&self.root)?;
        let free_bytes = space.free_bytes + disposal::offered_bytes(&self.root, Need::Request, source);
        let mut source_bytes = 0;
        // The restore itself reports a file that it needs and cannot open.
        for disk in disks.iter().filter_map(|disk| self.open_trash(source?, &[*disk]).ok()) {
            source_bytes += disk.data_bytes()?;
        }
        let usable_bytes = free_bytes.saturating_sub(disk_floor::floor(space));
        Ok(RestoreSpace { usable_bytes, source_bytes, can_reflink: files::can_reflink(&self.root) })
    }
}
