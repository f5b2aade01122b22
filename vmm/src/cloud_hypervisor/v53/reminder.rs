//! Makes a guest notice a request to release a device that it missed while it was booting.
//!
//! Cloud Hypervisor v53 refuses a second `vm.remove-device`. It keeps the first request until the guest reads it, and the guest reads
//! all requests at each hot-plug interrupt. So a reminder adds an empty disk and removes it at once.

use std::io;
use std::path::PathBuf;

use crate::cloud_hypervisor::hotplug::{Guest, Setback};
use crate::confinement;
use crate::durable::{self, Sync};
use crate::hypervisor::Error;
use crate::vm_dir::VmDir;
use crate::vm_files::io_error;
use crate::vmm_process::disks::Disk;
use crate::vmm_process::info::Info;

/// The beginning of the device id of every reminder.
const PREFIX: &str = "reminder-";
/// Each reminder holds a PCI slot until the guest reads it. With the agent's pauses, this many cover a boot of five minutes.
const UNREAD_MAX: usize = 8;
/// The ids of the devices that the guest has kept although it has read a reminder.
const KEPT: &str = "kept-devices.json";

pub fn is_reminder(device: &str) -> bool {
    device.starts_with(PREFIX)
}

/// An unused id for the next reminder. None if too many are unread.
fn next_id(devices: &[String]) -> Option<String> {
    (0..UNREAD_MAX).map(|number| format!("{PREFIX}{number}")).find(|id| !devices.contains(id))
}

/// The files of the reminders of one VM.
pub struct Reminders {
    disk: PathBuf,
    kept: PathBuf,
}

impl Reminders {
    pub fn of(dir: &VmDir) -> Self {
        Self { disk: dir.file("reminder.raw"), kept: dir.file(KEPT) }
    }

    /// The id and the disk of the next reminder. None if the guest has already refused to release `leaving`, or reads no reminders.
    pub fn next(&self, devices: &[String], leaving: &[&String]) -> io::Result<Option<(String, Disk)>> {
        let kept: Vec<String> = durable::read_json(&self.kept).ok().flatten().unwrap_or_default();
        let Some(id) = next_id(devices).filter(|_| leaving.iter().any(|id| !kept.contains(id))) else {
            return Ok(None);
        };
        durable::replace(&self.disk, &[0; 4096], 0o444, Sync::No)?;
        Ok(Some((id.clone(), Disk::read_only(self.disk.clone(), id))))
    }

    /// Records the devices for which a reminder is useless. After a failure, the guest only gets another reminder.
    pub fn set_kept(&self, devices: &[&String]) {
        let _ = durable::write_json(&self.kept, &devices, Sync::No);
    }
}

impl Guest {
    /// Sends a reminder for the devices whose repeated removal was refused, if one is due.
    pub async fn remind(&self, info: &Info, refused: &[&String]) -> Result<bool, Setback> {
        let next = self.reminders.next(&info.devices, refused);
        let next = next.map_err(|error| {
            Error::Unknown(format!("cannot create a file in the VM's directory: {error}"))
        })?;
        let Some((id, disk)) = next else { return Ok(false) };
        confinement::grant(&disk.path, self.user, false)
            .map_err(io_error("cannot give the VM's group access to", &disk.path))?;
        // This fails if the guest has no free PCI slot, and the device then stays pending.
        if self.add_disk(&disk).await.is_err() {
            return Ok(false);
        }
        self.remove_device(&id).await.map(|()| true)
    }

    /// Removes a reminder that a killed daemon has left in the configuration.
    pub async fn withdraw_reminders(&self, info: &Info) {
        for id in info.devices.iter().filter(|id| is_reminder(id)) {
            // The call is refused for a reminder that was already removed.
            let _ = self.remove_device(id).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn guest_gets_at_most_eight_unread_reminders() {
        let mut devices = vec!["root".to_owned()];
        while let Some(id) = next_id(&devices) {
            devices.push(id);
        }
        assert_eq!(devices.iter().filter(|id| is_reminder(id)).count(), 8);
    }

    #[test]
    fn guest_that_has_refused_is_not_reminded_again() {
        let folder = tempfile::tempdir().unwrap();
        let (reminders, volume) = (Reminders::of(&VmDir::at(folder.path().into())), "volume-1".to_owned());
        assert!(reminders.next(&[], &[&volume]).unwrap().is_some());
        reminders.set_kept(&[&volume]);
        assert!(reminders.next(&[], &[&volume]).unwrap().is_none());
    }
}
