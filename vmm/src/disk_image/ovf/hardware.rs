//! Puts each hardware item of an OVF description into the machine, or names it as left out.

use std::collections::BTreeMap;

use holm_model::names::proposal;
use holm_model::port::Mac;
use uuid::Uuid;

use super::item::{self, Item};
use super::storage::Storage;
use super::{is_true, kind};
use crate::disk_image::machine::{Interface, Machine, Omission};
use crate::disk_image::xml::Element;

pub fn read(
    system: &Element<'_>,
    section: &Element<'_>,
    size: Option<&str>,
    storage: &mut Storage<'_>,
    machine: &mut Machine,
) {
    machine.interfaces = Some(Vec::new());
    read_items(system, section, size, storage, machine);
    let is_setting = |it: &&Element<'_>| !item::is_item(it) && !matches!(it.name, "Info" | "System");
    for setting in section.children.iter().filter(is_setting) {
        match setting.attribute("key").unwrap_or(setting.name) {
            key @ ("uuid" | "uuid.bios") => {
                read_identity(key, setting.attribute("value").unwrap_or_default(), machine)
            }
            key => machine.omit(Omission::Setting, key),
        }
    }
}

/// VMware puts the bytes into the guest's table in this order, and repeats them in the serial number.
fn read_identity(key: &str, text: &str, machine: &mut Machine) {
    let Ok(uuid) = Uuid::parse_str(&text.replace([' ', '-'], "")) else {
        return machine.omit(Omission::Identity, key);
    };
    let spaced = |bytes: &[u8]| Vec::from_iter(bytes.iter().map(|byte| format!("{byte:02x}"))).join(" ");
    let (first, second) = uuid.as_bytes().split_at(8);
    machine.set_identity("uuid", Some(Uuid::from_bytes_le(uuid.into_bytes()).to_string()), key);
    machine.set_identity("serial", Some(format!("VMware-{}-{}", spaced(first), spaced(second))), key);
}

pub fn read_items(
    system: &Element<'_>,
    section: &Element<'_>,
    size: Option<&str>,
    storage: &mut Storage<'_>,
    machine: &mut Machine,
) {
    let is_disk_order =
        |it: &&Element<'_>| kind(it) == "BootOrderSection" && it.attribute("type") == Some("disk");
    let boot_item = system.children.iter().find(is_disk_order).and_then(|it| it.attribute("instanceId"));
    // VirtualBox has the addresses only in its own section, in the order of the items.
    let mut adapters =
        system.all_named("Adapter").into_iter().filter(|it| it.attribute("enabled").is_some_and(is_true));
    for item in in_order_of_addresses(item::select(section, size, machine)) {
        let is_kept = match item.kind() {
            Some(item::PROCESSOR) => {
                set_once(&mut machine.vcpus, quantity(&item).and_then(|n| n.try_into().ok()))
            }
            Some(item::MEMORY) => set_once(&mut machine.memory_mib, memory_mib(&item)),
            Some(item::ETHERNET) => {
                add_interface(&item, adapters.next(), machine);
                true
            }
            Some(item::DISK_DRIVE | item::LOGICAL_DISK) => {
                storage.attach_disk(item.resource(), boot_item.is_some() && item.id() == boot_item)
            }
            Some(item::CD_DRIVE | item::DVD_DRIVE) => storage.insert_cd(item.resource()),
            _ => false,
        };
        match is_kept {
            true => item.omit_settings(machine),
            false => machine.omit(omission(&item), item.label()),
        }
    }
}

