//! The screen and the CD drives of a VM's present run.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The devices that the running guest has. They can differ from the VM's settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RunScreen {
    /// Whether the guest has a screen and CD drives. Null until its node has reported that.
    pub present: Option<bool>,
    /// Why this differs from the setting `screen`, and the next step.
    pub message: Option<String>,
    /// The drives that do not match `iso` or `second_iso` yet. A change is complete when its drive is not listed.
    pub pending_cds: Vec<PendingCd>,
}

/// An insertion or ejection that the VM's node has not confirmed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PendingCd {
    /// 1 or 2.
    pub drive: u8,
    /// Why the change has failed. Null while the node is working on it.
    pub failure: Option<String>,
}
