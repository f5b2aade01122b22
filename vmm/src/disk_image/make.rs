//! Makes the raw disk of an uploaded file.

use std::fs::{File, OpenOptions};
use std::io::{Seek, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use super::appliance::Appliance;
use super::assemble::{self, LIMIT_BYTES};
use super::iso::{self, Iso};
use super::part::Part;
use super::recognise::{Content, recognise};
use super::run::{Data, Layout, Run};
use super::{
    Format, Packing, Refusal, archive, boot, ova_vm, piece, qcow2, unpack, vdi, vhd, vhdx, vma, vmdk,
};

/// How often a disk may be packed: a `.zip` with an `.img.xz` in it counts 2. Archives that are read in place
/// do not count.
const MAX_PACKINGS: usize = 2;
/// A file that is packed twice may unpack to this many times its length: otherwise a few bytes cost hours.
const MAX_RATIO: u64 = 20_000;

/// A disk is a whole number of sectors.
const SECTOR_BYTES: u64 = 512;

/// The kind of an uploaded file, and the guest's disk in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Disk {
    pub format: Format,
    /// How the disk is packed, from the outside in.
    pub packed: Vec<Packing>,
    /// Size of the disk that the guest sees.
    pub size_bytes: u64,
    /// Digest of the guest's disk, in lower-case hex; none if the file itself is that disk.
    pub digest: Option<String>,
    /// Why a VM may not boot from it, if there is a reason.
    pub doubt: Option<&'static str>,
    /// Why the firmware cannot boot it.
    pub boot_obstacles: Vec<&'static str>,
    /// Whether the firmware finds its system only with the [boot helper](crate::boot_helper).
    pub needs_boot_helper: bool,
    pub iso: Option<Iso>,
}

/// A disk, and whether a file was made for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PreparedDisk {
    pub disk: Disk,
    /// Whether `target` was made. A plain raw file is itself the disk, and needs none.
    pub converted: bool,
    /// Whether the disk was a sparse file in a PAX archive.
    pub is_pax_sparse: bool,
    /// Whether the "disk" is a backup from Proxmox, which [`open_vm_archive`](super::open_vm_archive) reads. Earlier releases stored
    /// such a file as a raw disk, and those images must still open.
    pub is_vm_archive: bool,
    /// Why the disk could not be verified against its archive's manifest.
    pub unverified: Option<String>,
}

/// Makes the raw, sparse disk `target` of the file `source`. A failure leaves no file. Temporary files lie
/// beside `target`.
pub fn make(source: &Path, target: &Path) -> Result<PreparedDisk, Refusal> {
    convert(source, target, Checks::None, None)
}

/// As [`make`], but also refuses a file that is incomplete, is one piece of a disk, or differs from its manifest.
/// `file_name` is the name that the user's file has.
pub fn make_checked(source: &Path, target: &Path, file_name: Option<&str>) -> Result<PreparedDisk, Refusal> {
    convert(source, target, Checks::All, file_name.map(str::to_owned))
}

