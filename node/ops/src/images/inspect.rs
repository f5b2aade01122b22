//! Inspects an uploaded file: a kernel, an initramfs, or a disk, from which the raw disk is made at once.

use std::collections::BTreeMap;

use holm_api::{Code, CreateImageQuery};
use holm_model::image::{self, ImageDisk, ImageKind};
use holm_model::version::Feature;
use holm_node_base::app::{App, chain};
use holm_vmm::disk_image::{
    Appliance, Format, GuestOs, Iso, Packing, PreparedDisk, Refusal, guest_os, is_initramfs, open_vm_archive,
};
use holm_vmm::image_check;
use holm_vmm::image_store::{self, VerifiedUpload};

use super::uploads::store_failure;
use crate::{Failure, Result, run_blocking};

const NO_HELPER_YET: &str = "it needs the boot helper, which this cluster does not have yet. Run `holm cluster upgrade`, and import it again";

/// The content of an uploaded file.
pub(super) enum Inspection {
    Image(Box<Inspected>),
    /// An OVA or a backup from Proxmox.
    Appliance {
        found: Box<Appliance>,
        /// An OVA with one disk is itself the image of that disk.
        first: Option<Box<Inspected>>,
    },
}

/// An uploaded file that is ready to become an image.
pub(super) struct Inspected {
    pub verified: VerifiedUpload,
    pub kind: ImageKind,
    pub disk: Option<ImageDisk>,
    /// Properties found in the file.
    pub properties: BTreeMap<String, String>,
    /// Why VMs may not boot from it.
    pub warnings: Vec<String>,
}

/// Inspects an upload. A refused one is removed.
pub(super) async fn inspect(
    app: &App,
    query: &CreateImageQuery,
    verified: VerifiedUpload,
    is_declared_raw: bool,
) -> Result<Inspection> {
    let kind = query.kind;
    let state = &app.raft.state().state;
    let (records_disks, reads_pax_sparse) =
        (state.supports(Feature::ImageDisks), state.supports(Feature::SparseArchives));
    let has_boot_helper = state.supports(Feature::BootHelper);
    // After a restore of the cluster, the same file brings back the bytes of an image that was accepted earlier.
    let recorded =
        state.images.values().find(|it| it.name == query.name && it.sha256 == verified.stored().sha256);
    let (is_recorded, is_recorded_disk) =
        (recorded.is_some(), recorded.is_some_and(|it| it.kind != ImageKind::Kernel));
    let (is_checked, file_name) = (!query.allow_damaged && !is_recorded, query.file_name.clone());
    let names: Vec<String> = query.file_name.iter().chain([&query.name]).cloned().collect();
    let store = app.images.clone();
    let inspected = run_blocking(move || {
        let _yielding = holm_vmm::background::yielding();
        if !is_recorded_disk && is_initramfs(verified.path(), is_checked).map_err(refused)? {
            return Ok(boot_file(verified, [(image::INITRAMFS.to_owned(), true.to_string())].into()));
        }
        let checked = image_check::check(verified.path(), kind);
        match (kind, checked) {
            (ImageKind::Kernel, Ok(())) => return Ok(boot_file(verified, BTreeMap::new())),
            (ImageKind::Kernel, Err(refusal))
            | (ImageKind::Qcow2Disk, Err(refusal @ image_check::Refusal::NotQcow2)) => {
                return Err(kind_failure(refusal));
            }
            // Disks are recognised by their content, whose refusals say more.
            _ => {}
        }
        let made =
            if is_checked { verified.make_checked_disk(file_name.as_deref()) } else { verified.make_disk() };
        let made = match made {
            Err(Refusal::SeveralDisks { .. }) => {
                return verified.open_appliance(is_checked).map(split).map_err(refused);
            }
            Err(Refusal::NoSectors { .. }) if is_declared_raw => {
                verified.make_declared_raw_disk().map_err(refused)?
            }
            made => made.map_err(refused)?,
        };
        let disk = if made.converted {
            store.disk_path(&verified.stored().sha256)
        } else {
            verified.path().to_owned()
        };
        if made.is_vm_archive && !is_recorded {
            let opened = open_vm_archive(&disk);
            if made.converted {
                let _ = std::fs::remove_file(disk);
            }
            return opened.map(split).map_err(refused);
        }
        let too_new = [
            (made.is_pax_sparse && !reads_pax_sparse, "a sparse file in a PAX tar archive"),
            (made.disk.packed.contains(&Packing::Lzo) && !has_boot_helper, "compressed with lzo"),
        ];
        if let Some((_, what)) = too_new.into_iter().find(|(applies, _)| *applies && !is_recorded) {
            let _ = std::fs::remove_file(disk);
            let why = format!("the disk is {what}, which nodes of earlier releases misread");
            let hint =
                "unpack the archive and import the disk, or upgrade all nodes and run `holm cluster upgrade`";
            return Err(Failure::new(Code::InvalidField, why).field("body").hint(hint));
        }
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let os = guest_os(&disk, &names);
        let is_plain = made.disk.packed.is_empty();
        let kind = match made.disk.format {
            Format::Qcow2 if is_plain => ImageKind::Qcow2Disk,
            _ => ImageKind::RawDisk,
        };
        let no_helper = (made.disk.needs_boot_helper && !has_boot_helper).then_some(NO_HELPER_YET);
        let reasons = made.disk.doubt.iter().chain(&made.disk.boot_obstacles).chain(&no_helper);
        let warnings = reasons
            .map(|why| format!("the disk may not boot: {why}"))
            .chain(made.unverified.clone())
            .collect();
        // A cluster with older nodes accepts the disks that they can boot, as it always did.
        let as_before = !records_disks && is_plain && matches!(made.disk.format, Format::Raw | Format::Qcow2);
        if as_before && made.converted {
            let _ = std::fs::remove_file(disk);
        }
        let disk = (!as_before).then(|| record(&made, &verified.stored().sha256));
        let properties = properties(os, made.disk.iso, made.disk.needs_boot_helper && has_boot_helper);
        let inspected = Box::new(Inspected { verified, kind, disk, properties, warnings });
        if made.disk.packed.contains(&Packing::Ova) {
            describe(inspected, is_checked)
        } else {
            Ok(Inspection::Image(inspected))
        }
    });
    inspected.await?
}

