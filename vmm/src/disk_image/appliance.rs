//! An archive of a whole VM, which is an .ova with several disks or a backup from Proxmox. Each disk becomes an image of its own.

use std::fs::File;
use std::io;
use std::path::Path;

use super::ovf::Description;
use super::part::Part;
use super::proxmox::{Config, Interface};
use super::tar_member::{self, Member};
use super::{Refusal, ova, piece, vma};

/// The largest number of disks in one archive.
pub const MAX_DISKS: usize = 16;

/// The disks of an archive, and the VM that it describes.
#[derive(Default)]
pub struct Appliance {
    /// The kind of archive, for messages.
    pub kind: &'static str,
    pub name: Option<String>,
    pub interfaces: Vec<Interface>,
    pub is_windows: bool,
    /// The first disk is the one that the VM boots from.
    pub disks: Vec<ApplianceDisk>,
    pub vcpus: Option<u32>,
    pub memory_mib: Option<u64>,
    pub warnings: Vec<String>,
}

/// One file of the archive. It stays readable after the archive is deleted.
pub struct ApplianceDisk(Source);

enum Source {
    Ova(Member),
    Vma(vma::Disk),
}

impl ApplianceDisk {
    pub fn file_name(&self) -> &str {
        match &self.0 {
            Source::Ova(member) => member.file_name(),
            Source::Vma(disk) => &disk.name,
        }
    }

    /// Writes the disk as a file that can be imported.
    pub fn copy_to(&self, mut target: &mut dyn io::Write) -> io::Result<()> {
        match &self.0 {
            Source::Ova(member) => member.copy_to(&mut target),
            Source::Vma(disk) => disk.write_to(target),
        }
    }
}

/// Opens an unpacked backup from Proxmox, see [`PreparedDisk::is_vm_archive`](super::PreparedDisk::is_vm_archive).
pub fn open_vm_archive(path: &Path) -> Result<Appliance, Refusal> {
    let part = File::open(path).and_then(Part::whole).map_err(Refusal::io("cannot open the archive"))?;
    let vma::Archive { config, mut disks } = vma::open(&part)?;
    let config = Config::parse(&config);
    // These hold the firmware's variables and the keys of the TPM.
    disks.retain(|disk| !disk.name.starts_with("efidisk") && !disk.name.starts_with("tpmstate"));
    if !(1..=MAX_DISKS).contains(&disks.len()) {
        return Err(Refusal::Archive {
            what: format!("vzdump archive has {} disks, but Holm imports 1 to {MAX_DISKS}", disks.len()),
            advice: "Choose the disks with their option `Backup` in Proxmox, and make a new backup",
        });
    }
    let order = [config.boot_order(), config.disks()].concat();
    disks.sort_by_key(|disk| order.iter().position(|name| *name == disk.name).unwrap_or(usize::MAX));
    let mut missing = config.disks();
    missing.retain(|name| disks.iter().all(|disk| disk.name != *name));
    let left_out = [
        (missing, "the archive does not contain these disks of the VM, so import them separately"),
        (config.other_devices(), "these devices of the VM are not imported"),
    ];
    let warnings = left_out.iter().filter(|(names, _)| !names.is_empty());
    Ok(Appliance {
        kind: "vzdump archive",
        name: config.name().map(str::to_owned),
        interfaces: config.interfaces(),
        is_windows: config.is_windows(),
        disks: disks.into_iter().map(|disk| ApplianceDisk(Source::Vma(disk))).collect(),
        vcpus: Some(config.vcpus()),
        memory_mib: Some(config.memory_mib()),
        warnings: warnings.map(|(names, text)| format!("{text}: {}", names.join(", "))).collect(),
    })
}

/// Lists the disks of the tar archive `part` in the order of its description. If `is_checked`, they must match its manifest.
pub(super) fn open(part: &Part, is_checked: bool) -> Result<Appliance, Refusal> {
    let mut members = tar_member::list(part)?;
    members.iter_mut().try_for_each(|member| member.defect.take().map_or(Ok(()), Err))?;
    let description = ova::description(&members)?.unwrap_or_default();
    refuse_unsupported(&description)?;
    let mut names = Vec::new();
    for name in &description.disk_files {
        let exists =
            |name: &String| members.iter().any(|member| member.file_name() == name) && !names.contains(name);
        let found =
            [name.clone(), decoded(name)].into_iter().find(exists).ok_or_else(|| Refusal::Archive {
                what: format!("ova archive describes the disk {name:?}, but does not contain it"),
                advice: "Download or export it again",
            })?;
        names.push(found);
    }
    let mut warnings = if is_checked { ova::verify_manifests(&members, true, &names)? } else { Vec::new() };
    warnings.extend(ova::empty_disks_warning(&description));
    let take = |name: &String| {
        let at = members.iter().position(|member| member.file_name() == name)?;
        Some(ApplianceDisk(Source::Ova(members.swap_remove(at))))
    };
    let disks = names.iter().filter_map(take).collect();
    let Description { vcpus, memory_mib, .. } = description;
    Ok(Appliance { kind: "OVA", disks, vcpus, memory_mib, warnings, ..Appliance::default() })
}

fn refuse_unsupported(description: &Description) -> Result<(), Refusal> {
    let (systems, disks) = (description.systems, description.disk_files.len());
    match description.disk_files.first() {
        Some(name) if description.chunk_bytes.is_some() => Err(piece::in_archive("ova", name)),
        _ if systems > 1 => Err(Refusal::Archive {
            what: format!("ova archive describes {systems} VMs"),
            advice: "Export each VM separately, or unpack the archive and import each disk",
        }),
        _ if disks > MAX_DISKS => Err(Refusal::Archive {
            what: format!("ova archive has {disks} disks, and the limit is {MAX_DISKS}"),
            advice: "Unpack it, and import each disk",
        }),
        _ => Ok(()),
    }
}

/// A reference is a URL, so an exporter may have escaped the characters of its file's name.
fn decoded(name: &str) -> String {
    let mut parts = name.split('%');
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        match part.get(..2).and_then(|hex| u8::from_str_radix(hex, 16).ok()) {
            Some(byte) => bytes.extend([byte].iter().chain(&part.as_bytes()[2..])),
            None => bytes.extend(b"%".iter().chain(part.as_bytes())),
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}
