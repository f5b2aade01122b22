//! Commands about networks, ports and key pairs.

use std::net::Ipv4Addr;

use serde::{Deserialize, Serialize};

use crate::records::guest::GuestSeed;
use crate::records::network::{Bridge, NetworkKind, NetworkSettings};
use crate::records::port::{Mac, PortOptions, Publish};
use crate::records::vm::{RestoreRequest, VmMetadata};
use crate::values::defaults::is_default;
use crate::values::id::{NetworkId, Revision, VmId};

/// Creates a network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateNetwork {
    pub id: NetworkId,
    pub name: String,
    pub kind: NetworkKind,
    #[serde(default, skip_serializing_if = "is_default")]
    pub settings: NetworkSettings,
}

/// Replaces the settings of a network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateNetwork {
    pub id: NetworkId,
    pub settings: NetworkSettings,
    /// The new device and addresses of a `bridge` network. Ports whose addresses no longer fit get new ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lan: Option<Bridge>,
    pub expected: Option<Revision>,
}

/// Deletes a network; refused while a VM is on it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteNetwork {
    pub id: NetworkId,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<Revision>,
}

/// A port for a VM. Apply chooses the MAC and the address where none is given.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewPort {
    pub network: NetworkId,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mac: Option<Mac>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ip: Option<Ipv4Addr>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub publish: Vec<Publish>,
    /// With None, an interface that the VM has keeps its options, and a new one joins the VM's security groups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub options: Option<PortOptions>,
}

impl NewPort {
    /// A port on `network` that leaves every choice to apply, and publishes nothing.
    pub fn on(network: NetworkId) -> Self {
        Self { network, mac: None, ip: None, publish: Vec::new(), options: None }
    }
}

/// Ports and cloud-init data of a new VM, and whether it begins.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewGuest {
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<NewPort>,
    /// In a batch, VMs without a seed get the seed of the first VM, since an entry has a size limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seed: Option<GuestSeed>,
    /// Gives the VM a host, and leaves it off there until somebody starts it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub off: bool,
    #[serde(default, skip_serializing_if = "VmMetadata::is_empty")]
    pub metadata: VmMetadata,
    /// Creates the VM off, with this restore begun.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore: Option<Box<RestoreRequest>>,
    /// An installer that the VM boots while its root disk has no system.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub iso: Option<crate::values::id::ImageId>,
    /// The CD in the second drive of a VM with a screen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub second_iso: Option<crate::values::id::ImageId>,
}

impl NewGuest {
    /// Whether the request gives no ports and no seed, and starts the VM.
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// Replaces the ports of a VM. The VM must be off, unless `is_live` is set or its interfaces stay the same. A port on the
/// same network keeps its address and MAC unless the user gives others.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetVmPorts {
    pub vm: VmId,
    pub ports: Vec<NewPort>,
    /// Whether interfaces are attached or detached one by one, which a running guest can follow.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_live: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<Revision>,
}

/// Creates a key pair; Holm knows only its public half.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateKeypair {
    pub name: String,
    pub public_key: String,
}

/// Deletes a key pair; VMs that were given the key keep it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteKeypair {
    pub name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<Revision>,
}

/// Creates a network without a subnet, or changes its description. `AddSubnet` completes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutEmptyNetwork {
    pub id: NetworkId,
    pub name: String,
    pub description: String,
    /// The revision of the existing record, or none for a new one.
    pub expected: Option<Revision>,
}
