//! The messages of a rollout that upgrades, updates or reboots the hosts of a cell. The replies are those about site files.

use holm_api::release::{InstallRelease, RebootHosts};
use holm_api::updates::UpdateHosts;
use holm_model::backup::TimeWindow;
use holm_model::host_update::Versions;
use holm_model::site::Ticket;
use serde::{Deserialize, Serialize};

use super::wanted_image::WantedImage;

pub const HOSTS: &str = "/v1/from-top/hosts";
pub const HOST_PLAN: &str = "/v1/from-top/host-plan";

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct HostOrder {
    pub release: Option<ReleaseOrder>,
    pub reboot: Option<RebootHosts>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub update: Option<UpdateHosts>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allows_restart: bool,
    /// An empty time zone stands for that of the cell's host.
    pub window: Option<TimeWindow>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReleaseOrder {
    pub version: String,
    pub image: WantedImage,
    /// The cell runs an older release, which refuses unknown fields. Send a new option only if it is set.
    pub request: InstallRelease,
}

/// Requests a cell's next step, and its progress.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct HostCall {
    pub ticket: Ticket,
    pub order: HostOrder,
    pub is_held: bool,
    /// Whether the cell must drop the order, unless it has begun.
    pub is_replaced: bool,
    /// Whether the top has stored the cell's success, so that the cell must begin no more work.
    pub has_succeeded: bool,
    pub wants_evidence: bool,
    /// Whether the top has stored that the cell is at work, and will not replace it while it is away.
    #[serde(default)]
    pub is_awaited: bool,
    /// Whether an update may install only the versions of the first wave.
    #[serde(default)]
    pub has_fixed_versions: bool,
    /// The kernels that the first wave must leave out, because they have failed in any cell.
    #[serde(default)]
    pub failed_kernels: Vec<String>,
    /// Sent only on request, because they are large.
    #[serde(default)]
    pub versions: Option<Versions>,
}

/// The part of a reply that only an update has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum UpdateReply {
    WantsVersions,
    /// The cell cannot get the versions of the first wave.
    LacksVersions,
    /// The versions to which the evidence applies.
    Installed(Versions),
}
