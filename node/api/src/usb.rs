//! The USB devices of the nodes, and the names under which VMs get them.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::time::Timestamp;

/// A named USB device. A device of a node matches if it meets all criteria that are set.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UsbDevice {
    /// Name of the device, which is also its id.
    pub id: String,
    pub name: String,
    /// The project whose VMs can have it.
    pub project: String,
    pub usb_id: Option<String>,
    pub serial: Option<String>,
    pub ports: Vec<String>,
    pub optional: bool,
    /// Name of the VM to which it is assigned.
    pub vm: Option<String>,
    /// Names of the nodes that are up, and could attach it.
    pub nodes: Vec<String>,
    /// Only in the response to a write.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    pub created_at: Timestamp,
    pub revision: u64,
}

/// Body of `POST /v1/usb-devices`. Give at least one of `usb_id`, `serial` and `ports`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateUsbDevice {
    /// A name of 1 to 63 letters, digits, `-`, `_` and `.` that is unique within the cluster.
    pub name: String,
    /// The ids of the vendor and the product, such as `04b8:0e15`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub usb_id: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub serial: Option<String>,
    /// Up to 8 ports, each as `PORT` for all nodes or as `NODE=PORT`. A port has the form `0000:00:14.0/3.2`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<String>,
    /// Whether its absence is no problem.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub optional: bool,
    /// Replaces a device with this name, which stays with its VM.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replace: bool,
}

/// A device that is plugged into a node, or a named device that no node has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UsbEntry {
    /// Null for a named device that no node has.
    pub node: Option<String>,
    pub port: Option<String>,
    pub usb_id: Option<String>,
    /// The device chooses this text and the next one.
    pub serial: Option<String>,
    pub product: Option<String>,
    /// The named device that it matches. It has one entry for each.
    pub name: Option<String>,
    pub project: Option<String>,
    /// Name of the VM to which that device is assigned.
    pub vm: Option<String>,
    pub state: UsbState,
    /// Why Holm does not take the device.
    pub reason: Option<String>,
}

/// A USB device that is assigned to a VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct VmUsbDevice {
    pub name: String,
    pub optional: bool,
    pub state: UsbState,
    /// The port of the VM's node, while the device is attached.
    pub port: Option<String>,
    /// The problem, and its remedy.
    pub message: Option<String>,
}

/// The state of a USB device.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum UsbState {
    /// No guest has it now, for example because its VM is off or on another node.
    Unused,
    /// The node is looking for it.
    Pending,
    Attached,
    /// A simulated VM would have it.
    Simulated,
    Missing,
    /// Several devices of the node match.
    Ambiguous,
    /// The host needs it.
    Refused,
    Failed,
    /// The VM gets it at its next start.
    NeedsRestart,
    /// The node is down, or a later release has reported another state.
    #[serde(other)]
    Unknown,
}

impl UsbState {
    pub fn in_words(self) -> &'static str {
        match self {
            Self::Unused => "unused",
            Self::Pending => "pending",
            Self::Attached => "attached",
            Self::Simulated => "attached (simulated)",
            Self::Missing => "missing",
            Self::Ambiguous => "ambiguous",
            Self::Refused => "refused",
            Self::Failed => "failed",
            Self::NeedsRestart => "needs a restart",
            Self::Unknown => "unknown",
        }
    }
}
