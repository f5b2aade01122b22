//! The migration of a VM to another node of its cluster: the request, its plan, and a running migration.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use uuid::Uuid;

/// Body of `POST /v1/vms/{vm}/migrate`. The body can be empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct MigrateVm {
    /// Name or id of the destination. If you omit it, the scheduler chooses a node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Shuts a running VM down for the migration, and starts it again afterwards.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub cold: bool,
    /// The longest expected pause of the guest that a live migration accepts. The default is 2000.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_pause_ms: Option<u64>,
    /// Limits the rate of this migration. The default is the limit in the cluster's policy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bandwidth_bytes_per_s: Option<u64>,
}

/// Query of `POST /v1/vms/{vm}/migrate`.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct MigrateVmQuery {
    /// Checks the request and reports its plan instead of migrating the VM.
    pub dry_run: bool,
}

/// How a VM would migrate now, or why it cannot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MigrationPlan {
    pub vm: String,
    /// Name of the VM's node.
    pub from: String,
    /// Name of the destination. It equals `from` if the VM is already on the requested node. Null if the VM cannot migrate as
    /// requested.
    pub to: Option<String>,
    /// Whether the guest would keep running.
    pub live: bool,
    /// Summary in one sentence.
    pub summary: String,
    /// The reasons why the VM cannot migrate at all, or not to certain nodes.
    pub obstacles: Vec<MigrationObstacle>,
    /// If a live migration is not possible, the node to which a cold one would move the VM.
    pub cold_alternative: Option<String>,
    /// The data to copy. Only a dry run measures it.
    pub cost: Option<MigrationCost>,
    /// Whether the VM's node uses the simulated hypervisor, which does not run a guest.
    pub simulated: bool,
    pub warnings: Vec<String>,
}

impl MigrationPlan {
    /// Whether the VM is already on the requested node.
    pub fn is_already_there(&self) -> bool {
        self.to.as_ref() == Some(&self.from)
    }
}

/// A reason against a migration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MigrationObstacle {
    /// Name of the destination that the reason applies to. Null if it applies to the VM itself.
    pub node: Option<String>,
    pub message: String,
}

/// The data that a migration would copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MigrationCost {
    /// Data in the root disk and the local volumes, without their holes.
    pub disk_bytes: u64,
    /// Data in the VM's snapshots.
    pub snapshot_bytes: u64,
    /// The guest's memory. It is 0 for a cold migration.
    pub memory_bytes: u64,
    /// A rough estimate of the pause of a live migration from a file system without reflinks, where the node reads all of
    /// `disk_bytes` while the guest is paused. Null if the pause does not grow with the data.
    pub expected_pause_ms: Option<u64>,
}

/// A migration that is running.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct VmMigration {
    /// Id of the operation, which has the progress.
    pub operation: Uuid,
    /// Name of the node that the VM leaves.
    pub from: String,
    /// Name of the destination. Null while the migration is queued.
    pub to: Option<String>,
    /// Whether the guest keeps running.
    pub live: bool,
}
