//! The files that move with a VM. The other node names a file by its kind and ids, and never by a path.

use std::path::PathBuf;

use holm_model::{DiskId, SnapshotId, VmId};
use serde::{Deserialize, Serialize};

use crate::storage::{DETACHED, Storage};
use crate::{bounded_log, disposal};

/// Twice the largest disk, because a qcow2 file is longer than the disk in it.
const MAX_DISK_BYTES: u64 = (2 * holm_model::limits::DISK_GIB_MAX) << 30;
const MAX_BOOT_FILE_BYTES: u64 = 4 << 30;
const MAX_TEXT_BYTES: u64 = 64 << 20;

/// One file of a VM.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Item {
    Root,
    Volume(DiskId),
    Snapshot(SnapshotId, DiskId),
    Seed,
    Kernel,
    RescueRoot,
    RescueKernel,
    RescueImage,
    Detached,
    ConsoleLog,
    RotatedConsoleLog,
    BootHelper,
    Initramfs,
}

impl Item {
    /// The path of the file, which is never in the VM's copy directory.
    pub fn path(self, storage: &Storage, vm: VmId) -> PathBuf {
        let dir = storage.dir(vm);
        match self {
            Self::Root => dir.plain_root_disk(),
            Self::Volume(disk) => storage.volume_path(disk),
            Self::Snapshot(snapshot, disk) => {
                dir.plain_snapshots().join(snapshot.to_string()).join(disposal::file_name(disk))
            }
            Self::Seed => dir.seed_disk(),
            Self::BootHelper => dir.boot_helper(),
            Self::Kernel => dir.kernel(),
            Self::Initramfs => dir.initramfs(),
            Self::RescueRoot => dir.rescue().plain_root_disk(),
            Self::RescueKernel => dir.rescue().kernel(),
            Self::RescueImage => dir.rescue().file("image.json"),
            Self::Detached => dir.file(DETACHED),
            Self::ConsoleLog => dir.console_log(),
            Self::RotatedConsoleLog => bounded_log::previous(&dir.console_log()),
        }
    }

    /// The permissions that the file has when it is created locally. The driver gives disks to the VMM's user.
    pub fn mode(self) -> u32 {
        match self {
            Self::Snapshot(..) => 0o400,
            Self::Kernel | Self::Initramfs | Self::RescueKernel => 0o444,
            Self::ConsoleLog | Self::RotatedConsoleLog => 0o644,
            _ => 0o600,
        }
    }

    pub fn max_bytes(self) -> u64 {
        match self {
            Self::Root | Self::Volume(_) | Self::Snapshot(..) | Self::RescueRoot => MAX_DISK_BYTES,
            Self::Seed | Self::BootHelper | Self::Kernel | Self::Initramfs | Self::RescueKernel => {
                MAX_BOOT_FILE_BYTES
            }
            Self::RescueImage | Self::Detached | Self::ConsoleLog | Self::RotatedConsoleLog => MAX_TEXT_BYTES,
        }
    }

    /// Whether a running guest writes to the file.
    pub fn is_writable_disk(self) -> bool {
        matches!(self, Self::Root | Self::Volume(_) | Self::RescueRoot)
    }

    /// Whether the file is part of the copy of a replicated VM.
    pub fn is_replicable(self) -> bool {
        matches!(self, Self::Root | Self::Volume(_) | Self::Snapshot(..))
    }

    pub fn is_log(self) -> bool {
        matches!(self, Self::ConsoleLog | Self::RotatedConsoleLog)
    }

    /// Whether the host can replace the file while the VM runs, so that each round must open it again.
    pub fn is_replaceable(self) -> bool {
        self.is_log() || self == Self::Detached
    }
}
