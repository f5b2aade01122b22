//! Upgrades from signed release archives: of one cluster, and of many cells.

pub use holm_model::cell::HostSummary;
pub use holm_model::image::RELEASE_SIGNATURE;
pub use holm_model::upgrade::{NodeStage, UpgradePhase};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::operation::OperationState;
use crate::rollout::RolloutRow;
use crate::scheduling::{Requirement, Term};
use crate::time::Timestamp;
use crate::updates::UpdateHosts;

/// Body of `POST /v1/cluster/release`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct InstallRelease {
    /// The name or id of the archive's image. Import the archive with the property `holm:release_signature`, which is its
    /// `.minisig` file in Base64.
    pub image: String,
    /// Allows a release that is older than that of a node.
    #[serde(default)]
    pub allow_downgrade: bool,
    /// Leaves the cluster version as it is, so that you can still go back.
    #[serde(default)]
    pub keep_version: bool,
    /// Seconds for which a daemon on trial may be unhealthy, from 5 to 3600. The default is 120.
    #[serde(default)]
    pub node_timeout_s: Option<u32>,
    /// Seconds for which a node must be healthy before the next one follows, up to 3600. The default is 15.
    #[serde(default)]
    pub settle_s: Option<u32>,
    /// Seconds for which all nodes stay on trial together, up to 86400. The default is 120.
    #[serde(default)]
    pub soak_s: Option<u32>,
}

/// An upgrade of all nodes to a release.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ReleaseUpgrade {
    pub id: Uuid,
    pub release: String,
    pub state: OperationState,
    /// The present phase, or the one in which the upgrade ended.
    pub phase: UpgradePhase,
    /// A description of the present step or of the result.
    pub message: String,
    /// How to continue after a failure or a cancellation.
    pub next_step: Option<String>,
    pub nodes: Vec<UpgradeNode>,
    pub node_timeout_s: u32,
    pub settle_s: u32,
    pub soak_s: u32,
    /// The number of the top's rollout that has requested the upgrade.
    pub rollout: Option<u32>,
    pub actor: String,
    pub started_at: Timestamp,
    pub ended_at: Option<Timestamp>,
    pub revision: u64,
}

/// One node of an upgrade.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UpgradeNode {
    pub name: String,
    pub up: bool,
    /// The release in the node's latest report.
    pub release: Option<String>,
    pub stage: NodeStage,
    /// Why the node has left its trial, or could not begin it.
    pub reason: Option<String>,
}

/// Body of `POST /v1/host-rollouts` and `POST /v1/host-rollout-plan`. It needs `release`, `reboot` or both, or only `update`.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct StartHostRollout {
    pub release: Option<InstallRelease>,
    /// A rolling reboot of each cell. It follows the cell's upgrade.
    pub reboot: Option<RebootHosts>,
    /// Updates the operating system of the hosts that allow it. Later waves get the versions that the first has proved.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub update: Option<UpdateHosts>,
    /// Restarts the guests whose hypervisor can lose data. With `reboot` or `update`, it also stops the guests that cannot migrate,
    /// and starts them again.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub allow_restart: bool,
    /// In the order in which they fill the waves. If you omit them, all cells. The only variables are `window` and `time_zone`.
    pub cells: Vec<RolloutRow>,
    /// Leaves out the cells whose labels do not meet all these requirements.
    #[schema(value_type = Vec<Term>)]
    pub selector: Vec<Requirement>,
    /// How many cells are included after each wave, as a number or a percentage. The default is `1`, `10%` and `100%`.
    pub waves: Vec<String>,
    /// The time between the success of a wave and the next one.
    pub soak_s: u32,
    /// The time of day at which a cell may begin, such as `02:00-04:00`.
    pub window: Option<String>,
    /// The time zone of the window. The default is that of each cell's host.
    pub time_zone: Option<String>,
}

/// The hosts that a rollout reboots.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RebootHosts {
    /// Those with updates that need a reboot.
    Pending,
    All,
}
