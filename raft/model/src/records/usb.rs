//! The USB devices that administrators have named, and those that the nodes have found.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::values::id::{Epoch, Revision, Timestamp, VmId};
use crate::values::message::Message;
use crate::values::reply::Reason;
use crate::values::{codes, limits};

/// The free ports of a guest's controller.
pub const VM_DEVICES_MAX: usize = 8;
pub const NAMED_DEVICES_MAX: usize = 1_000;
pub const PLUGGED_DEVICES_MAX: usize = 128;
/// The longest text that a device can describe itself with.
pub const TEXT_BYTES_MAX: usize = 126;
const PORTS_MAX: usize = 8;
const PORT_BYTES_MAX: usize = 64;

/// A named device. Its name is unique in the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsbDevice {
    pub name: String,
    /// The project whose VMs can have it.
    pub project: String,
    pub selector: Selector,
    /// Whether its absence is no problem.
    pub is_optional: bool,
    pub created_at: Timestamp,
    pub revision: Revision,
}

/// A device matches if it meets all criteria that are set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Selector {
    /// The vendor and the product, such as `04b8:0e15`.
    pub id: Option<String>,
    pub serial: Option<String>,
    /// Each is `PORT` for all nodes, or `NODE=PORT`.
    pub ports: Vec<String>,
}

impl Selector {
    /// # Errors
    /// [`Reason::Invalid`] for the field `id`, `serial` or `ports`.
    pub fn validate(&self) -> Result<(), Reason> {
        let invalid = |field: &str, message| Err(Reason::Invalid { field: field.to_owned(), message });
        let is_number =
            |text: &str| text.len() == 4 && text.bytes().all(|it| matches!(it, b'0'..=b'9' | b'a'..=b'f'));
        let is_id = |id: &str| id.split_once(':').is_some_and(|(a, b)| is_number(a) && is_number(b));
        if *self == Self::default() {
            return invalid("id", codes::usb_selector_missing());
        }
        if self.id.as_deref().is_some_and(|id| !is_id(id)) {
            return invalid("id", codes::usb_id_invalid());
        }
        if self.serial.as_deref() == Some("") {
            return invalid("serial", codes::empty());
        }
        limits::text("serial", self.serial.as_deref().unwrap_or_default(), TEXT_BYTES_MAX)?;
        if self.ports.len() > PORTS_MAX {
            return invalid("ports", codes::usb_list_too_long(&PORTS_MAX));
        }
        for port in &self.ports {
            limits::text("ports", port, limits::NAME_MAX + 1 + PORT_BYTES_MAX)?;
            if !is_port(port) {
                return invalid("ports", codes::usb_port_invalid(port));
            }
        }
        Ok(())
    }

    /// The selector for the node with this name. The ports of other nodes keep their prefix, and so match nothing.
    #[must_use]
    pub fn on(&self, node: &str) -> Self {
        let own = |port: &String| match port.split_once('=') {
            Some((name, port)) if name == node => port.to_owned(),
            _ => port.clone(),
        };
        Self { ports: self.ports.iter().map(own).collect(), ..self.clone() }
    }

    pub fn matches(&self, device: &PluggedDevice) -> bool {
        self.may_match(&device.id, &device.port) && (self.serial.is_none() || self.serial == device.serial)
    }

    /// Whether a device with the right serial number matches.
    pub fn may_match(&self, id: &str, port: &str) -> bool {
        self.id.as_deref().is_none_or(|wanted| wanted == id)
            && (self.ports.is_empty() || self.ports.iter().any(|wanted| wanted == port))
    }

    /// The only device that matches. The host may still need it.
    ///
    /// # Errors
    /// [`Attachment::Missing`] or [`Attachment::Ambiguous`].
    pub fn choose<'a, T: AsRef<PluggedDevice>>(&self, devices: &'a [T]) -> Result<&'a T, Attachment> {
        let mut matches = devices.iter().filter(|device| self.matches(device.as_ref()));
        match (matches.next(), matches.next()) {
            (Some(only), None) => Ok(only),
            (Some(_), Some(_)) => Err(Attachment::Ambiguous),
            (None, _) => Err(Attachment::Missing),
        }
    }
}

fn is_port(text: &str) -> bool {
    let (node, port) = text.split_once('=').map_or((None, text), |(node, port)| (Some(node), port));
    let Some((controller, path)) = port.split_once('/') else { return false };
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.:".contains(c);
    node.is_none_or(|node| limits::name("ports", node).is_ok())
        && !controller.is_empty()
        && controller.chars().all(is_plain)
        && path.strip_prefix("ss-").unwrap_or(path).split('.').all(|number| number.parse::<u8>().is_ok())
}

/// A device in a port of a host. The device chooses its id and its texts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PluggedDevice {
    /// The controller, and the path through the hubs to the socket. It is the same at all speeds.
    pub port: String,
    pub id: String,
    pub serial: Option<String>,
    pub product: Option<String>,
    pub refusal: Option<Refusal>,
}

impl AsRef<Self> for PluggedDevice {
    fn as_ref(&self) -> &Self {
        self
    }
}

/// Why Holm does not take a device from its host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Refusal {
    Hub,
    DiskInUse,
    NetworkAdapter,
    Ups,
    OpenInProgram,
    OtherVm,
}

impl Refusal {
    pub fn message(self) -> Message {
        match self {
            Self::Hub => codes::usb_is_hub(),
            Self::DiskInUse => codes::usb_is_disk_in_use(),
            Self::NetworkAdapter => codes::usb_is_network_adapter(),
            Self::Ups => codes::usb_is_ups(),
            Self::OpenInProgram => codes::usb_is_open(),
            Self::OtherVm => codes::usb_is_in_other_vm(),
        }
    }
}

/// Whether a guest has one of its devices. Shims send this to the daemons of later releases, so variants can only be added.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Attachment {
    /// The node is looking for the device.
    #[default]
    Pending,
    Attached {
        port: String,
    },
    Missing,
    Ambiguous,
    Refused(Refusal),
    Failed {
        cause: String,
    },
    /// The run has no controller that takes devices of the host.
    NeedsRestart,
}

/// A part of a node's report.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsbReport {
    pub plugged: Vec<PluggedDevice>,
    /// The runs that have a controller or should have a device.
    pub runs: BTreeMap<VmId, UsbRun>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsbRun {
    pub epoch: Epoch,
    pub run: u64,
    pub controller: Controller,
    /// By the names of the devices.
    pub devices: BTreeMap<String, Attachment>,
}

/// Whether a guest's USB controller can be unplugged for a live migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Controller {
    /// The run has none, or one from an earlier release.
    Unknown,
    Removable,
    /// The firmware uses it, or the guest has ignored a request to release it.
    Held,
}
