//! A snapshot as one stream, by which it is copied to the other node of a replicated VM.
//!
//! ```text
//! stream = block(JSON list of the disks)  disk…
//! disk   = block(zstd frames)…  block(empty)
//! block  = length (4 bytes, little endian)  bytes
//! ```
//!
//! Holes cost almost nothing, and each frame has a checksum. Snapshots that share blocks on the source do not share them
//! on the destination.

use std::fs::Permissions;
use std::io::{self, Read, Write};
use std::os::unix::fs::PermissionsExt;

use holm_model::limits::DISK_GIB_MAX;
use holm_model::{DiskId, SnapshotId, VmId};
use serde::{Deserialize, Serialize};

use super::{Error, Storage};
use crate::packed_disk::{self, Packer};

const MAX_LIST_BYTES: u64 = 1 << 20;

#[derive(Serialize, Deserialize)]
struct ListedDisk {
    id: DiskId,
    /// Zero for a disk that had not been created yet.
    bytes: u64,
}

impl Storage {
    /// Writes all disks of a snapshot to `out`, for [`Storage::store_snapshot`].
    pub fn pack_snapshot(&self, vm: VmId, snapshot: SnapshotId, out: &mut dyn Write) -> Result<(), Error> {
        let (mut list, mut packers) = (Vec::new(), Vec::new());
        for disk in self.open_snapshot(vm, snapshot)?.disks {
            let packer = disk.file.map(Packer::new).transpose()?;
            list.push(ListedDisk { id: disk.id, bytes: packer.as_ref().map_or(0, Packer::disk_bytes) });
            packers.push(packer);
        }
        write_block(out, &serde_json::to_vec(&list).map_err(io::Error::other)?)?;
        for packer in packers {
            match packer {
                None => write_block(out, packed_disk::BLANK)?,
                Some(mut packer) => {
                    while let Some(frames) = packer.next_frame()? {
                        write_block(out, &frames)?;
                    }
                }
            }
            write_block(out, &[])?;
        }
        Ok(out.flush()?)
    }

    /// Stores the output of [`Storage::pack_snapshot`] in the VM's copy directory. The snapshot appears only when it is
    /// complete and durable. If it exists, it stays as it is.
    ///
    /// # Errors
    /// [`Error::Moved`] if this host has no copy of the VM, and [`Error::Io`] for a damaged or incomplete stream.
    pub fn store_snapshot(&self, vm: VmId, snapshot: SnapshotId, packed: &mut dyn Read) -> Result<(), Error> {
        if !self.has_copy(vm) {
            return Err(Error::Moved);
        }
        let mut disks = Vec::new();
        for ListedDisk { id, bytes } in read_list(packed)? {
            let mut blocks = Blocks { packed: &mut *packed, left_bytes: 0, has_ended: false };
            let file = self.unpack(&mut blocks, bytes).map_err(|error| match error {
                packed_disk::Error::NoSpace(shortage) => Error::NoSpace(shortage),
                packed_disk::Error::Damaged(cause) | packed_disk::Error::Io(cause) => Error::Io(cause),
            })?;
            file.set_permissions(Permissions::from_mode(0o400))?;
            disks.push((id, file));
        }
        self.keep_in_copy(vm, snapshot, &disks)
    }
}

fn write_block(out: &mut dyn Write, bytes: &[u8]) -> io::Result<()> {
    out.write_all(&u32::try_from(bytes.len()).map_err(io::Error::other)?.to_le_bytes())?;
    out.write_all(bytes)
}

fn read_length(packed: &mut dyn Read) -> io::Result<usize> {
    let mut length = [0; 4];
    packed.read_exact(&mut length)?;
    Ok(u32::from_le_bytes(length) as usize)
}

fn read_list(packed: &mut dyn Read) -> io::Result<Vec<ListedDisk>> {
    let length = MAX_LIST_BYTES.min(read_length(packed)? as u64);
    let list: Vec<ListedDisk> = serde_json::from_reader(Read::take(packed, length))?;
    if list.iter().any(|disk| disk.bytes > DISK_GIB_MAX << 30) {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "a disk of the snapshot is too large"));
    }
    Ok(list)
}

/// Reads the blocks of one disk. A stream that ends before the empty block is an error.
struct Blocks<'a> {
    packed: &'a mut dyn Read,
    left_bytes: usize,
    has_ended: bool,
}

impl Read for Blocks<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.left_bytes == 0 && !self.has_ended {
            self.left_bytes = read_length(self.packed)?;
            self.has_ended = self.left_bytes == 0;
        }
        let length = self.left_bytes.min(buffer.len());
        self.packed.read_exact(&mut buffer[..length])?;
        self.left_bytes -= length;
        Ok(length)
    }
}