/// Puts the disks last, ordered by their controller's bus number and their unit. The kinds of controllers keep the order of
/// their first disks.
fn in_order_of_addresses(items: Vec<Item<'_>>) -> Vec<Item<'_>> {
    let number = |item: &Item<'_>, name| item.get(name).and_then(|text| text.parse::<u32>().ok());
    let bus = |item: &Item<'_>| (item.kind(), number(item, "BusNumber").or(number(item, "Address")));
    let buses: BTreeMap<_, _> = items.iter().filter_map(|item| Some((item.id()?, bus(item)))).collect();
    let (mut kinds, mut keyed) = (BTreeMap::new(), Vec::new());
    for item in items {
        let address = matches!(item.kind(), Some(item::DISK_DRIVE | item::LOGICAL_DISK)).then(|| {
            let (kind, bus) = item.get("Parent").and_then(|id| buses.get(id).copied()).unwrap_or_default();
            let count = kinds.len();
            (*kinds.entry(kind).or_insert(count), bus, number(&item, "AddressOnParent").unwrap_or(u32::MAX))
        });
        keyed.push((address, item));
    }
    keyed.sort_by_key(|(address, _)| *address);
    keyed.into_iter().map(|(_, item)| item).collect()
}

fn set_once<T>(place: &mut Option<T>, value: Option<T>) -> bool {
    let is_set = place.is_none() && value.is_some();
    if is_set {
        *place = value;
    }
    is_set
}

fn quantity(item: &Item<'_>) -> Option<u64> {
    item.get("VirtualQuantity")?.parse().ok().filter(|quantity| *quantity > 0)
}

fn memory_mib(item: &Item<'_>) -> Option<u64> {
    let unit = item.get("AllocationUnits").map_or(Some(1 << 20), item::unit_bytes)?;
    Some(quantity(item)?.checked_mul(unit)?.div_ceil(1 << 20))
}

fn omission(item: &Item<'_>) -> Omission {
    let subtype = item.get("ResourceSubType").unwrap_or_default().to_ascii_lowercase();
    match item.kind() {
        _ if subtype.contains("tpm") => Omission::Tpm,
        Some(item::IDE_CONTROLLER | item::SCSI_CONTROLLER) => Omission::Controller,
        Some(item::OTHER_STORAGE) if !subtype.contains("nvdimm") => Omission::Controller,
        _ => Omission::Device,
    }
}

fn add_interface(item: &Item<'_>, adapter: Option<&Element<'_>>, machine: &mut Machine) {
    let (label, address) =
        (item.label(), item.get("Address").or(adapter.and_then(|it| it.attribute("MACAddress"))));
    let mac = address.and_then(parse_mac);
    if let Some(address) = address.filter(|_| mac.is_none()) {
        machine.omit(Omission::Setting, format!("the invalid MAC address {address} of {label}"));
    }
    let network = item.get("Connection").and_then(proposal).unwrap_or_else(|| "unnamed".to_owned());
    let switches = [item.get("AutomaticAllocation"), adapter.and_then(|it| it.attribute("cable"))];
    machine.add_interface(&label, Interface { network, mac }, switches.into_iter().flatten().all(is_true));
}

/// VirtualBox writes no separators.
fn parse_mac(text: &str) -> Option<Mac> {
    let digits: Vec<char> = text.chars().filter(|c| !matches!(c, ':' | '-' | '.')).collect();
    digits.chunks(2).map(String::from_iter).collect::<Vec<_>>().join(":").parse().ok()
}

/// A description can have the hardware for several hypervisors.
pub fn omit_alternative(section: &Element<'_>, machine: &mut Machine) {
    machine.omit(Omission::OtherSize, "a further VirtualHardwareSection");
    item::omit_all(section, Omission::OtherSize, machine);
}

/// VirtualBox repeats the hardware in its own format, with some devices that the items lack.
pub fn omit_virtualbox(section: &Element<'_>, machine: &mut Machine) {
    for part in section.all_named("Hardware").iter().flat_map(|hardware| &hardware.children) {
        match part.name {
            "TrustedPlatformModule" if part.attribute("type") != Some("None") => {
                machine.omit(Omission::Tpm, part.name);
            }
            "Network" => machine.omit(Omission::Setting, "VirtualBox's network modes"),
            name => machine.omit(Omission::Setting, format!("VirtualBox's {name}")),
        }
    }
}
