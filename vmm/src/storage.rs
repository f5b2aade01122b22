//! The disk files of one host: root disks, local volumes and snapshots. Both drivers use the same files.
//!
//! ```text
//! <root>/<vm>/root.img                            the root disk, whose disk id is the UUID of the VM
//! <root>/<vm>/snapshots/<snapshot>/<disk>.img     read-only
//! <root>/volumes/<disk>.img
//! <root>/trash/<item>/                            see `disposal`
//! <root>/restores/<operation>/                    disks that are being downloaded, see `new_disk`
//! <root>/storage.json                             the identity of this file system
//! <root>/copies/<vm>/{root.img,snapshots/}        used instead for a replicated VM, and independent of its epoch
//!
//! capture ───────┐             ┌─► keep_snapshot
//! open_snapshot ─┼─► Captured ─┤
//! of_image ──────┘             └─► stage ─► Staged ─► commit
//! ```
//!
//! Every call is safe to repeat and to interrupt. Copies have no name until they are complete, so the kernel frees them
//! however this process ends. All calls except [`Storage::capture`] block, so run them with `spawn_blocking`.

mod capture;
mod captured;
mod disk_copy;
mod error;
mod estimate;
pub(crate) mod extents;
pub(crate) mod files;
mod identity;
mod inventory;
mod live_copy;
mod new_disk;
mod packed_snapshot;
mod progress;
mod range_clone;
mod replace;
mod restore_space;
mod snapshots;
mod trash;
mod volumes;

use std::path::{Path, PathBuf};

use holm_model::{ClusterId, DiskId, Epoch, VmId};

pub use self::captured::{Captured, CapturedDisk};
pub use self::error::Error;
pub use self::inventory::{FoundCopy, FoundVm};
pub use self::new_disk::NewDisk;
pub use self::progress::{CancelOnDrop, Progress};
pub use self::replace::{Staged, Target};
pub(crate) use self::replace::{clear_for_new_epoch, enter_epoch, has_epoch, lock_stopped};
pub use self::restore_space::RestoreSpace;
pub(crate) use self::volumes::DETACHED;
use crate::hypervisor::Hypervisor;
use crate::vm_dir::{VmDir, copies_dir};
use crate::{disposal, vm_files};

/// The disk files below one directory. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Storage {
    root: PathBuf,
}

/// A VM's claim on this host. Calls that take it begin the epoch if the VM has never started here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Placement {
    pub vm: VmId,
    pub epoch: Epoch,
    pub cluster: ClusterId,
}

/// The cost of capturing some disks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cost {
    /// The data in the disks. Without reflinks, all of it is copied.
    pub data_bytes: u64,
    pub can_reflink: bool,
    /// Whether a migration finds changed blocks without reading the disks.
    pub can_compare_extents: bool,
    /// The extents of the disks on XFS, and 0 elsewhere.
    pub extents: u64,
}

/// The assumed rate at which a node reads and hashes the disks of a paused guest. The node also measures the real rate before it
/// pauses the guest.
const COMPARED_BYTES_PER_MS: u64 = 400_000;

/// The expected time for which a guest is paused while its node compares this much data with a copy.
fn expected_pause_ms(data_bytes: u64) -> u64 {
    data_bytes.div_ceil(COMPARED_BYTES_PER_MS)
}

impl Cost {
    /// The expected time for which a running guest or its writes wait for a snapshot or a backup.
    pub fn capture_pause_ms(&self) -> u64 {
        if self.can_reflink {
            range_clone::expected_pause_ms(self.extents)
        } else {
            expected_pause_ms(self.data_bytes)
        }
    }

    /// The expected pause of a live migration. None if it does not depend on the amount of data.
    pub fn migration_pause_ms(&self) -> Option<u64> {
        (!self.can_compare_extents && self.data_bytes > 0).then(|| expected_pause_ms(self.data_bytes))
    }
}

impl dyn Hypervisor {
    /// The disk files of this driver's VMs.
    pub fn storage(&self) -> Storage {
        Storage::new(self.vm_root())
    }
}

impl Storage {
    /// The storage in `root`, the directory that contains the directories of VMs.
    pub fn new(root: &Path) -> Self {
        Self { root: root.to_owned() }
    }

    /// Completes or removes the work that an earlier daemon left unfinished. Call it once, before any other call.
    ///
    /// Failures are ignored here, because the next start of the VM tries again and reports them.
    pub(crate) fn recover(&self) {
        let copies = self.copies().unwrap_or_default();
        for vm in vm_files::list(&self.root).unwrap_or_default().into_iter().chain(copies) {
            let dir = self.dir(vm);
            let _ = vm_files::settle_disks(&dir);
            let _ = snapshots::remove_unfinished(&dir);
        }
    }

