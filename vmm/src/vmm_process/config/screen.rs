//! The two vfio-user devices of a screen. A VM with USB devices of the host can have only the controller.

use std::path::{Path, PathBuf};

use holm_screen::process::{DISPLAY_SOCKET, USB_SOCKET};
use serde::{Deserialize, Serialize};

use super::VmConfig;
use crate::vmm_process::disks;

/// The last slots leave the addresses of all other devices, and so the names of the guest's interfaces, unchanged.
const DISPLAY_SLOT: u8 = 30;
/// A run begins with the first. The others replace a controller that the guest has not released yet.
pub const USB_SLOTS: [u8; 4] = [31, 29, 28, 27];
pub const USB_PREFIX: &str = "usb-";
const DISPLAY_ID: &str = "display";

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct UserDevice {
    socket: PathBuf,
    id: String,
    pci_device_id: u8,
}

impl UserDevice {
    pub fn display(run_dir: &Path) -> Self {
        Self { socket: run_dir.join(DISPLAY_SOCKET), id: DISPLAY_ID.to_owned(), pci_device_id: DISPLAY_SLOT }
    }

    pub fn usb(run_dir: &Path, slot: u8) -> Self {
        Self { socket: run_dir.join(USB_SOCKET), id: format!("{USB_PREFIX}{slot}"), pci_device_id: slot }
    }
}

impl VmConfig {
    /// This configuration with a screen, whose CD drives replace the disks of the ISOs.
    pub fn with_screen(&self, run_dir: &Path) -> Result<Self, String> {
        let mut config = self.clone();
        config.disks.retain(|disk| !disks::ISOS.contains(&disk.id.as_str()));
        let mut config = config.with_usb_controller(run_dir)?;
        config.user_devices.insert(0, UserDevice::display(run_dir));
        Ok(config)
    }

    pub fn with_usb_controller(&self, run_dir: &Path) -> Result<Self, String> {
        let mut config = self.clone();
        let optional = usize::from(self.balloon.is_some()) + usize::from(self.vsock.is_some());
        // The host bridge and the source of random numbers take two slots.
        if 2 + optional + config.disks.len() + self.net.len() + self.devices.len() > usize::from(DISPLAY_SLOT)
        {
            return Err("the VM has too many devices. Detach a volume or an interface".to_owned());
        }
        // Memory that is added later is shared too.
        config.memory.shared = true;
        config.user_devices = vec![UserDevice::usb(run_dir, USB_SLOTS[0])];
        Ok(config)
    }

    pub fn has_display(&self) -> bool {
        self.user_devices.iter().any(|device| device.id == DISPLAY_ID)
    }

    /// The sockets that the VMM connects to. There are none without a USB controller.
    pub fn screen_sockets(&self) -> Vec<PathBuf> {
        self.user_devices.iter().map(|device| device.socket.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{spec, volume};
    use super::super::vm_config;
    use super::*;
    use crate::hypervisor::{Boot, DiskFormat};

    #[test]
    fn screen_replaces_the_disks_of_isos_if_it_has_slots() {
        let mut spec = spec(Boot::Disk { source: "/blank".into(), format: DiskFormat::Raw, kernel: None });
        (spec.extras.iso, spec.extras.second_iso) = (Some("/a".into()), Some("/b".into()));
        (spec.extras.has_screen, spec.extras.needs_boot_helper) = (true, true);
        let ids = |config: &VmConfig| Vec::from_iter(config.disks.iter().map(|disk| disk.id.clone()));
        let dir = Path::new("/vm");
        let plain = vm_config(&spec, dir, None, None, false);
        assert_eq!(ids(&plain), ["root", "boot-helper", "iso", "second-iso"]);
        let text = serde_json::to_string(&plain).unwrap();
        assert!(text.contains(r#""shared":false"#) && !text.contains("user_devices"), "{text}");
        assert_eq!(ids(&plain.with_screen(dir).unwrap()), ["root", "boot-helper"]);

        for (volumes, fits) in [(26, true), (27, false)] {
            spec.volumes = vec![volume("/dev/sdb"); volumes];
            assert_eq!(vm_config(&spec, dir, None, None, false).with_screen(dir).is_ok(), fits);
        }
    }
}
