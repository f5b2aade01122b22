//! The messages of a rollout that upgrades or reboots the hosts of a cell. The replies are those about site files.

use holm_api::release::{InstallRelease, RebootHosts};
use holm_model::backup::TimeWindow;
use holm_model::site::Ticket;
use serde::{Deserialize, Serialize};

use super::wanted_image::WantedImage;

pub const HOSTS: &str = "/v1/from-top/hosts";
pub const HOST_PLAN: &str = "/v1/from-top/host-plan";

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct HostOrder {
    pub release: Option<ReleaseOrder>,
    pub reboot: Option<RebootHosts>,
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
}
