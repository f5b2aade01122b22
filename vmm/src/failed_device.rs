//! A device of a running guest that has stopped working.

use std::fmt;
use std::time::Duration;

use holm_model::VolumeId;
use holm_model::port::Mac;

/// A device whose worker thread in the VMM has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedDevice {
    pub device: Device,
    /// The VMM's own words.
    pub cause: String,
    /// The time since the failure was noticed.
    pub age: Duration,
}

/// A device of a guest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Device {
    Interface(Mac),
    Volume(VolumeId),
    /// Any other device, by its id in the VMM.
    Other(String),
}

impl fmt::Display for Device {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Interface(mac) => write!(f, "network interface {mac}"),
            Self::Volume(id) => write!(f, "volume {id}"),
            Self::Other(id) => match id.as_str() {
                "root" => f.write_str("root disk"),
                "seed" => f.write_str("cloud-init disk"),
                "__rng" => f.write_str("random number device"),
                "__balloon" => f.write_str("memory balloon"),
                id if id.starts_with("_vsock") => f.write_str("device of the guest agent"),
                id => write!(f, "device {id}"),
            },
        }
    }
}
