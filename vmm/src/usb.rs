//! The USB devices of this host, and the state of those that a guest should have.

mod host_use;
mod sysfs;
mod uevents;

use holm_model::usb::{Attachment, Controller, Selector};
use serde::{Deserialize, Serialize};

pub(crate) use self::host_use::open_use;
pub use self::sysfs::{FoundDevice, SYSFS, find, list};
pub use self::uevents::Uevents;

/// A named device, with the ports of this node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WantedDevice {
    pub name: String,
    pub selector: Selector,
}

/// The USB controller of a run. Shims send it to the daemons of later releases, so fields can only be added.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsbStatus {
    pub controller: Controller,
    /// The size of the display's ROM, if the run has a screen.
    pub rom_bytes: Option<u64>,
    pub devices: Vec<(WantedDevice, Attachment)>,
}

impl UsbStatus {
    /// Whether the run has been given exactly these devices.
    pub fn wants(&self, wanted: &[WantedDevice]) -> bool {
        self.devices.len() == wanted.len() && self.devices.iter().all(|(device, _)| wanted.contains(device))
    }
}