fn boot_file(verified: VerifiedUpload, properties: BTreeMap<String, String>) -> Inspection {
    let (kind, warnings) = (ImageKind::Kernel, Vec::new());
    Inspection::Image(Box::new(Inspected { verified, kind, disk: None, properties, warnings }))
}

fn split(found: Appliance) -> Inspection {
    Inspection::Appliance { found: Box::new(found), first: None }
}

/// Adds the VM to an OVA with one disk.
fn describe(mut first: Box<Inspected>, is_checked: bool) -> Result<Inspection> {
    match first.verified.describe_appliance() {
        Ok(found) => Ok(Inspection::Appliance { found: Box::new(found), first: Some(first) }),
        Err(refusal) if is_checked || refusal.is_of_the_node() => Err(refused(refusal)),
        Err(refusal) => {
            first.warnings.push(format!("only the disk is imported, without its VM: {refusal}"));
            Ok(Inspection::Image(first))
        }
    }
}

fn record(made: &PreparedDisk, sha256: &str) -> ImageDisk {
    let packed: Vec<String> = made.disk.packed.iter().map(ToString::to_string).collect();
    ImageDisk {
        format: made.disk.format.to_string(),
        packed: (!packed.is_empty()).then(|| packed.join(", ")),
        size_bytes: made.disk.size_bytes,
        sha256: made.disk.digest.clone().unwrap_or_else(|| sha256.to_owned()),
    }
}

/// Properties of the guest's system, under Glance's names if it has any.
fn properties(os: GuestOs, iso: Option<Iso>, has_boot_helper: bool) -> BTreeMap<String, String> {
    let found = [
        ("os_distro", os.distribution),
        ("os_admin_user", os.admin_user),
        (image::ISO, iso.map(|iso| if iso == Iso::Uefi { image::ISO_UEFI } else { "other" }.to_owned())),
        (image::BOOT_HELPER, has_boot_helper.then(|| true.to_string())),
    ];
    found.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?))).collect()
}

fn kind_failure(refusal: image_check::Refusal) -> Failure {
    match refusal {
        image_check::Refusal::Empty => store_failure(image_store::Error::Empty),
        image_check::Refusal::Io(error) => {
            Failure::new(Code::Internal, format!("cannot read the uploaded file: {error}"))
        }
        refusal => Failure::new(Code::InvalidField, format!("kind: {refusal}")).field("kind"),
    }
}

fn refused(refusal: Refusal) -> Failure {
    match refusal {
        Refusal::NoSpace(_) => Failure::new(Code::StorageFull, refusal.to_string()),
        Refusal::Io { .. } => Failure::new(Code::Internal, chain(&refusal)),
        Refusal::Inconsistent { .. } => Failure::new(Code::InvalidField, refusal.to_string()).field("body").hint(
            "only if you edited or shortened a whole image on purpose, add --allow-damaged to `holm image import` (REST: `allow_damaged=true`)",
        ),
        refusal => Failure::new(Code::InvalidField, refusal.to_string()).field("body"),
    }
}
