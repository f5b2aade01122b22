//! Reads the hardware of a running guest from the response to `vm.info`.
//!
//! `vm.remove-device` deletes a device from the configuration at once. It stays in the device tree, and open, until
//! the guest releases it or resets.

use std::collections::BTreeMap;

use holm_model::VolumeId;
use holm_model::port::Mac;
use serde_json::Value;

use super::config::NET_PREFIX;
use super::{disks, workers};

/// The devices of a running guest.
#[derive(Debug, PartialEq, Eq)]
pub struct Info {
    pub vcpus: u32,
    pub memory_mib: u64,
    pub has_root: bool,
    /// Whether the guest was booted with limits for its disks, on this node or before a migration.
    pub has_disk_limits: bool,
    /// The ids of all devices that the guest can access.
    pub devices: Vec<String>,
    /// The volumes that the guest can access.
    pub volumes: Vec<VolumeId>,
    /// Those of `volumes` that the guest was asked to release.
    pub leaving: Vec<VolumeId>,
    /// Whether the guest has volumes that cannot be identified, because an earlier release started it before it migrated.
    pub has_numbered_volumes: bool,
    /// The network interfaces that the guest may keep.
    pub interfaces: Vec<Interface>,
    /// The device ids of the interfaces that the guest was asked to release. The VMM no longer reports their details.
    pub leaving_interfaces: Vec<String>,
    /// The PCI slots, by device id.
    pub slots: BTreeMap<String, u8>,
    /// The names of the threads that serve the disks and interfaces while the guest uses all their queues.
    pub workers: Vec<String>,
}

/// A network interface in the configuration of a running guest.
#[derive(Debug, PartialEq, Eq)]
pub struct Interface {
    pub id: String,
    pub mac: Mac,
    pub tap: String,
}

impl Interface {
    fn parse(net: &Value) -> Option<Self> {
        let text = |field: &str| net[field].as_str().map(str::to_owned);
        Some(Self { id: text("id")?, mac: text("mac")?.parse().ok()?, tap: text("tap")? })
    }
}

impl Info {
    /// Returns `None` if the response does not describe a running guest.
    pub fn parse(body: &str) -> Option<Self> {
        let info: Value = serde_json::from_str(body).ok()?;
        let (config, devices) = (&info["config"], info["device_tree"].as_object()?);
        let configured = config["disks"].as_array().map(Vec::as_slice).unwrap_or_default();
        let is_configured = |id: VolumeId| configured.iter().any(|disk| disk["id"] == disks::device_id(id));
        let volumes: Vec<_> = devices.keys().filter_map(|id| disks::volume_of(id)).collect();
        let nets = config["net"].as_array().into_iter().flatten();
        let interfaces: Vec<_> = nets.filter_map(Interface::parse).collect();
        let is_leaving =
            |id: &&String| id.starts_with(NET_PREFIX) && interfaces.iter().all(|net| net.id != **id);
        // An address has the form 0000:00:SLOT.0. That of a virtio device is stored in its parent.
        let slot = |(id, node): (&String, &Value)| {
            let node = node["parent"].as_str().and_then(|parent| devices.get(parent)).unwrap_or(node);
            Some((id.clone(), u8::from_str_radix(node["pci_bdf"].as_str()?.get(8..10)?, 16).ok()?))
        };
        Some(Self {
            slots: devices.iter().filter_map(slot).collect(),
            workers: workers::configured(config),
            leaving_interfaces: devices.keys().filter(is_leaving).cloned().collect(),
            interfaces,
            vcpus: config["cpus"]["boot_vcpus"].as_u64()?.try_into().ok()?,
            memory_mib: config["memory"]["size"].as_u64()? >> 20,
            devices: devices.keys().cloned().collect(),
            has_root: devices.contains_key(disks::ROOT),
            has_disk_limits: config["rate_limit_groups"].as_array().is_some_and(|groups| !groups.is_empty()),
            leaving: volumes.iter().copied().filter(|id| !is_configured(*id)).collect(),
            has_numbered_volumes: devices.keys().any(|id| disks::is_numbered_volume(id)),
            volumes,
        })
    }

    /// The ids of all devices that the guest was asked to release and still has.
    pub fn leaving_devices(&self) -> Vec<String> {
        let volumes = self.leaving.iter().map(|id| disks::device_id(*id));
        volumes.chain(self.leaving_interfaces.iter().cloned()).collect()
    }
}