    /// Completes or discards an interrupted [`commit`](Self::commit). Call it before DRBD attaches the VM's disks, and before
    /// its copy is dissolved or deleted. The VM needs no directory here.
    pub fn settle(&self, vm: VmId) -> Result<(), Error> {
        vm_files::settle_disks(&self.dir(vm)).map_err(Error::Directory)
    }

    /// Whether no replacement of the VM's disks is in progress or interrupted.
    pub fn is_settled(&self, vm: VmId) -> bool {
        matches!(crate::disk_journal::is_unsettled(&self.dir(vm)), Ok(false))
    }

    /// Whether this host has a copy directory for `vm`.
    pub fn has_copy(&self, vm: VmId) -> bool {
        self.dir(vm).has_copy()
    }

    /// The directory of all copy directories. It may not exist.
    pub fn copies_dir(&self) -> PathBuf {
        copies_dir(&self.root)
    }

    /// The VMs that have a copy directory on this host.
    pub(crate) fn copies(&self) -> std::io::Result<Vec<VmId>> {
        files::list_ids(&self.copies_dir(), "")
    }

    /// The path of a VM's root disk. The file may not exist.
    pub fn root_path(&self, vm: VmId) -> PathBuf {
        self.dir(vm).root_disk()
    }

    /// The path of a local volume. The file may not exist.
    pub fn volume_path(&self, disk: DiskId) -> PathBuf {
        disposal::volume_path(&self.root, disk)
    }

    /// The path of the kernel with which the VM has last started. It may not exist.
    pub fn kernel_path(&self, vm: VmId) -> PathBuf {
        self.dir(vm).kernel()
    }

    /// The same for the initramfs.
    pub fn initramfs_path(&self, vm: VmId) -> PathBuf {
        self.dir(vm).initramfs()
    }

    /// The path of the mark that the VM was booted before its live migration to this node had ended.
    pub fn guest_lost_path(&self, vm: VmId) -> PathBuf {
        self.dir(vm).file("guest-lost")
    }

    /// The directory of all local volumes. It may not exist.
    pub fn volumes_dir(&self) -> PathBuf {
        disposal::volumes_dir(&self.root)
    }

    /// The path of the root disk or of a local volume of `vm`.
    pub fn disk_path(&self, vm: VmId, disk: DiskId) -> PathBuf {
        if is_root(vm, disk) { self.root_path(vm) } else { self.volume_path(disk) }
    }

    /// Measures the cost of capturing `disks`. Disks without a file cost nothing.
    pub fn cost(&self, vm: VmId, disks: &[DiskId]) -> Result<Cost, Error> {
        self.cost_with(vm, disks, self.can_reflink())
    }

    /// Like [`cost`](Self::cost) without its test for reflinks, which writes to the disk.
    pub fn cost_with(&self, vm: VmId, disks: &[DiskId], can_reflink: bool) -> Result<Cost, Error> {
        let (mut data_bytes, mut extents) = (0, 0);
        for disk in disks {
            if let Some(file) = files::open_existing(&self.disk_path(vm, *disk))? {
                data_bytes += files::allocated_bytes(&file)?;
                extents += range_clone::count_extents(&file).unwrap_or(0);
            }
        }
        Ok(Cost {
            data_bytes,
            extents,
            can_reflink,
            can_compare_extents: can_reflink && files::has_comparable_extents(&self.root),
        })
    }

    /// Whether disk files can share their blocks. This creates and removes two empty files.
    pub fn can_reflink(&self) -> bool {
        files::can_reflink(&self.root)
    }

    /// Whether a migration finds changed blocks without reading the disks.
    pub fn can_compare_extents(&self) -> bool {
        files::has_comparable_extents(&self.root) && self.can_reflink()
    }

    pub(crate) fn root(&self) -> &Path {
        &self.root
    }

    pub(crate) fn dir(&self, vm: VmId) -> VmDir {
        VmDir::new(&self.root, vm)
    }
}

fn is_root(vm: VmId, disk: DiskId) -> bool {
    disk.0 == vm.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reflinks_without_comparable_extents_do_not_shorten_a_migration() {
        let on_zfs =
            Cost { data_bytes: 4_000_000_000, can_reflink: true, can_compare_extents: false, extents: 0 };
        assert_eq!(on_zfs.migration_pause_ms(), Some(10_000));
        assert_eq!(Cost { can_compare_extents: true, ..on_zfs }.migration_pause_ms(), None);
    }
}
