//! Reads the hardware of a running guest from the response to `vm.info`.
//!
//! `vm.remove-device` deletes a disk from the configuration at once. The disk stays in the device tree, and open, until
//! the guest releases it or resets.

use holm_model::VolumeId;
use serde_json::Value;

use super::disks;

/// The devices of a running guest.
#[derive(Debug, PartialEq, Eq)]
pub struct Info {
    pub vcpus: u32,
    pub memory_mib: u64,
    pub has_root: bool,
    /// The volumes that the guest can access.
    pub volumes: Vec<VolumeId>,
    /// Those of `volumes` that the guest was asked to release.
    pub leaving: Vec<VolumeId>,
    /// Whether the guest has volumes that cannot be identified, because an earlier release started it before it migrated.
    pub has_numbered_volumes: bool,
}

impl Info {
    /// Returns `None` if the response does not describe a running guest.
    pub fn parse(body: &str) -> Option<Self> {
        let info: Value = serde_json::from_str(body).ok()?;
        let (config, devices) = (&info["config"], info["device_tree"].as_object()?);
        let configured = config["disks"].as_array().map(Vec::as_slice).unwrap_or_default();
        let is_configured = |id: VolumeId| configured.iter().any(|disk| disk["id"] == disks::device_id(id));
        let volumes: Vec<_> = devices.keys().filter_map(|id| disks::volume_of(id)).collect();
        Some(Self {
            vcpus: config["cpus"]["boot_vcpus"].as_u64()?.try_into().ok()?,
            memory_mib: config["memory"]["size"].as_u64()? >> 20,
            has_root: devices.contains_key(disks::ROOT),
            leaving: volumes.iter().copied().filter(|id| !is_configured(*id)).collect(),
            has_numbered_volumes: devices.keys().any(|id| disks::is_numbered_volume(id)),
            volumes,
        })
    }
}
