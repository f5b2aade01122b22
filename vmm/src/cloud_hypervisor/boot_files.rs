//! The files with which a run begins: its kernel or firmware, its disks, and the links to its volumes.

use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use holm_model::DiskId;
use holm_model::image::ImageKind;

use super::{Settings, firmware};
use crate::boot_helper::Grub;
use crate::device_nodes::{device_path, usable_bytes};
use crate::durable::{self, Sync};
use crate::host::VmmUser;
use crate::hypervisor::{Boot, DiskFormat, Error, StartSpec};
use crate::storage::Storage;
use crate::vm_dir::VmDir;
use crate::vm_files::{self, io_error};
use crate::{confinement, image_check, seed, volume_links};

/// The payload of a run: the kernel that is linked into the VM's directory, or else the firmware.
pub struct Payload {
    pub kernel: Option<PathBuf>,
    pub firmware: Option<PathBuf>,
}

/// Whether [`prepare`] creates a missing root disk.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum RootDisk {
    Create,
    /// Another task is writing it. The caller waits for that, and grants the disk.
    InProgress,
}

/// Creates the files that are missing, and grows the disks that are too small, unless they are replicated. Blocks.
pub fn prepare(
    dir: &VmDir,
    spec: &StartSpec,
    settings: &Settings,
    user: Option<VmmUser>,
    root_disk: RootDisk,
) -> Result<Payload, Error> {
    vm_files::settle_disks(dir)?;
    let payload = match &spec.rescue {
        Some(image) => {
            let rescue = rescue_dir(dir, image)?;
            let payload = link_payload(&rescue, image, settings)?;
            make_root_disk(&rescue, image, 0)?;
            payload
        }
        None => {
            vm_files::remove_rescue(dir)?;
            link_payload(dir, &spec.boot, settings)?
        }
    };
    if let Some(source) = &spec.extras.initramfs {
        link_or_copy(source, &dir.initramfs())?;
    }
    volume_links::keep_only(dir, &[]).map_err(io_error("cannot remove the volume links in", dir.path()))?;
    if spec.is_replicated {
        require_devices(spec)?;
    } else {
        vm_files::require_root_disk(dir, spec)?;
        if root_disk == RootDisk::Create {
            make_root_disk(dir, &spec.boot, spec.disk_gib)?;
        }
        provide_plain_disks(dir, spec, settings, user)?;
    }
    if let Some(seed) = spec.seed_disk() {
        let path = dir.seed_disk();
        let written = seed::write(&path, seed, spec.vm, &spec.name, &spec.nics);
        written.map_err(io_error("cannot write the cloud-init disk", &path))?;
    } else if spec.extras.has_no_seed {
        // A rescue has left it. The guest does not get it, even if it remains.
        let _ = std::fs::remove_file(dir.seed_disk());
    }
    provide_boot_helper(dir, spec)?;
    grant(dir, spec, user)?;
    Ok(payload)
}

/// Lets a confined VMM open the disks and taps of its run.
pub fn grant(dir: &VmDir, spec: &StartSpec, user: Option<VmmUser>) -> Result<(), Error> {
    confinement::grant_run(dir, spec.vm, spec.is_replicated, user)
        .map_err(io_error("cannot give the VM's group access to", dir.path()))?;
    spec.nics.iter().try_for_each(|nic| {
        confinement::give_tap(nic, user).map_err(|error| Error::BuildFailed(error.to_string()))
    })
}

fn provide_boot_helper(dir: &VmDir, spec: &StartSpec) -> Result<(), Error> {
    let path = dir.boot_helper();
    if !spec.has_boot_helper() {
        // A migration would send a file that remains.
        let _ = std::fs::remove_file(path);
        return Ok(());
    }
    match Grub::find() {
        Ok(grub) => grub
            .write_disk(&path, spec.extras.has_screen, spec.extras.isos().iter().any(Option::is_some))
            .map_err(io_error("cannot write the boot helper", &path)),
        // The VM has brought it from another node, or the host's GRUB was removed.
        Err(_) if path.is_file() => Ok(()),
        Err(missing) => Err(Error::BuildFailed(missing.to_owned())),
    }
}

