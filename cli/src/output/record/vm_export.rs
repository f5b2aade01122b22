//! The description of an exported VM. Other programs read it, so its fields change only in compatible ways.

use std::time::Duration;

use holm_api::Timestamp;
use holm_api::vm::Smbios;
use serde::Serialize;
use uuid::Uuid;

use super::Record;
use crate::output::text::{Now, bytes, short};

/// A complete export.
#[derive(Clone, Debug, Serialize)]
pub struct ExportedVm {
    pub directory: String,
    #[serde(flatten)]
    pub description: Description,
}

/// The settings that another hypervisor needs. They contain no secrets.
#[derive(Clone, Debug, Serialize)]
pub struct Description {
    pub name: String,
    pub id: Uuid,
    pub taken_at: Timestamp,
    pub was_on: bool,
    pub paused_ms: u64,
    /// Whether the guest's agent had frozen its file systems.
    pub frozen: bool,
    pub architecture: &'static str,
    /// The image's property, such as `windows`.
    pub os_type: Option<String>,
    pub vcpus: u32,
    pub memory_mib: u64,
    pub boot: Boot,
    /// The root disk, followed by the local volumes.
    pub disks: Vec<Disk>,
    /// The names of the volumes whose data is not in the export.
    pub shared_volumes: Vec<String>,
    /// In the order in which the guest sees them.
    pub interfaces: Vec<Interface>,
    pub smbios: Smbios,
    /// Null if the guest has no seed.
    pub cloud_init: Option<CloudInit>,
    pub not_included: Vec<String>,
}

#[derive(Clone, Debug, Serialize)]
#[serde(tag = "method", rename_all = "kebab-case")]
pub enum Boot {
    /// Without Secure Boot, from `EFI/BOOT/BOOTX64.EFI`.
    Uefi,
    /// The disk has GRUB 2 for a BIOS, or a UEFI loader at another path.
    #[serde(rename = "boot-helper")]
    Helper,
    /// Without firmware. A file's name is null if the export does not have the file.
    Kernel { kernel: Option<String>, initramfs: Option<String>, cmdline: Option<String> },
}

#[derive(Clone, Debug, Serialize)]
pub struct Disk {
    pub file: String,
    pub format: &'static str,
    pub bus: &'static str,
    pub size_bytes: u64,
    /// The name of the volume, and the serial number by which the guest finds it. Null for the root disk.
    pub volume: Option<String>,
    pub serial: Option<String>,
}

#[derive(Clone, Debug, Serialize)]
pub struct Interface {
    pub model: &'static str,
    pub mac: String,
    pub network: String,
    pub ip: Option<String>,
    pub ip6: Option<String>,
}

#[derive(Clone, Debug, Serialize)]
pub struct CloudInit {
    /// With another id, cloud-init sets the guest up again.
    pub instance_id: Uuid,
}

impl ExportedVm {
    /// The result for people.
    pub fn summary(&self) -> String {
        let Description { name, was_on, paused_ms, frozen, disks, not_included, .. } = &self.description;
        let mut lines = vec![format!("VM {name} exported to {}", self.directory)];
        lines.extend(disks.iter().map(|disk| format!("  {} ({})", disk.file, bytes(disk.size_bytes))));
        if *was_on {
            let state = match frozen {
                true => "Its file systems were frozen",
                false => "It will boot from these disks as after a power cut",
            };
            lines.push(format!(
                "The guest was paused for {}. {state}.",
                short(Duration::from_millis(*paused_ms))
            ));
        }
        if !not_included.is_empty() {
            lines.push("Not included:".to_owned());
            lines.extend(not_included.iter().map(|part| format!("  {part}")));
        }
        lines.push(
            "description.json has the boot method, the MAC addresses and the other settings.".to_owned(),
        );
        lines.join("\n")
    }
}

impl Record for ExportedVm {
    const COLUMNS: &'static [&'static str] = &["VM", "DIRECTORY"];

    fn name(&self) -> String {
        self.directory.clone()
    }

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.description.name.clone(), self.directory.clone()]
    }

    fn detail(&self, _: Now) -> String {
        format!("{}\n", self.summary())
    }
}
