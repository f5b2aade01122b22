//! Spare machines, and the replacement of a dead node.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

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
