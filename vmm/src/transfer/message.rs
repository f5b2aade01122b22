//! The messages of a transfer. Files are numbered by their position in the [`Offer`].
//!
//! Only `Offer`, `List` and `Sync` have a response, so a round costs one round trip.

use std::collections::BTreeSet;
use std::ops::Range;

use holm_model::{ClusterId, DiskId, Epoch, VmId};
use serde::{Deserialize, Serialize};

use super::Error;
use super::item::Item;
use crate::storage::Placement;

/// From the source to the destination.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    Offer(Offer),
    /// Creates a file that the destination lacks. It is empty, or a reflink of the file `base`.
    Create {
        file: usize,
        base: Option<usize>,
    },
    /// Requests the digests of a file that an earlier connection has left.
    List {
        file: usize,
        piece_bytes: u64,
    },
    Resize {
        file: usize,
        len: u64,
    },
    /// Turns a range into a hole.
    Erase {
        file: usize,
        range: Range<u64>,
    },
    /// The payload has the bytes of all runs.
    Write {
        file: usize,
        runs: Vec<Range<u64>>,
    },
    /// Ends a round. The last one makes the disks complete.
    Sync {
        is_last: bool,
    },
}

/// From the destination to the source.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Response {
    /// `held_bytes` has the data in each offered file that exists already.
    Accepted {
        can_reflink: bool,
        held_bytes: Vec<Option<u64>>,
    },
    /// An earlier connection has completed the disks.
    Complete,
    /// A part of the response to `List`. The payload has the number and the digest of each piece with data.
    Pieces {
        is_last: bool,
    },
    Synced,
    /// Can be sent at any time, and ends the connection.
    Refused {
        reason: String,
        is_interruption: bool,
    },
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Offer {
    pub vm: VmId,
    pub cluster: ClusterId,
    /// The epoch on the source.
    pub epoch: Epoch,
    /// All local volumes, including those that have no file yet.
    pub volumes: BTreeSet<DiskId>,
    pub files: Vec<OfferedFile>,
    /// Changes whenever the disks change. A running VM has none.
    pub fingerprint: Option<String>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct OfferedFile {
    pub item: Item,
    /// The size without holes.
    pub data_bytes: u64,
    /// The part of the data that the file does not share with the previous snapshot of its disk.
    pub own_bytes: u64,
}

impl OfferedFile {
    /// The space that the file takes on the destination.
    pub fn needed_bytes(&self, can_reflink: bool) -> u64 {
        if can_reflink { self.own_bytes } else { self.data_bytes }
    }
}

impl Offer {
    /// Checks the offer against the reservation for which it arrives.
    pub fn validate(&self, placement: Placement) -> Result<(), Error> {
        let require = |is_met: bool, problem| if is_met { Ok(()) } else { Err(Error::Invalid(problem)) };
        require(
            (self.vm, self.cluster) == (placement.vm, placement.cluster),
            "the disks belong to another VM",
        )?;
        require(self.epoch < placement.epoch, "the source's epoch is not older than the reservation")?;
        require(!self.volumes.contains(&DiskId(self.vm.0)), "the root disk is listed as a volume")?;
        let mut seen = BTreeSet::new();
        for file in &self.files {
            require(seen.insert(file.item), "a file is listed twice")?;
            require(file.data_bytes.max(file.own_bytes) <= file.item.max_bytes(), "a file is too large")?;
            if let Item::Volume(disk) = file.item {
                require(self.volumes.contains(&disk), "a file belongs to an unlisted volume")?;
            }
        }
        Ok(())
    }
}

/// Checks that `runs` are in order, fit into a file of `len` bytes, and contain `payload_bytes` together.
pub fn validate_runs(runs: &[Range<u64>], len: u64, payload_bytes: u64) -> Result<(), Error> {
    let (mut at, mut total_bytes) = (0, 0);
    for run in runs {
        if run.start < at || run.is_empty() || run.end > len {
            return Err(Error::Invalid("a range is outside of its file"));
        }
        (at, total_bytes) = (run.end, total_bytes + (run.end - run.start));
    }
    if total_bytes == payload_bytes { Ok(()) } else { Err(Error::Invalid("data does not match its ranges")) }
}
