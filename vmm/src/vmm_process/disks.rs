//! The disks of a guest, as `vm.create` and `vm.add-disk` take them.

use std::path::{Path, PathBuf};

use holm_model::vm::GuestProfile;
use holm_model::volume::serial;
use holm_model::{DiskId, VolumeId};
use serde::{Deserialize, Serialize};

use super::config::{disk_limits, is_on};
use crate::confinement::shared_devices;
use crate::device_nodes::device_path;
use crate::hypervisor::{Boot, CD_DRIVES, DiskFormat, LocalVolume, SharedVolume, StartSpec};
use crate::vm_dir::VmDir;
use crate::volume_links;

/// The device id of the root disk.
pub const ROOT: &str = "root";
/// The device id of the disk for cloud-init.
pub const SEED: &str = "seed";
pub const BOOT_HELPER: &str = "boot-helper";
pub const ISOS: [&str; CD_DRIVES] = ["iso", "second-iso"];
/// The most queues of a disk, and the most queue pairs of a network interface. Each one is a thread of the VMM.
pub const MAX_QUEUES: u32 = 8;
/// The serial number by which a rescue system finds the VM's root disk.
const RESCUED_SERIAL: &str = "holm-root";
const VOLUME_PREFIX: &str = "volume-";

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Disk {
    pub path: PathBuf,
    /// Always sent: an untyped raw disk has its sector-0 writes blocked.
    image_type: String,
    pub id: String,
    #[serde(default)]
    readonly: bool,
    /// Whether the disk is accessed past the host's page cache.
    #[serde(default)]
    pub direct: bool,
    /// Serial number by which the guest tells disks apart (`/dev/disk/by-id/virtio-…`).
    #[serde(skip_serializing_if = "Option::is_none", default)]
    serial: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none", default)]
    num_queues: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none", default)]
    rate_limit_group: Option<String>,
    /// A guest could otherwise name a file of the host in its qcow2 disk.
    #[serde(default)]
    backing_files: bool,
    /// Whether the blocks that the guest discards are freed.
    #[serde(default = "is_on")]
    sparse: bool,
}

impl Disk {
    fn raw(path: PathBuf, id: String) -> Self {
        let image_type = "Raw".to_owned();
        Self {
            path,
            image_type,
            id,
            readonly: false,
            direct: false,
            serial: None,
            num_queues: None,
            rate_limit_group: None,
            backing_files: false,
            sparse: true,
        }
    }

    pub fn read_only(path: PathBuf, id: String) -> Self {
        Self { readonly: true, ..Self::raw(path, id) }
    }

    /// The disk in `dir` that was made from `boot`.
    fn made_from(boot: &Boot, dir: &VmDir, id: &str) -> Self {
        let disk = Self::raw(dir.plain_root_disk(), id.to_owned());
        match boot {
            Boot::Disk { format: DiskFormat::Qcow2, .. } => Self { image_type: "Qcow2".to_owned(), ..disk },
            _ => disk,
        }
    }

    /// The root disk of the VM itself.
    pub fn root(spec: &StartSpec, dir: &VmDir) -> Self {
        if spec.is_replicated {
            Self::replicated(spec, DiskId(spec.vm.0), ROOT.to_owned())
        } else {
            Self::made_from(&spec.boot, dir, ROOT)
        }
    }

    /// The page cache of a migration's destination would not see the writes that arrive through DRBD.
    fn replicated(spec: &StartSpec, disk: DiskId, id: String) -> Self {
        Self { direct: true, ..Self::raw(device_path(spec.vm, disk), id) }
    }

    pub fn shared(volume: &SharedVolume) -> Self {
        Self {
            readonly: volume.read_only,
            direct: volume.is_direct(),
            serial: Some(serial(volume.id, &volume.name)),
            ..Self::raw(volume.path.clone(), device_id(volume.id))
        }
    }

    /// A loop device must cache no writes, because a migration flushes only its file.
    pub fn use_private_device(&mut self, run_dir: &Path, volume: VolumeId) {
        (self.path, self.direct) = (shared_devices::path(run_dir, volume), true);
    }

    pub fn local(spec: &StartSpec, dir: &VmDir, volume: &LocalVolume) -> Self {
        let serial = volume.kept_serial.clone().or_else(|| Some(serial(volume.id, &volume.name)));
        let disk = if spec.is_replicated {
            Self::replicated(spec, volume.id.into(), device_id(volume.id))
        } else {
            Self::raw(volume_links::path(dir, volume.id), device_id(volume.id))
        };
        Self { serial, ..disk }
    }

    /// Lets the disk count for the guest's limits, if it has any.
    pub fn limited(self, has_limits: bool) -> Self {
        Self { rate_limit_group: has_limits.then(|| disk_limits::GROUP.to_owned()), ..self }
    }

    /// Gives the disk one queue per vCPU, if the profile allows it. Cloud Hypervisor refuses more.
    pub fn with_queues(self, profile: GuestProfile, vcpus: u32) -> Self {
        let scales = profile == GuestProfile::Current && vcpus > 1 && self.image_type == "Raw";
        Self { num_queues: scales.then(|| vcpus.min(MAX_QUEUES)), ..self }
    }
}

/// The disks with which a guest boots, in the order in which it finds them. Local volumes come last, which is also
/// where they appear when they are attached to a running guest.
pub fn at_boot(spec: &StartSpec, dir: &VmDir) -> Vec<Disk> {
    let mut disks = Vec::new();
    if let Some(rescue @ Boot::Disk { .. }) = &spec.rescue {
        disks.push(Disk::made_from(rescue, &dir.rescue(), "rescue"));
    }
    if spec.has_root_disk() {
        let serial = spec.rescue.as_ref().map(|_| RESCUED_SERIAL.to_owned());
        disks.push(Disk { serial, ..Disk::root(spec, dir) });
    }
    for (iso, id) in spec.extras.isos().into_iter().zip(ISOS) {
        disks.extend(iso.map(|path| Disk::read_only(path, id.to_owned())));
    }
    disks.extend(spec.volumes.iter().map(Disk::shared));
    let scaled = |disk: Disk| disk.with_queues(spec.profile, spec.vcpus);
    let seed =
        spec.seed_disk().map(|_| Disk { readonly: true, ..Disk::raw(dir.seed_disk(), SEED.to_owned()) });
    let local = spec.local_volumes.iter().map(|volume| scaled(Disk::local(spec, dir, volume)));
    let helper = spec.has_boot_helper().then(|| Disk::read_only(dir.boot_helper(), BOOT_HELPER.to_owned()));
    let mut disks: Vec<_> = disks.into_iter().map(scaled).chain(helper).chain(seed).chain(local).collect();
    // If the screen is missing, its CDs must neither boot before the helper nor rename the other disks.
    disks.sort_by_key(|disk| spec.extras.has_screen && ISOS.contains(&disk.id.as_str()));
    disks
}

/// The device id of a volume.
pub fn device_id(volume: VolumeId) -> String {
    format!("{VOLUME_PREFIX}{volume}")
}

/// Whether this is a volume that an earlier release attached. Its device id has a number instead of the volume's id.
pub fn is_numbered_volume(device_id: &str) -> bool {
    device_id.strip_prefix(VOLUME_PREFIX).is_some_and(|number| number.parse::<u32>().is_ok())
}

/// The volume that has this device id, if the device is a volume.
pub fn volume_of(device_id: &str) -> Option<VolumeId> {
    device_id.strip_prefix(VOLUME_PREFIX)?.parse().ok()
}
