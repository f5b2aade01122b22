//! Reads the configuration of a Proxmox VM (`qm.conf(5)`). Names from it end up in commands, so only plain ones are kept.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine};
use holm_model::limits;

use super::machine::{Drive, Interface, Machine, Omission, Role};

const DISK_BUSES: [&str; 4] = ["ide", "sata", "scsi", "virtio"];
const DEVICES: [&str; 11] = [
    "audio", "efidisk", "hostpci", "ivshmem", "parallel", "rng", "serial", "usb", "vga", "virtiofs",
    "watchdog",
];
const CLOUD_INIT: [&str; 8] =
    ["cicustom", "cipassword", "citype", "ciupgrade", "ciuser", "nameserver", "searchdomain", "sshkeys"];
const DEFAULT_MEMORY_MIB: u64 = 512;

pub(super) fn parse(text: &str) -> Machine {
    let mut machine = Machine::default();
    (machine.interfaces, machine.memory_mib) = (Some(Vec::new()), Some(DEFAULT_MEMORY_MIB));
    let entries = entries(text, &mut machine);
    let value_of = |key: &str| entries.get(&(key, None)).map(|(_, value)| *value);
    let count = |key: &str| value_of(key)?.parse::<u32>().ok().filter(|count| *count > 0);
    let cores = count("cores").unwrap_or(1).saturating_mul(count("sockets").unwrap_or(1));
    machine.vcpus = Some(count("vcpus").unwrap_or(cores));
    for (&(stem, number), &(key, value)) in &entries {
        match (stem, number) {
            ("cores" | "sockets" | "vcpus", None) if count(key).is_some() => {}
            ("boot" | "bootdisk", None) => {}
            (_, Some(_)) if DISK_BUSES.contains(&stem) => read_drive(key, value, &mut machine),
            ("net", Some(_)) => read_interface(key, value, &mut machine),
            ("smbios", Some(1)) => read_identity(value, &mut machine),
            (_, None) if read_setting(key, value, &mut machine).is_some() => {}
            _ => omit(stem, key, value, &mut machine),
        }
    }
    let order = value_of("boot").and_then(|boot| option(boot, "order"));
    let order: Vec<_> =
        order.into_iter().flat_map(|order| order.split(';')).chain(value_of("bootdisk")).collect();
    let place =
        |drive: &Drive| order.iter().position(|key| matches!(drive, Drive::File(_, name) if name == key));
    machine.drives.sort_by_key(|drive| place(drive).unwrap_or(usize::MAX));
    machine
}

/// The key and the value of each line, under the key's stem and number, so that `net10` follows `net9`.
fn entries<'a>(text: &'a str, machine: &mut Machine) -> BTreeMap<(&'a str, Option<u32>), (&'a str, &'a str)> {
    let (mut entries, mut is_in_section) = (BTreeMap::new(), false);
    for line in text.trim_start_matches('\u{feff}').lines().map(str::trim).filter(|line| !line.is_empty()) {
        if line.starts_with('[') {
            // The sections describe snapshots and pending changes.
            machine.omit(Omission::Setting, format!("the section {line}"));
            is_in_section = true;
        } else if is_in_section || line.starts_with("#qmdump#") || line.starts_with("#vzdump#") {
            continue;
        } else if line.starts_with('#') {
            machine.omit(Omission::Setting, "the notes");
        } else if let Some((key, value)) = line.split_once(':') {
            let key = key.trim();
            let stem = key.trim_end_matches(|c: char| c.is_ascii_digit());
            let place = key[stem.len()..].parse().map_or((key, None), |number| (stem, Some(number)));
            entries.insert(place, (key, value.trim()));
        } else {
            machine.omit(Omission::Setting, "a line without a key");
        }
    }
    entries
}

/// None if the key is unknown, or its value is invalid.
fn read_setting(key: &str, value: &str, machine: &mut Machine) -> Option<()> {
    let plain = || limits::name("name", value).ok().map(|()| value);
    match key {
        "name" => machine.name = Some(plain()?.to_owned()),
        "arch" => machine.set_architecture(plain()?),
        "memory" => {
            machine.memory_mib = Some(main_option(value, "current")?.parse().ok().filter(|mib| *mib > 0)?);
            omit_options(key, value, &["current"], machine);
        }
        // The types are `wxp`, `w2k8`, `win11` and so on.
        "ostype" => machine.is_windows = value.starts_with('w'),
        "template" => machine.expects_seed = value == "1",
        "startup" => {
            machine.start_order = Some(main_option(value, "order")?.parse().ok()?);
            omit_options(key, value, &["order"], machine);
        }
        _ => return None,
    }
    Some(())
}

