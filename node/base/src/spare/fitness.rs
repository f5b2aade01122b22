//! The input and the output of `holmd check-spare`. The spare may run another release than the node, so all fields have defaults.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// The demands of the dead node's place.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Needs {
    pub cluster_version: u32,
    /// As `SECTION.KEY=VALUE`.
    pub settings: Vec<String>,
    /// The addresses on which the new node will listen.
    pub listen: Vec<std::net::SocketAddr>,
    pub runs_guests: bool,
    pub needs_firmware: bool,
    pub has_screens: bool,
    /// The version of Cloud Hypervisor on the old node. Empty if it is unknown.
    pub hypervisor: String,
    /// The memory and the disk space that the host must have for VMs, after its own reserves.
    pub memory_mib: u64,
    pub disk_gib: u64,
    pub has_copies: bool,
    pub encrypts_copies: bool,
    /// The network devices of the VMs that will run there.
    pub devices: BTreeSet<String>,
    /// Those of the cluster's other networks.
    pub other_devices: BTreeSet<String>,
    pub storage: Storage,
    /// The serial number of a disk to erase, which is then used instead of `storage`.
    pub erase_disk: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Storage {
    #[default]
    DataDir,
    FileGib(u64),
    Device(String),
    /// The only empty disk.
    EmptyDisk,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Fitness {
    /// The spare is fit if there are none.
    pub obstacles: Vec<String>,
    pub warnings: Vec<String>,
    /// The arguments of `holmd join` for the chosen storage, and its description.
    pub storage_arguments: Vec<String>,
    pub storage: String,
    /// The release keys of the spare. None from 0.5.0, which can neither replace them nor erase a disk.
    pub keys: Option<Vec<String>>,
}