fn provide_plain_disks(
    dir: &VmDir,
    spec: &StartSpec,
    settings: &Settings,
    user: Option<VmmUser>,
) -> Result<(), Error> {
    let storage = Storage::new(&settings.vm_dir);
    storage.provide(spec.vm, &spec.hardware())?;
    for volume in &spec.local_volumes {
        let file = storage.volume_path(volume.id.into());
        confinement::link_volume(dir, volume.id, &file, user)
            .map_err(io_error("cannot link the volume", &file))?;
    }
    Ok(())
}

/// Checks that the devices have the sizes with which the run is recorded. Otherwise the guest would miss their growth.
fn require_devices(spec: &StartSpec) -> Result<(), Error> {
    let root = spec.has_root_disk().then_some((DiskId(spec.vm.0), spec.disk_gib));
    let volumes = spec.local_volumes.iter().map(|volume| (volume.id.into(), volume.size_gib));
    for (disk, size_gib) in root.into_iter().chain(volumes) {
        usable_bytes(&device_path(spec.vm, disk), size_gib).map_err(Error::NotYet)?;
    }
    Ok(())
}

/// The directory for a rescue with `image`. Files that were made from another image are removed.
fn rescue_dir(dir: &VmDir, image: &Boot) -> Result<VmDir, Error> {
    let rescue = dir.rescue();
    let source = rescue.file("image.json");
    if durable::read_json::<Boot>(&source).ok().flatten().as_ref() != Some(image) {
        vm_files::remove_rescue(dir)?;
        std::fs::create_dir(rescue.path()).map_err(io_error("cannot create", rescue.path()))?;
        durable::write_json(&source, image, Sync::Yes).map_err(io_error("cannot write", &source))?;
    }
    Ok(rescue)
}

/// Links the kernel into the directory: a guest that resets opens it again, and the image may be gone by then.
pub fn link_payload(dir: &VmDir, boot: &Boot, settings: &Settings) -> Result<Payload, Error> {
    let Some(source) = boot.kernel() else {
        let firmware = firmware::find(settings.firmware.as_deref()).map_err(Error::BuildFailed)?;
        return Ok(Payload { kernel: None, firmware: Some(firmware) });
    };
    let kernel = dir.kernel();
    link_or_copy(source, &kernel)?;
    image_check::check(&kernel, ImageKind::Kernel)
        .map_err(|refusal| Error::BuildFailed(format!("the kernel cannot be used: {refusal}")))?;
    Ok(Payload { kernel: Some(kernel), firmware: None })
}

fn link_or_copy(source: &Path, target: &Path) -> Result<(), Error> {
    // A rebuild can give the VM another kernel within its epoch.
    let identity = |path: &Path| std::fs::metadata(path).ok().map(|file| (file.dev(), file.ino()));
    let linked = identity(target);
    if linked.is_some() && identity(source).is_none_or(|source| Some(source) == linked) {
        return Ok(());
    }
    let failed = |e: std::io::Error| match e.kind() {
        std::io::ErrorKind::NotFound => {
            Error::BuildFailed(format!("the image file {} is missing on this node", source.display()))
        }
        _ => io_error("cannot copy the image", source)(e),
    };
    // A link does not replace the kernel of an earlier image.
    let _ = std::fs::remove_file(target);
    if std::fs::hard_link(source, target).is_ok() {
        return Ok(());
    }
    // The image is on another file system, or on one without links.
    let temporary = target.with_extension("tmp");
    std::fs::copy(source, &temporary).map_err(failed)?;
    std::fs::set_permissions(&temporary, std::fs::Permissions::from_mode(0o444)).map_err(failed)?;
    std::fs::rename(&temporary, target).map_err(failed)
}

/// Creates the root disk in `dir` unless it exists.
pub fn make_root_disk(dir: &VmDir, boot: &Boot, disk_gib: u64) -> Result<(), Error> {
    let target = dir.plain_root_disk();
    if let Boot::Disk { source, format, .. } = boot
        && !target.exists()
    {
        let kind = match format {
            DiskFormat::Raw => ImageKind::RawDisk,
            DiskFormat::Qcow2 => ImageKind::Qcow2Disk,
        };
        image_check::check(source, kind)
            .map_err(|refusal| Error::BuildFailed(format!("the disk image cannot be used: {refusal}")))?;
    }
    vm_files::create_root_disk(dir, boot, disk_gib)
}
