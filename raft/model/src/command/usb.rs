//! Commands about the named USB devices.

use serde::{Deserialize, Serialize};

use crate::records::usb::Selector;
use crate::values::id::Revision;

/// Names a device, and gives it to the actor's project.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateUsbDevice {
    pub name: String,
    pub selector: Selector,
    pub is_optional: bool,
    /// Whether it replaces a device with this name, which stays with its VM.
    pub replaces: bool,
}

/// Refused while a VM has the device.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteUsbDevice {
    pub name: String,
    pub expected: Option<Revision>,
}
