//! Spare machines, and the replacement of a dead node.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// The step of an adoption in which neither the spare nor its daemon responds.
pub const SILENT: &str = "waiting_for_spare";

/// The procedure for a site that has no other node to adopt a spare.
pub const ONLY_NODE: &str = "a spare cannot replace the only node of a site. For a cell, run `holm cell adopt CODE --replace CELL` \
    on its top. Otherwise, with the old machine off, restore the site on the new one, as \
    root: `holm backup recover LOCATION --to cluster.holm`, `holmd init --restore cluster.holm --name NEW --address IP --install-hypervisor --start`, \
    `holm node remove OLD --confirm-node-off`, `holm backup restore --all` and `holm backup repository take-over NAME`. See \
    \"Restore a whole site\" in the manual";

/// A machine that waits to replace a node. It describes itself, and proves nothing until it is adopted with its code.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Spare {
    /// Its label shows this beside the code. The code cannot be derived from it.
    pub id: String,
    pub host_name: String,
    /// `IP:PORT`.
    pub address: String,
    pub release: String,
    pub memory_mib: u64,
    pub state: SpareState,
    /// The latest step of an adoption, or the reason for its failure.
    pub message: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SpareState {
    #[default]
    Waiting,
    Joining,
    /// The last adoption has failed. You can repeat it.
    Failed,
}

impl SpareState {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Waiting => "waiting",
            Self::Joining => "joining",
            Self::Failed => "failed",
        }
    }
}

/// Query parameters for the list of spares.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct SparesQuery {
    /// Looks only at this `IP` or `IP:PORT`, instead of sending a broadcast.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
}

/// Body of `POST /v1/spares/adopt`.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AdoptSpare {
    /// From the label or the screen of the spare.
    pub code: String,
    /// The name or id of the dead node.
    pub replaces: String,
    /// Confirms that the dead node is off and will stay off.
    #[serde(default)]
    pub confirm_node_off: bool,
    /// The `IP` or `IP:PORT` of a spare that a broadcast does not reach.
    #[serde(default)]
    pub address: Option<String>,
    /// The image of the release to install. The default is that of the cluster's release.
    #[serde(default)]
    pub image: Option<String>,
    /// An empty device of the spare for VM disks. The default is the dead node's layout.
    #[serde(default)]
    pub storage_device: Option<String>,
    /// The size of a file for VM disks, instead of a device.
    #[serde(default)]
    pub storage_file_gib: Option<u64>,
    /// The serial number of a disk of the spare. The spare erases all its data, and stores VM disks on it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub erase_disk: Option<String>,
    /// The spare trusts the release keys of the responding node from now on, instead of its own.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replace_keys: bool,
    /// A second signature file of the archive in Base64, by a key that only the spare trusts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spare_signature: Option<String>,
    /// Checks the spare, but leaves the cluster unchanged.
    #[serde(default)]
    pub dry_run: bool,
}

/// A spare that has passed its checks, and has begun to join. It has joined when the node with its name has another id than `old_id`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Adoption {
    pub node: String,
    pub old_id: u64,
    pub spare: Spare,
    pub dry_run: bool,
    /// The release that the new node runs.
    pub release: String,
    /// Where it stores VM disks.
    pub storage: String,
    /// The settings that it takes over, as `KEY=VALUE`.
    pub settings: Vec<String>,
    /// A sentence for each setting that it cannot take over.
    pub left_out: Vec<String>,
    /// The VMs whose copy is built again on it.
    pub copies: Vec<String>,
    pub lost_vms: Vec<VmToRestore>,
    pub warnings: Vec<String>,
    /// The path that reports the result, as in `Holm-Wait`. Absent for a dry run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wait: Option<String>,
}

/// Query of `GET /v1/spares/adoption`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct AdoptionQuery {
    /// As in `Holm-Wait`.
    pub wait: String,
}

/// A VM whose only disks were on the dead node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct VmToRestore {
    pub name: String,
    /// Whether a backup repository has an intact backup of it.
    pub has_backup: bool,
    /// The command that restores it, or why there is none.
    pub advice: String,
}

/// The set-up of a node that its replacement needs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeSetup {
    /// Arguments for `holmd join`, without any quoting.
    pub join_arguments: Vec<String>,
    /// A sentence for each setting that the arguments cannot carry.
    pub left_out: Vec<String>,
}
