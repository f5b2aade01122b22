//! Reads which guest data this node has, so that the agent can compare it with the records. Also repairs the marks that say
//! which placement a directory belongs to.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use holm_model::node_files::{FoundDisk, OrphanBoot};
use holm_model::{ClusterId, DiskId, Epoch, SnapshotId, VmId, VolumeId};

use super::{Error, Placement, Storage, files, lock_stopped};
use crate::disposal::{file_name, has_guest_data};
use crate::hypervisor::{Boot, DiskFormat};
use crate::vm_dir::SimulatedRecord;
use crate::{disk, vm_files};

/// The directory of a VM.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FoundVm {
    pub root: Option<FoundDisk>,
    pub snapshots: Vec<SnapshotId>,
    /// The name, the vCPUs and the memory in MiB of the latest run, as far as they were recorded.
    pub name: Option<String>,
    pub size: Option<(u32, u64)>,
    /// The local volumes of the latest run, each with its serial number if that was recorded.
    pub volumes: Vec<(VolumeId, Option<String>)>,
    pub boot: Option<OrphanBoot>,
}

/// The directory of a replicated VM's copy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FoundCopy {
    pub vm: VmId,
    pub root: Option<FoundDisk>,
    /// The disks that have DRBD's metadata.
    pub disks: Vec<DiskId>,
}

impl Storage {
    /// The VMs that have a directory with a mark, guest data or a process.
    pub fn vms(&self) -> Result<Vec<VmId>, Error> {
        vm_files::list(&self.root).map_err(Error::Directory)
    }

    /// The size of the root disk or of a volume of `vm`, rounded up to GiB. None if it has no file.
    pub fn disk_gib(&self, vm: VmId, disk: DiskId) -> Result<Option<u64>, Error> {
        let Some(file) = files::open_existing(&self.disk_path(vm, disk))? else { return Ok(None) };
        let is_qcow2 =
            super::is_root(vm, disk) && files::root_format(&self.dir(vm), &file) == DiskFormat::Qcow2;
        let bytes = if is_qcow2 { disk::qcow2_bytes(&file)? } else { file.metadata()?.len() };
        Ok(Some(bytes.div_ceil(1 << 30)))
    }

    /// The file of a local volume.
    pub fn found_volume(&self, disk: DiskId) -> Result<Option<FoundDisk>, Error> {
        Ok(found(disk, &self.volume_path(disk))?)
    }

    /// The files in the directory of `vm`, without those of its copy.
    pub fn found_vm(&self, vm: VmId) -> Result<FoundVm, Error> {
        let dir = self.dir(vm);
        let (run, simulated) = (files::latest_run(&dir), dir.simulated().ok().flatten());
        let hardware =
            run.as_ref().map(|run| run.hardware()).or(simulated.and_then(|run| Some(run.hardware?.0)));
        let serial = |id: VolumeId| {
            let volume = run.as_ref()?.start.local_volumes.iter().find(|volume| volume.id == id)?;
            Some(volume.kept_serial.clone().unwrap_or_else(|| holm_model::volume::serial(id, &volume.name)))
        };
        let volumes =
            hardware.iter().flat_map(|hardware| &hardware.volumes).filter(|volume| volume.size_gib > 0);
        // The image store names its files by their digests.
        let digest =
            |file: &PathBuf| Some(file.file_name()?.to_str().filter(|name| name.len() == 64)?.to_owned());
        let usb = dir.changed_usb().ok().flatten();
        let boot = run.as_ref().map(|run| OrphanBoot {
            has_kernel: matches!(run.start.boot, Boot::Disk { kernel: Some(_), .. }),
            has_initramfs: run.start.extras.initramfs.is_some(),
            kernel_sha256: match &run.start.boot {
                Boot::Disk { kernel, .. } => kernel.as_ref().and_then(digest),
                Boot::Kernel { .. } => None,
            },
            initramfs_sha256: run.start.extras.initramfs.as_ref().and_then(digest),
            cmdline: run.start.cmdline.clone(),
            has_no_seed: run.start.extras.has_no_seed,
            has_screen: run.start.extras.has_screen,
            usb: usb
                .as_ref()
                .unwrap_or(&run.start.extras.usb)
                .iter()
                .map(|device| device.name.clone())
                .collect(),
            smbios: run.start.extras.smbios.clone(),
            limits: run.start.extras.limits.checked().ok().flatten().map(Box::new),
            has_one_socket: run.start.extras.has_one_socket,
        });
        Ok(FoundVm {
            boot: boot.filter(|boot| *boot != OrphanBoot::default()),
            root: found(vm.into(), &dir.plain_root_disk())?,
            snapshots: files::list_ids(&dir.plain_snapshots(), "")?,
            name: run.as_ref().map(|run| run.start.name.clone()),
            size: hardware.as_ref().map(|hardware| (hardware.vcpus, hardware.memory_mib)),
            volumes: volumes.map(|volume| (volume.id, serial(volume.id))).collect(),
        })
    }

