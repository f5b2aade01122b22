//! The predicted results of a loss for a VM, and the acceptance of risks.

pub use holm_model::accepted_risk::{DataAtRisk, LossKind};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::time::Timestamp;

/// The risks of one VM, or of a volume that no VM has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct VmRisk {
    pub id: Uuid,
    pub name: String,
    pub project: String,
    /// Whether this is a detached volume.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_volume: bool,
    /// The worst status of its losses.
    pub status: RiskStatus,
    /// The loss of its node, of its disk and of the site, in this order.
    pub losses: Vec<LossRisk>,
    /// Whether the VM should run, but its restart policy would leave it off after a crash of its hypervisor process. This
    /// does not affect `status`. Absent if it is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stays_off_after_crash: Option<bool>,
}

/// The predicted result of one loss.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LossRisk {
    pub loss: LossKind,
    pub status: RiskStatus,
    /// The result in a few words.
    pub summary: String,
    pub returns: VmReturn,
    pub data: DataAtRisk,
    /// The time of the backup that the VM would need.
    pub backup_at: Option<Timestamp>,
    /// The repository of that backup. Null if a client has stored it.
    pub repository: Option<String>,
    /// When a drill last restored the VM's present disks from that repository. Null if a later drill has failed.
    pub drilled_at: Option<Timestamp>,
    /// The causes and assumptions, with their next steps.
    pub reasons: Vec<String>,
    /// The places in the web page for the commands in `reasons`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub next_actions: Vec<crate::check::NextAction>,
    /// The acceptance, even if it has lapsed.
    pub acceptance: Option<RiskAcceptance>,
}

/// `recoverable` loses at most the changes since a recent backup. `lapsed` is worse than the risk that was accepted. `unknown` is
/// a VM of a cell in the list of its top.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RiskStatus {
    Recoverable,
    Accepted,
    Unknown,
    AtRisk,
    Lapsed,
}

impl RiskStatus {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Recoverable => "recoverable",
            Self::Accepted => "accepted",
            Self::Unknown => "unknown",
            Self::AtRisk => "at-risk",
            Self::Lapsed => "lapsed",
        }
    }
}

/// Whether a VM runs again without a person.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum VmReturn {
    ByItself,
    WithNewDisk,
    StaysDown,
    Unknown,
}

/// An administrator's acceptance of a risk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RiskAcceptance {
    pub reason: String,
    pub actor: String,
    pub at: Timestamp,
}

/// Body of `POST /v1/vms/{vm}/risk/accept`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AcceptRisk {
    /// Why the risk is acceptable.
    pub reason: String,
    /// The default is every loss that is a risk now.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub losses: Vec<LossKind>,
}

/// Body of `POST /v1/vms/{vm}/risk/revoke`. The body can be empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct RevokeRisk {
    /// The default is every loss.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub losses: Vec<LossKind>,
}
