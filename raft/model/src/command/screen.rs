//! Commands about a VM's screen and its CD drives.

use serde::{Deserialize, Serialize};

use crate::records::vm::screen::{Drive, ScreenRun};
use crate::values::id::{ImageId, Revision, VmId};

/// Inserts a CD, or ejects it if `image` is none. The guest keeps running.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetCd {
    pub vm: VmId,
    pub drive: Drive,
    pub image: Option<ImageId>,
    pub expected: Option<Revision>,
}

/// It is refused if the VM has another epoch or run by now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportScreen {
    pub vm: VmId,
    pub found: ScreenRun,
}
