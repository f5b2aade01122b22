//! The screen and the CD drives of a VM's present run.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Vm;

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

impl Vm {
    pub fn pending_cd(&self, drive: u8) -> Option<&PendingCd> {
        self.run_screen.as_ref()?.pending_cds.iter().find(|it| it.drive == drive)
    }
}

/// Body of `PUT /v1/vms/{vm}/cds/{drive}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct InsertCd {
    /// The name or id of an imported ISO. For a VM in a cell, it must be an image of that cell.
    pub image: String,
}

/// Response of `GET /v1/vms/{vm}/screen/status`, from the VM's node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ScreenStatus {
    /// Whether a viewer can connect now.
    pub available: bool,
    /// Why the screen is not available, and the next step.
    pub reason: Option<String>,
    /// Whether the guest reads its keyboard. This is also false for a part of each boot.
    pub has_usb_driver: bool,
    /// The advice for an available screen without a USB driver.
    pub warning: Option<String>,
    /// The numbers of the drives whose CD the guest itself has ejected.
    pub ejected_by_guest: Vec<u32>,
    /// How often the screen's process was replaced in this run.
    pub restarts: u64,
}
