//! An archive of a whole VM, which is an .ova or a backup from Proxmox. Each of its disks and CDs becomes an image.

use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::Arc;

use holm_model::limits::VM_VOLUMES_MAX;

use super::machine::{Drive, Machine, Omission, Role};
use super::part::Part;
use super::tar_member::Member;
use super::{Refusal, proxmox, vma};

/// The largest number of disks in one archive.
pub const MAX_DISKS: usize = 16;
const BLANK: [u8; 4096] = [0; 4096];

/// The files of an archive, and the VM that it describes.
pub struct Appliance {
    /// The kind of archive, for messages.
    pub kind: &'static str,
    pub machine: Machine,
    /// The first one is the root disk.
    pub disks: Vec<ApplianceDisk>,
    /// The size of a root disk that begins empty.
    pub empty_root_gib: Option<u64>,
    /// The VM's further disks, in order.
    pub volumes: Vec<Volume>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Volume {
    /// The position in [`Appliance::disks`].
    Image(usize),
    Empty {
        size_gib: u64,
    },
}

/// One file of the archive. It stays readable after the archive is deleted.
pub struct ApplianceDisk {
    pub role: Role,
    source: Source,
}

pub(super) enum Source {
    Ova(Arc<Member>),
    Vma(vma::Disk),
    Blank,
}

impl ApplianceDisk {
    pub fn file_name(&self) -> &str {
        match &self.source {
            Source::Ova(member) => member.file_name(),
            Source::Vma(disk) => &disk.name,
            Source::Blank => "empty",
        }
    }

    /// Writes the disk as a file that can be imported.
    pub fn copy_to(&self, mut target: &mut dyn io::Write) -> io::Result<()> {
        match &self.source {
            Source::Ova(member) => member.copy_to(&mut target),
            Source::Vma(disk) => disk.write_to(target),
            Source::Blank => target.write_all(&BLANK),
        }
    }
}

impl Appliance {
    /// Joins the drives of `machine` with their files. Those that `find` lacks are named as missing.
    pub(super) fn new(
        kind: &'static str,
        mut machine: Machine,
        mut find: impl FnMut(&str) -> Option<Source>,
    ) -> Result<Self, Refusal> {
        let (mut disks, mut volumes) = (Vec::new(), Vec::new());
        for drive in std::mem::take(&mut machine.drives) {
            match drive {
                Drive::Empty { size_gib } => volumes.push(Volume::Empty { size_gib }),
                Drive::File(role, name) => match find(&name) {
                    Some(source) => {
                        volumes.extend((role != Role::Detached).then_some(Volume::Image(disks.len())));
                        disks.push(ApplianceDisk { role, source });
                    }
                    None => machine.omit(Omission::MissingFile, name),
                },
            }
        }
        if disks.len() > MAX_DISKS || disks.is_empty() && volumes.is_empty() {
            return Err(wrong_count(kind, disks.len()));
        }
        let mut appliance = Self { kind, machine, disks, empty_root_gib: None, volumes };
        appliance.choose_root();
        appliance.omit_surplus();
        Ok(appliance)
    }

    /// Moves the first disk with data to the front. Without one, the root disk is the first empty one.
    fn choose_root(&mut self) {
        let first = self.disks.iter().position(|disk| disk.role == Role::Disk);
        let root = first.unwrap_or_else(|| {
            self.machine.note(format!(
                "the {} has no disk with data for the VM, so its root disk is empty",
                self.kind
            ));
            self.disks.push(ApplianceDisk { role: Role::Disk, source: Source::Blank });
            self.disks.len() - 1
        });
        let is_root = |volume: &Volume| match volume {
            Volume::Image(at) => *at == root,
            Volume::Empty { .. } => first.is_none(),
        };
        if let Some(at) = self.volumes.iter().position(is_root) {
            match self.volumes.remove(at) {
                Volume::Empty { size_gib } => self.empty_root_gib = Some(size_gib),
                Volume::Image(_) if at > 0 => {
                    self.machine
                        .note("the VM's first disk was empty, so the first one with data takes its place");
                }
                Volume::Image(_) => {}
            }
        }
        self.disks[..=root].rotate_right(1);
        for volume in &mut self.volumes {
            if let Volume::Image(at) = volume
                && *at < root
            {
                *at += 1;
            }
        }
    }

    fn omit_surplus(&mut self) {
        for volume in self.volumes.split_off(VM_VOLUMES_MAX.min(self.volumes.len())) {
            let name = match volume {
                Volume::Image(at) => self.disks[at].file_name().to_owned(),
                Volume::Empty { size_gib } => format!("an empty disk of {size_gib} GiB"),
            };
            self.machine.omit(Omission::SurplusDisk, name);
        }
    }
}

fn wrong_count(kind: &str, count: usize) -> Refusal {
    match count {
        0 => Refusal::Archive {
            what: format!("{kind} contains no disk"),
            advice: "Export the VM with its disks. In Proxmox, turn on their option `Backup`",
        },
        _ => Refusal::Archive {
            what: format!("{kind} has {count} disks, and the limit is {MAX_DISKS}"),
            advice: "Unpack it with `tar` or `vma extract`, and import each disk",
        },
    }
}

/// Opens an unpacked backup from Proxmox, see [`PreparedDisk::is_vm_archive`](super::PreparedDisk::is_vm_archive).
pub fn open_vm_archive(path: &Path) -> Result<Appliance, Refusal> {
    let part = File::open(path).and_then(Part::whole).map_err(Refusal::io("cannot open the archive"))?;
    let vma::Archive { config, mut disks, other_files } = vma::open(&part)?;
    let mut machine = config.as_deref().map(proxmox::parse).unwrap_or_default();
    if config.is_none() {
        machine.note("the archive has no configuration, so the VM's size and interfaces are unknown");
    }
    other_files.iter().for_each(|name| machine.omit(Omission::File, name));
    for name in disks.iter().map(|disk| &disk.name) {
        let drive = Drive::File(Role::Disk, name.clone());
        // These hold the firmware's variables and the keys of the TPM.
        if name.starts_with("efidisk") || name.starts_with("tpmstate") {
            machine.omit(Omission::File, name);
        } else if !machine.drives.contains(&drive) {
            machine.drives.push(drive);
        }
    }
    let boot_disk = machine.drives.first().cloned();
    if let Some(Drive::File(_, name)) = boot_disk
        && disks.iter().all(|disk| disk.name != name)
    {
        let name = super::machine::printable(&name);
        machine.note(format!(
            "the VM's boot disk {name} is not in the archive, so another disk takes its place"
        ));
    }
    Appliance::new("vzdump archive", machine, |name| {
        let at = disks.iter().position(|disk| disk.name == name)?;
        Some(Source::Vma(disks.swap_remove(at)))
    })
}
