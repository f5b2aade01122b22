//! The reasons for which a restored or copied VM must stay off. [`crate::holds`] has the rules.

use serde::{Deserialize, Serialize};

use crate::records::port::Mac;
use crate::values::id::{ImageId, NetworkId, VmId, VolumeId};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Hold {
    /// Each part stays until a user replaces it or gives it up.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<MissingPart>,
    /// The VMs whose host name, SSH host keys and network settings are on the disk of this VM, the nearest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub originals: Vec<VmId>,
}

/// A part that the VM had when it was saved or deleted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MissingPart {
    /// An interface in a backup. It `is_filtered` if it had security groups.
    Network {
        name: String,
        is_filtered: bool,
    },
    /// An interface in the trash, which does not record the names of networks.
    Interface {
        mac: Mac,
        is_filtered: bool,
    },
    /// At least one security group of the interface on this network.
    SecurityGroup(NetworkId),
    ServerGroup,
    Volume(String),
    /// A volume whose name is unknown.
    DeletedVolume,
    /// The data of an attached volume that was lost, and that the backup lacks.
    VolumeData(VolumeId),
    /// An image that the VM boots from, while no running node has its file.
    Image(ImageId),
}

impl MissingPart {
    pub(crate) fn is_interface(&self) -> bool {
        matches!(self, Self::Network { .. } | Self::Interface { .. })
    }

    pub(crate) fn is_filtered_interface(&self) -> bool {
        matches!(self, Self::Network { is_filtered: true, .. } | Self::Interface { is_filtered: true, .. })
    }
}