/// Values can be secrets, so only those of addresses are shown.
fn omit(stem: &str, key: &str, value: &str, machine: &mut Machine) {
    let is_fixed = |name| option(value, name).is_some_and(|ip| !matches!(ip, "dhcp" | "auto"));
    match stem {
        "ipconfig" if is_fixed("ip") || is_fixed("ip6") => {
            machine.omit(Omission::Address, format!("{key} ({value})"))
        }
        "tpmstate" => machine.omit(Omission::Tpm, key),
        "smbios" => machine.omit(Omission::Identity, key),
        "scsihw" => machine.omit(Omission::Controller, key),
        "unused" => machine.omit(Omission::MissingFile, key),
        _ if stem == "ipconfig" || CLOUD_INIT.contains(&stem) => machine.omit(Omission::CloudInit, key),
        _ if DEVICES.contains(&stem) => machine.omit(Omission::Device, key),
        _ => machine.omit(Omission::Setting, key),
    }
}

fn read_identity(list: &str, machine: &mut Machine) {
    let is_encoded = option(list, "base64") == Some("1");
    for (name, value) in options(list).filter(|(name, _)| *name != "base64") {
        let text = match is_encoded && name != "uuid" {
            true => BASE64_STANDARD.decode(value).ok().and_then(|bytes| String::from_utf8(bytes).ok()),
            false => Some(value.to_owned()),
        };
        machine.set_identity(name, text, &format!("{name} of smbios1"));
    }
}

fn read_drive(key: &str, value: &str, machine: &mut Machine) {
    let volume = main_option(value, "file").unwrap_or("none");
    match option(value, "media") {
        Some("cdrom") if volume.contains("cloudinit") => {
            machine.omit(Omission::CloudInit, format!("the drive {key}"))
        }
        Some("cdrom") => machine.omit(Omission::Device, format!("{key} (CD drive with {volume})")),
        _ => {
            machine.drives.push(Drive::File(Role::Disk, key.to_owned()));
            omit_options(key, value, &["file", "format", "media", "size"], machine);
        }
    }
}

fn read_interface(key: &str, value: &str, machine: &mut Machine) {
    // The address is the value of the model, as in `virtio=BC:24:11:00:00:01`, or of `macaddr`.
    let address = options(value).find_map(|(name, value)| Some((name, value.parse().ok()?)));
    let bridge = option(value, "bridge").filter(|name| limits::name("name", name).is_ok()).unwrap_or(key);
    let vlan = option(value, "tag").and_then(|tag| tag.parse::<u16>().ok());
    let network = vlan.map_or(bridge.to_owned(), |vlan| format!("{bridge}-vlan{vlan}"));
    let is_connected = !matches!(option(value, "link_down"), Some("1" | "on" | "yes" | "true"));
    let label = if is_connected { key.to_owned() } else { format!("{key} (link_down)") };
    machine.add_interface(&label, Interface { network, mac: address.map(|(_, mac)| mac) }, is_connected);
    let read = ["bridge", "link_down", "model", "tag", address.map_or("", |(name, _)| name)];
    omit_options(key, value, &read, machine);
}

fn omit_options(key: &str, value: &str, read: &[&str], machine: &mut Machine) {
    for (name, _) in options(value).filter(|(name, _)| !read.contains(name)) {
        machine.omit(Omission::Setting, format!("{name} of {key}"));
    }
}

/// The pairs in a list such as `virtio=BC:24:11:00:00:01,bridge=vmbr0`.
fn options(list: &str) -> impl Iterator<Item = (&str, &str)> {
    list.split(',').filter_map(|part| part.trim().split_once('='))
}

fn option<'a>(list: &'a str, name: &str) -> Option<&'a str> {
    options(list).find_map(|(key, value)| (key == name).then_some(value))
}

/// The option whose name can be omitted.
fn main_option<'a>(list: &'a str, name: &str) -> Option<&'a str> {
    option(list, name).or_else(|| list.split(',').map(str::trim).find(|part| !part.contains('=')))
}
