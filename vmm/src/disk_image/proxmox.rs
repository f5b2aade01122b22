//! Reads the configuration of a Proxmox VM. Names from it end up in commands, so only plain ones are kept.

use std::collections::BTreeMap;

use holm_model::port::Mac;

const DISK_BUSES: [&str; 4] = ["ide", "sata", "scsi", "virtio"];
/// The prefixes of the keys of devices that Holm does not give to the VM.
const OTHER_DEVICES: [&str; 4] = ["hostpci", "usb", "tpmstate", "virtiofs"];
const DEFAULT_MEMORY_MIB: u64 = 512;

pub(super) struct Config<'a>(BTreeMap<&'a str, &'a str>);

/// A network interface of the VM.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Interface {
    /// The bridge, followed by `-vlanN` for a tagged interface.
    pub network: String,
    pub mac: Mac,
}

impl<'a> Config<'a> {
    pub fn parse(text: &'a str) -> Self {
        // The sections describe snapshots and pending changes.
        let lines =
            text.lines().take_while(|line| !line.starts_with('[')).filter(|line| !line.starts_with('#'));
        let pairs =
            lines.filter_map(|line| line.split_once(':')).map(|(key, value)| (key.trim(), value.trim()));
        Self(pairs.collect())
    }

    pub fn name(&self) -> Option<&'a str> {
        self.0.get("name").copied().filter(|name| holm_model::limits::name("name", name).is_ok())
    }

    pub fn vcpus(&self) -> u32 {
        let number = |key: &str| self.0.get(key)?.parse::<u32>().ok().filter(|number| *number > 0);
        number("vcpus")
            .unwrap_or_else(|| number("cores").unwrap_or(1).saturating_mul(number("sockets").unwrap_or(1)))
    }

    pub fn memory_mib(&self) -> u64 {
        let value = self.0.get("memory").map(|value| option(value, "current").unwrap_or(value));
        value.and_then(|value| value.parse().ok()).unwrap_or(DEFAULT_MEMORY_MIB)
    }

    /// The types are `wxp`, `w2k8`, `win11` and so on.
    pub fn is_windows(&self) -> bool {
        self.0.get("ostype").is_some_and(|kind| kind.starts_with('w'))
    }

    /// The devices in the order in which the VM tries to boot them.
    pub fn boot_order(&self) -> Vec<&'a str> {
        let order = self.0.get("boot").and_then(|boot| option(boot, "order"));
        order.into_iter().flat_map(|order| order.split(';')).chain(self.0.get("bootdisk").copied()).collect()
    }

    pub fn interfaces(&self) -> Vec<Interface> {
        let is_plain = |name: &&str| holm_model::limits::name("name", name).is_ok();
        let interface = |(key, value): (&str, &str)| {
            let mac = value.split(',').find_map(|part| part.split_once('=')?.1.parse().ok())?;
            let bridge = option(value, "bridge").filter(is_plain).unwrap_or(key);
            let vlan = option(value, "tag").and_then(|tag| tag.parse::<u16>().ok());
            Some(Interface {
                network: vlan.map_or(bridge.to_owned(), |vlan| format!("{bridge}-vlan{vlan}")),
                mac,
            })
        };
        self.numbered(&["net"]).into_iter().filter_map(interface).collect()
    }

    /// The keys of the VM's disks, without CD drives.
    pub fn disks(&self) -> Vec<&'a str> {
        let disks = self
            .numbered(&DISK_BUSES)
            .into_iter()
            .filter(|(_, value)| option(value, "media") != Some("cdrom"));
        disks.map(|(key, _)| key).collect()
    }

    pub fn other_devices(&self) -> Vec<&'a str> {
        self.numbered(&OTHER_DEVICES).into_iter().map(|(key, _)| key).collect()
    }

    /// The entries whose key is one of the prefixes and a number, in the order of the numbers.
    fn numbered(&self, prefixes: &[&str]) -> Vec<(&'a str, &'a str)> {
        let position = |key: &str| {
            (0..)
                .zip(prefixes)
                .find_map(|(kind, prefix)| Some((kind, key.strip_prefix(prefix)?.parse::<u8>().ok()?)))
        };
        let entries: BTreeMap<(u8, u8), _> =
            self.0.iter().filter_map(|(key, value)| Some((position(key)?, (*key, *value)))).collect();
        entries.into_values().collect()
    }
}

/// The value of `name` in a list such as `virtio=BC:24:11:00:00:01,bridge=vmbr0`.
fn option<'a>(list: &'a str, name: &str) -> Option<&'a str> {
    list.split(',').find_map(|part| part.strip_prefix(name)?.strip_prefix('='))
}
