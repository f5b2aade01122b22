//! The disks and files of an OVF description, and their use by the VM's hardware.

use std::collections::BTreeMap;

use holm_model::limits::DISK_GIB_MAX;

use super::applies;
use super::item::unit_bytes;
use crate::disk_image::machine::{Drive, Machine, Omission, Role};
use crate::disk_image::xml::Element;

/// The most files, disks and drives that are read. These bound the work for a small description.
const COUNT_MAX: usize = 500;
const FILE_NAME_CHARS_MAX: usize = 1024;

pub struct Storage<'a> {
    /// The name of each file by its id.
    files: BTreeMap<&'a str, String>,
    disks: Vec<Disk<'a>>,
    /// The position in `disks` for each drive of the hardware. Several drives can have the same empty disk.
    drives: Vec<usize>,
    cds: Vec<String>,
}

struct Disk<'a> {
    id: Option<&'a str>,
    file: Option<String>,
    size_gib: Option<u64>,
    is_delta: bool,
}

impl<'a> Storage<'a> {
    pub fn read(document: &'a Element<'a>, size: Option<&str>, machine: &mut Machine) -> Self {
        let (files, disks) = (document.all_named("File"), document.all_named("Disk"));
        if files.len().max(disks.len()) > COUNT_MAX {
            machine.note(format!(
                "only the first {COUNT_MAX} files and disks of the OVA's description are read"
            ));
        }
        let file = |it: &'a Element<'a>| Some((it.attribute("id")?, file_name(it.attribute("href")?)));
        let files: BTreeMap<_, _> = files.into_iter().take(COUNT_MAX).filter_map(file).collect();
        let property = |it: &'a Element<'a>| {
            let of_size = it.children.iter().rfind(|value| value.name == "Value" && applies(value, size));
            Some((it.attribute("key")?, of_size.unwrap_or(it).attribute("value")?.parse().ok()?))
        };
        let properties = document.all_named("Property").into_iter().filter_map(property).collect();
        let disk = |it: &'a Element<'a>| Disk {
            id: it.attribute("diskId"),
            file: it.attribute("fileRef").map(|id| files.get(id).cloned().unwrap_or_else(|| file_name(id))),
            size_gib: size_gib(it, &properties),
            is_delta: it.attribute("parentRef").is_some(),
        };
        let disks = disks.into_iter().take(COUNT_MAX).map(disk).collect();
        Self { files, disks, drives: Vec::new(), cds: Vec::new() }
    }

    /// False if there is no such disk, or if it is empty and has no valid size.
    pub fn attach_disk(&mut self, id: Option<&str>, boots: bool) -> bool {
        let is_it = |disk: &Disk<'_>| id.is_some() && disk.id == id && disk.drive(Role::Disk).is_some();
        let Some(at) = self.disks.iter().position(is_it).filter(|_| self.drives.len() < COUNT_MAX) else {
            return false;
        };
        self.drives.insert(if boots { 0 } else { self.drives.len() }, at);
        true
    }

    /// False if the drive is empty.
    pub fn insert_cd(&mut self, id: Option<&str>) -> bool {
        let Some(name) = id.and_then(|id| self.files.get(id)).filter(|_| self.cds.len() < COUNT_MAX) else {
            return false;
        };
        self.cds.push(name.clone());
        true
    }

    /// Adds the disks in the order of the hardware, those that it does not include, and then the CDs.
    pub fn add_drives(&self, machine: &mut Machine) {
        machine.drives.extend(self.drives.iter().filter_map(|at| self.disks[*at].drive(Role::Disk)));
        // Without any item for a disk, the VM gets all of them.
        let role = if self.drives.is_empty() { Role::Disk } else { Role::Detached };
        for (_, disk) in self.disks.iter().enumerate().filter(|(at, _)| !self.drives.contains(at)) {
            match disk.drive(role).filter(|_| role == Role::Disk || disk.file.is_some()) {
                Some(drive) => machine.drives.push(drive),
                None => machine
                    .omit(Omission::Device, format!("the empty disk {}", disk.id.unwrap_or("without an id"))),
            }
        }
        machine.drives.extend(self.cds.iter().map(|name| Drive::File(Role::Cd, name.clone())));
    }

    pub fn file_names(&self) -> Vec<String> {
        self.files.values().cloned().collect()
    }

    pub fn delta(&self) -> Option<String> {
        let disk = self.disks.iter().find(|disk| disk.is_delta)?;
        Some(disk.file.clone().unwrap_or_else(|| file_name(disk.id.unwrap_or_default())))
    }
}

impl Disk<'_> {
    fn drive(&self, role: Role) -> Option<Drive> {
        let empty = self.size_gib.map(|size_gib| Drive::Empty { size_gib });
        self.file.clone().map(|name| Drive::File(role, name)).or(empty)
    }
}

/// The capacity can be the value of a property, as in `${size}`.
fn size_gib(disk: &Element<'_>, properties: &BTreeMap<&str, u64>) -> Option<u64> {
    let capacity = disk.attribute("capacity")?;
    let capacity = match capacity.strip_prefix("${").and_then(|rest| rest.strip_suffix('}')) {
        Some(key) => *properties.get(key)?,
        None => capacity.parse().ok()?,
    };
    let unit = disk.attribute("capacityAllocationUnits").or(disk.attribute("allocationUnits"));
    let bytes = capacity.checked_mul(unit.map_or(Some(1), unit_bytes)?)?;
    Some(bytes.div_ceil(1 << 30)).filter(|gib| (1..=DISK_GIB_MAX).contains(gib))
}

fn file_name(reference: &str) -> String {
    reference.rsplit('/').next().unwrap_or_default().chars().take(FILE_NAME_CHARS_MAX).collect()
}
