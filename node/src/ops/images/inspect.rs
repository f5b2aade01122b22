//! Inspects an uploaded file: a kernel, or a disk, from which the raw disk is made at once.

use std::collections::BTreeMap;

use holm_api::{Code, CreateImageQuery};
use holm_model::image::{ImageDisk, ImageKind};
use holm_vmm::disk_image::{Appliance, Format, GuestOs, PreparedDisk, Refusal, guest_os};
use holm_vmm::image_check;
use holm_vmm::image_store::{self, VerifiedUpload};

use super::uploads::store_failure;
use crate::app::{App, chain};
use crate::ops::{Failure, Result, run_blocking};

/// The first cluster version whose records describe the disk of an image.
const DISKS_SINCE: u32 = 2;
/// The first cluster version in which every node reads sparse files in PAX archives.
const PAX_SPARSE_SINCE: u32 = 6;

/// The content of an uploaded file.
pub(super) enum Inspection {
    Image(Box<Inspected>),
    /// An OVA with several disks.
    Appliance(Appliance),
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
        (state.version() >= DISKS_SINCE, state.version() >= PAX_SPARSE_SINCE);
    // After a restore of the cluster, the same file brings back the bytes of an image that was accepted earlier.
    let is_recorded = state
        .images
        .values()
        .any(|image| image.name == query.name && image.sha256 == verified.stored().sha256);
    let (is_checked, file_name) = (!query.allow_damaged && !is_recorded, query.file_name.clone());
    let names: Vec<String> = query.file_name.iter().chain([&query.name]).cloned().collect();
    let store = app.images.clone();
    let inspected = run_blocking(move || {
        let checked = image_check::check(verified.path(), kind);
        match (kind, checked) {
            (ImageKind::Kernel, Ok(())) => {
                return Ok(Inspection::Image(Box::new(Inspected {
                    verified,
                    kind,
                    disk: None,
                    properties: BTreeMap::new(),
                    warnings: Vec::new(),
                })));
            }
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
                return verified.open_appliance(is_checked).map(Inspection::Appliance).map_err(refused);
            }
            Err(Refusal::NoSectors { .. }) if is_declared_raw => {
                verified.make_declared_raw_disk().map_err(refused)?
            }
            made => made.map_err(refused)?,
        };
        if made.is_pax_sparse && !reads_pax_sparse && !is_recorded {
            let _ = std::fs::remove_file(store.disk_path(&verified.stored().sha256));
            let why =
                "the disk is a sparse file in a PAX tar archive, which nodes of earlier releases misread";
            let hint =
                "unpack the archive and import the disk, or upgrade all nodes and run `holm cluster upgrade`";
            return Err(Failure::new(Code::InvalidField, why).field("body").hint(hint));
        }
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let disk = if made.converted {
            store.disk_path(&verified.stored().sha256)
        } else {
            verified.path().to_owned()
        };
        let os = guest_os(&disk, &names);
        let is_plain = made.disk.packed.is_empty();
        let kind = match made.disk.format {
            Format::Qcow2 if is_plain => ImageKind::Qcow2Disk,
            _ => ImageKind::RawDisk,
        };
        let reasons = made.disk.doubt.iter().chain(&made.disk.boot_obstacles);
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
        Ok(Inspection::Image(Box::new(Inspected {
            verified,
            kind,
            disk,
            properties: properties(os),
            warnings,
        })))
    });
    inspected.await?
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

/// Properties of the guest's system, under Glance's names.
fn properties(os: GuestOs) -> BTreeMap<String, String> {
    let found = [("os_distro", os.distribution), ("os_admin_user", os.admin_user)];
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
            "only if you edited or shortened a whole image on purpose, add --allow-damaged (REST: `allow_damaged=true`)",
        ),
        refusal => Failure::new(Code::InvalidField, refusal.to_string()).field("body"),
    }
}
