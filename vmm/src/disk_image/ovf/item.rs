//! The hardware items of an OVF description in one deployment size.

use std::collections::BTreeMap;

use super::applies;
use crate::disk_image::machine::{Machine, Omission};
use crate::disk_image::xml::Element;

/// The values of `ResourceType` in the schema `CIM_ResourceAllocationSettingData`.
pub const PROCESSOR: u32 = 3;
pub const MEMORY: u32 = 4;
pub const IDE_CONTROLLER: u32 = 5;
pub const SCSI_CONTROLLER: u32 = 6;
pub const ETHERNET: u32 = 10;
pub const CD_DRIVE: u32 = 15;
pub const DVD_DRIVE: u32 = 16;
pub const DISK_DRIVE: u32 = 17;
pub const OTHER_STORAGE: u32 = 20;
pub const LOGICAL_DISK: u32 = 31;

/// The children that only identify an item, or that Holm reads.
const KNOWN: [&str; 16] = [
    "Address",
    "AddressOnParent",
    "AllocationUnits",
    "AutomaticAllocation",
    "BusNumber",
    "Caption",
    "Connection",
    "Description",
    "ElementName",
    "HostResource",
    "InstanceID",
    "InstanceId",
    "Parent",
    "ResourceSubType",
    "ResourceType",
    "VirtualQuantity",
];

/// One device. The values in its first element override those in the later ones.
pub struct Item<'a>(Vec<&'a Element<'a>>);

pub fn is_item(element: &Element<'_>) -> bool {
    matches!(element.name, "Item" | "StorageItem" | "EthernetPortItem")
}

/// The items of `size`. The others are named as left out.
pub fn select<'a>(section: &'a Element<'a>, size: Option<&str>, machine: &mut Machine) -> Vec<Item<'a>> {
    let (mut items, mut places) = (Vec::<Item<'a>>::new(), BTreeMap::<_, usize>::new());
    for element in section.children.iter().filter(|it| is_item(it)) {
        let item = Item::of(element);
        if let Some(bound @ ("min" | "max")) = element.attribute("bound") {
            machine.omit(Omission::Setting, format!("the {bound}imum {}", item.label()));
        } else if !applies(element, size) {
            machine.omit(Omission::OtherSize, item.label());
        } else {
            let id = item.id().filter(|_| !matches!(item.kind(), Some(PROCESSOR | MEMORY)));
            let key = (item.kind(), id);
            // The element of a size refines a general one with the same id.
            let has_key = id.is_some() || matches!(item.kind(), Some(PROCESSOR | MEMORY));
            match places.get(&key).filter(|_| has_key).map(|at| &mut items[*at]) {
                Some(general) if item.is_of_a_size() => {
                    machine.omit(Omission::OtherSize, general.label());
                    general.0.insert(0, element);
                }
                Some(specific) if specific.is_of_a_size() => {
                    machine.omit(Omission::OtherSize, item.label());
                    specific.0.push(element);
                }
                _ => {
                    places.insert(key, items.len());
                    items.push(item);
                }
            }
        }
    }
    items
}

/// Names all hardware at any depth in `element`.
pub fn omit_all(element: &Element<'_>, why: Omission, machine: &mut Machine) {
    let items = element.find_all(&is_item).into_iter().map(Item::of);
    items.filter(|item| item.get("ResourceType").is_some()).for_each(|item| machine.omit(why, item.label()));
}

impl<'a> Item<'a> {
    pub fn of(element: &'a Element<'a>) -> Self {
        Self(vec![element])
    }

    pub fn get(&self, name: &str) -> Option<&'a str> {
        self.0.iter().find_map(|element| element.child_text(name))
    }

    pub fn kind(&self) -> Option<u32> {
        self.get("ResourceType")?.parse().ok()
    }

    pub fn id(&self) -> Option<&'a str> {
        self.get("InstanceID").or(self.get("InstanceId"))
    }

    /// The id in a reference such as `ovf:/disk/vmdisk1`.
    pub fn resource(&self) -> Option<&'a str> {
        self.get("HostResource")?.rsplit('/').next()
    }

    pub fn label(&self) -> String {
        let name = ["ElementName", "Caption", "Description"].into_iter().find_map(|name| self.get(name));
        let unnamed = || format!("an item of type {}", self.get("ResourceType").unwrap_or("unknown"));
        let name = name.map_or_else(unnamed, str::to_owned);
        self.get("ResourceSubType").map(|subtype| format!("{name} ({subtype})")).unwrap_or(name)
    }

    /// Names the further settings of an item that is kept.
    pub fn omit_settings(&self, machine: &mut Machine) {
        let children = self.0.iter().flat_map(|element| &element.children);
        for child in children.filter(|child| !KNOWN.contains(&child.name)) {
            machine.omit(Omission::Setting, child.attribute("key").unwrap_or(child.name));
        }
    }

    fn is_of_a_size(&self) -> bool {
        self.0.iter().take(1).any(|element| element.attribute("configuration").is_some())
    }
}

/// VMware writes `byte * 2^20`, and VirtualBox writes `MegaBytes`.
pub fn unit_bytes(unit: &str) -> Option<u64> {
    match unit.replace(' ', "").to_ascii_lowercase().as_str() {
        "byte" | "bytes" => Some(1),
        "kilobytes" | "kb" => Some(1 << 10),
        "megabytes" | "mb" => Some(1 << 20),
        "gigabytes" | "gb" => Some(1 << 30),
        other => 1_u64.checked_shl(other.strip_prefix("byte*2^")?.parse().ok()?),
    }
}