    /// The copy directories of this node.
    pub fn found_copies(&self) -> Result<Vec<FoundCopy>, Error> {
        let copy = |vm: VmId| {
            let (root, disks) = (
                found(vm.into(), &self.dir(vm).copied_root_disk())?,
                files::list_ids(&self.dir(vm).copy_dir(), ".md")?,
            );
            Ok(FoundCopy { vm, root, disks })
        };
        self.copies()?.into_iter().map(copy).collect()
    }

    /// The disks in a snapshot of `vm`, and the space that they occupy.
    pub fn found_snapshot(&self, vm: VmId, snapshot: SnapshotId) -> Result<(Vec<FoundDisk>, u64), Error> {
        let dir = self.dir(vm).snapshots().join(snapshot.to_string());
        let disks = found_in(&dir)?;
        let bytes = disks.iter().filter_map(|disk| dir.join(file_name(disk.id)).metadata().ok());
        let bytes = bytes.map(|file| file.blocks() * 512).sum();
        Ok((disks, bytes))
    }

    /// Whether the directory of `vm` has a root disk or a snapshot. True in doubt.
    pub fn has_guest_data(&self, vm: VmId) -> bool {
        has_guest_data(self.dir(vm).path())
    }

    /// The epoch of the VM's directory, and whether it is released.
    pub fn epoch_of(&self, vm: VmId) -> Result<Option<(Epoch, bool)>, Error> {
        Ok(self.dir(vm).epoch()?.map(|mark| (mark.epoch, mark.released)))
    }

    /// Whether a migration has copied only a part of the disks of `epoch`.
    pub fn is_incomplete(&self, vm: VmId, epoch: Epoch) -> bool {
        self.dir(vm).has_incomplete_disks(epoch).unwrap_or(true)
    }

    /// Whether the directory of `vm` has guest data or a guest, but has lost the mark of its epoch.
    pub fn has_lost_mark(&self, vm: VmId) -> bool {
        let dir = self.dir(vm);
        let has_run = || matches!(dir.simulated(), Ok(Some(_))) || matches!(dir.shim(), Ok(Some(_)));
        matches!(dir.epoch(), Ok(None)) && (has_guest_data(dir.path()) || has_run())
    }

    /// Writes a lost mark again, with the epoch of the latest run, or else with `fallback`.
    pub fn repair_mark(&self, vm: VmId, fallback: Epoch, cluster: ClusterId) -> Result<(), Error> {
        let dir = self.dir(vm);
        let shim = dir.shim().ok().flatten().map(|run| run.epoch);
        let epoch = shim.max(dir.simulated().ok().flatten().map(|run| run.epoch)).unwrap_or(fallback);
        let cluster = files::latest_run(&dir).and_then(|run| run.start.cluster).unwrap_or(cluster);
        if self.has_lost_mark(vm) {
            dir.begin_epoch(epoch, Some(cluster))?;
        }
        Ok(())
    }

    /// Gives the directory of the stopped orphan `from` to `placement`, with its disks.
    pub fn adopt(&self, placement: Placement, from: Epoch) -> Result<(), Error> {
        let dir = self.dir(placement.vm);
        let _lock = lock_stopped(&dir)?;
        if dir.epoch()?.is_some_and(|mark| mark.epoch == from) {
            dir.begin_epoch(placement.epoch, Some(placement.cluster))?;
        }
        Ok(())
    }

    /// Gives a blank root disk to a VM that the simulated driver of an earlier release has run without one.
    pub fn complete_simulated_vm(&self, vm: VmId, epoch: Epoch, disk_gib: u64) -> Result<(), Error> {
        let dir = self.dir(vm);
        let lacks_disk = |run: &SimulatedRecord| !run.has_disks && !run.is_replicated && run.epoch == epoch;
        if disk_gib > 0 && !dir.root_disk().try_exists()? && dir.simulated()?.as_ref().is_some_and(lacks_disk)
        {
            disk::blank(&dir.plain_root_disk(), disk_gib)?;
        }
        Ok(())
    }
}

fn found(id: DiskId, path: &Path) -> io::Result<Option<FoundDisk>> {
    match path.metadata() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        file => Ok(Some(FoundDisk { id, size_gib: file?.len().div_ceil(1 << 30) })),
    }
}

/// The disks in the directory of a snapshot or of an item in the trash.
pub(super) fn found_in(dir: &Path) -> io::Result<Vec<FoundDisk>> {
    let ids = files::list_ids::<DiskId>(dir, ".img")?;
    ids.into_iter().filter_map(|id| found(id, &dir.join(file_name(id))).transpose()).collect()
}
