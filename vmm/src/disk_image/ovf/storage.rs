//! The disks and files of an OVF description, and their use by the VM's hardware.

use std::collections::BTreeMap;

use holm_model::limits::DISK_GIB_MAX;

use super::applies;
use super::item::unit_bytes;
use crate::disk_image::machine::{Drive, Machine, Omission, Role};
use crate::disk_image::xml::Element;

pub struct Storage<'a> {
    /// The reference of each file by its id.
    files: BTreeMap<&'a str, &'a str>,
    disks: Vec<&'a Element<'a>>,
    /// Whether the hardware includes the disk with this id.
    is_attached: BTreeMap<&'a str, bool>,
    /// The values of the properties, which can give the size of a disk.
    properties: BTreeMap<&'a str, &'a str>,
    boot_disk: Option<String>,
    cds: Vec<String>,
}

impl<'a> Storage<'a> {
    pub fn read(document: &'a Element<'a>, size: Option<&str>) -> Self {
        let file = |it: &'a Element<'a>| it.attribute("id").zip(it.attribute("href"));
        let property = |it: &'a Element<'a>| {
            let of_size = it.children.iter().rfind(|value| value.name == "Value" && applies(value, size));
            it.attribute("key").zip(of_size.unwrap_or(it).attribute("value"))
        };
        let disks = document.all_named("Disk");
        Self {
            files: document.all_named("File").into_iter().filter_map(file).collect(),
            is_attached: disks.iter().filter_map(|disk| Some((disk.attribute("diskId")?, false))).collect(),
            disks,
            properties: document.all_named("Property").into_iter().filter_map(property).collect(),
            boot_disk: None,
            cds: Vec::new(),
        }
    }

    /// False if there is no such disk.
    pub fn attach_disk(&mut self, id: Option<&str>, boots: bool) -> bool {
        let Some(is_attached) = id.and_then(|id| self.is_attached.get_mut(id)) else { return false };
        *is_attached = true;
        if boots {
            self.boot_disk = id.map(str::to_owned);
        }
        true
    }

    /// False if the drive is empty.
    pub fn insert_cd(&mut self, id: Option<&str>) -> bool {
        let Some(reference) = id.and_then(|id| self.files.get(id)) else { return false };
        self.cds.push(file_name(reference));
        true
    }

    /// Adds the boot disk, the other disks in the order of the description, and then the CDs.
    pub fn add_drives(&self, machine: &mut Machine) {
        // Without any item for a disk, the VM gets all of them.
        let has_items = self.is_attached.values().any(|it| *it);
        let is_attached = |id: Option<&str>| !has_items || id.is_some_and(|id| self.is_attached[id]);
        let mut disks = self.disks.clone();
        disks.sort_by_key(|disk| {
            self.boot_disk.is_none() || disk.attribute("diskId") != self.boot_disk.as_deref()
        });
        for disk in disks {
            let id = disk.attribute("diskId");
            let label = format!("the empty disk {}", id.unwrap_or("without an id"));
            match (self.file_of(disk), is_attached(id), self.size_gib(disk)) {
                (Some(name), true, _) => machine.drives.push(Drive::File(Role::Disk, name)),
                (Some(name), false, _) => machine.drives.push(Drive::File(Role::Detached, name)),
                (None, true, Some(size_gib)) => machine.drives.push(Drive::Empty { size_gib }),
                (None, true, None) => {
                    machine.omit(Omission::Device, format!("{label}, which has no valid size"))
                }
                (None, false, _) => machine.omit(Omission::OtherSize, label),
            }
        }
        machine.drives.extend(self.cds.iter().map(|name| Drive::File(Role::Cd, name.clone())));
    }

    pub fn file_names(&self) -> Vec<String> {
        self.files.values().map(|reference| file_name(reference)).collect()
    }

    pub fn delta(&self) -> Option<String> {
        let disk = self.disks.iter().find(|disk| disk.attribute("parentRef").is_some())?;
        Some(self.file_of(disk).unwrap_or_else(|| disk.attribute("diskId").unwrap_or_default().to_owned()))
    }

    fn file_of(&self, disk: &Element<'_>) -> Option<String> {
        disk.attribute("fileRef").map(|id| file_name(self.files.get(id).copied().unwrap_or(id)))
    }

    fn size_gib(&self, disk: &Element<'_>) -> Option<u64> {
        let capacity = disk.attribute("capacity")?;
        let capacity = match capacity.strip_prefix("${").and_then(|rest| rest.strip_suffix('}')) {
            Some(key) => self.properties.get(key)?,
            None => capacity,
        };
        let unit = disk.attribute("capacityAllocationUnits").or(disk.attribute("allocationUnits"));
        let bytes = capacity.parse::<u64>().ok()?.checked_mul(unit.map_or(Some(1), unit_bytes)?)?;
        Some(bytes.div_ceil(1 << 30)).filter(|gib| (1..=DISK_GIB_MAX).contains(gib))
    }
}

fn file_name(reference: &str) -> String {
    reference.rsplit('/').next().unwrap_or_default().to_owned()
}