/// As [`make_checked`], for a file that its user has declared to be a raw disk. It may end within a sector, unless it has a
/// partition table or a file system, which shows that it was truncated.
pub fn make_declared_raw(source: &Path, target: &Path) -> Result<PreparedDisk, Refusal> {
    convert(source, target, Checks::DeclaredRaw, None)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Checks {
    None,
    All,
    DeclaredRaw,
}

/// Opens a file that was refused with [`Refusal::SeveralDisks`]. If it is compressed, it is unpacked beside `scratch` first.
pub fn open_appliance(source: &Path, scratch: &Path, is_checked: bool) -> Result<Appliance, Refusal> {
    ova_vm::open(&find_ova(source, scratch)?, is_checked)
}

/// Describes the VM of an .ova from which a disk was made. That disk is the first one of the result.
pub fn describe_appliance(source: &Path, scratch: &Path) -> Result<Appliance, Refusal> {
    ova_vm::describe(&find_ova(source, scratch)?)
}

fn find_ova(source: &Path, scratch: &Path) -> Result<Part, Refusal> {
    let file = File::open(source).map_err(Refusal::io("cannot open the image"))?;
    let mut part = Part::whole(file).map_err(Refusal::io("cannot read the size of the image"))?;
    // The same layers were read before, so they are within their limits.
    for _ in 0..=2 * MAX_PACKINGS {
        part = match recognise(&part)? {
            Content::Packed(Packing::Tar) => match archive::find(&part, false) {
                Ok(outer) if outer.packing == Packing::Tar => outer.disk.stored,
                _ => return Ok(part),
            },
            Content::Packed(packing) => {
                let unpacked = Scratch::beside(scratch)?;
                unpack::unpack(&part, packing, LIMIT_BYTES, &unpacked.file, &unpacked.path)?;
                unpacked.part()?
            }
            Content::Disk(_) => break,
        };
    }
    Err(Refusal::Defect)
}

fn convert(
    source: &Path,
    target: &Path,
    checks: Checks,
    mut name: Option<String>,
) -> Result<PreparedDisk, Refusal> {
    let is_checked = checks != Checks::None;
    let file = File::open(source).map_err(Refusal::io("cannot open the image"))?;
    let mut part = Part::whole(file).map_err(Refusal::io("cannot read the size of the image"))?;
    let uploaded_bytes = part.len();
    let (mut packed, mut is_pax_sparse, mut unverified) = (Vec::new(), false, None);
    // The file that was unpacked last, and its size and digest.
    let mut unpacked: Option<(Scratch, assemble::WrittenDisk)> = None;
    loop {
        match recognise(&part)? {
            Content::Packed(Packing::Tar) => {
                let archive::ArchivedDisk { packing, disk, warning } = archive::find(&part, is_checked)?;
                packed.push(packing);
                (part, name, unverified) = (disk.stored, Some(disk.name), unverified.or(warning));
                if let Some(map) = disk.sparse {
                    let scratch = Scratch::beside(target)?;
                    let written =
                        assemble::assemble(&part, Format::Raw, map.layout(), &scratch.file, &scratch.path)?;
                    part = scratch.part()?;
                    unpacked = Some((scratch, written));
                    is_pax_sparse |= map.is_pax;
                }
            }
            Content::Packed(packing) => {
                let times = packed.iter().filter(|packing| !is_archive(**packing)).count() + 1;
                if times > MAX_PACKINGS {
                    return Err(Refusal::PackedTooOften { times });
                }
                let limit_bytes = if times == 1 {
                    LIMIT_BYTES
                } else {
                    uploaded_bytes.saturating_mul(MAX_RATIO).min(LIMIT_BYTES)
                };
                packed.push(packing);
                let scratch = Scratch::beside(target)?;
                let written = unpack::unpack(&part, packing, limit_bytes, &scratch.file, &scratch.path)?;
                part = scratch.part()?;
                unpacked = Some((scratch, written));
            }
            Content::Disk(format) => {
                let is_vm_archive = format == Format::Raw && vma::is_archive(&part)?;
                let is_checked = is_checked && !is_vm_archive;
                if is_checked {
                    match format {
                        Format::Raw => piece::refuse_marked(&part)?,
                        Format::Vmdk => vmdk::refuse_extent(&part)?,
                        _ => {}
                    }
                }
                let (layout, sector_bytes) = open(&part, format)?;
                let size_bytes = layout.size_bytes;
                let written = match unpacked {
                    // The uploaded or the unpacked file is the disk.
                    whole if format == Format::Raw && part.is_whole_file() => whole,
                    _ => {
                        let scratch = Scratch::beside(target)?;
                        let written =
                            assemble::assemble(&part, format, layout, &scratch.file, &scratch.path)?;
                        Some((scratch, written))
                    }
                };
                let guest =
                    written.as_ref().map_or_else(|| Ok(part.clone()), |(scratch, _)| scratch.part())?;
                let iso = match iso::inspect(&guest) {
                    Err(Refusal::Inconsistent { .. }) if !is_checked => None,
                    iso => iso?,
                };
                if is_checked {
                    piece::refuse_incomplete(&guest, format, name.as_deref())?;
                }
                let doubt = boot::doubt(&guest, iso)?;
                let is_plain_data =
                    checks == Checks::DeclaredRaw && packed.is_empty() && doubt == Some(boot::NO_CONTENT);
                if format == Format::Raw
                    && !size_bytes.is_multiple_of(SECTOR_BYTES)
                    && !is_plain_data
                    && !is_vm_archive
                {
                    return Err(Refusal::NoSectors { size_bytes });
                }
                let (needs_boot_helper, boot_obstacles) =
                    boot::assess(&guest, iso, sector_bytes != SECTOR_BYTES)?;
                let disk = Disk {
                    format,
                    packed,
                    size_bytes,
                    digest: written.as_ref().map(|(_, written)| written.digest.clone()),
                    doubt,
                    boot_obstacles,
                    needs_boot_helper,
                    iso,
                };
                let converted = written.map(|(scratch, _)| scratch.publish(target)).transpose()?.is_some();
                return Ok(PreparedDisk { disk, converted, is_pax_sparse, is_vm_archive, unverified });
            }
        }
        if packed.len() > 2 * MAX_PACKINGS {
            return Err(Refusal::PackedTooOften { times: packed.len() });
        }
    }
}

fn is_archive(packing: Packing) -> bool {
    matches!(packing, Packing::Tar | Packing::Ova)
}

/// The places of the disk's data, and the size of its sectors.
fn open(part: &Part, format: Format) -> Result<(Layout<'_>, u64), Refusal> {
    let layout = match format {
        Format::Raw => {
            let run = Run { at: 0, len: part.len(), data: Data::Plain(0) };
            Layout { size_bytes: part.len(), runs: Box::new(std::iter::once(Ok(run))) }
        }
        Format::Qcow2 => qcow2::open(part)?,
        Format::Vmdk => vmdk::open(part)?,
        Format::Vdi => vdi::open(part)?,
        Format::Vhd => vhd::open(part)?,
        Format::Vhdx => return vhdx::open(part),
    };
    Ok((layout, SECTOR_BYTES))
}

/// A temporary file, removed when this is dropped unless it was published.
struct Scratch {
    path: PathBuf,
    file: File,
}

impl Scratch {
    /// Makes the file beside `target`, with an ending by which the store finds it after a crash.
    fn beside(target: &Path) -> Result<Self, Refusal> {
        static NUMBER: AtomicU64 = AtomicU64::new(0);
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        let path = target.with_extension(format!("disk-{}-{number}.tmp", std::process::id()));
        let mut options = OpenOptions::new();
        let file = options.read(true).write(true).create(true).truncate(true).open(&path);
        Ok(Self { file: file.map_err(Refusal::io("cannot create a file for the disk"))?, path })
    }

    fn part(&self) -> Result<Part, Refusal> {
        self.file.try_clone().and_then(Part::whole).map_err(Refusal::io("cannot reopen the disk"))
    }

    fn publish(mut self, target: &Path) -> Result<(), Refusal> {
        let published =
            self.file.flush().and_then(|()| self.file.rewind()).and_then(|()| self.file.sync_all());
        published
            .and_then(|()| std::fs::rename(&self.path, target))
            .map_err(Refusal::io("cannot save the disk"))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // A published file has another name by now.
        let _ = std::fs::remove_file(&self.path);
    }
}
