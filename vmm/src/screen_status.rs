//! The state of a guest's screen. Shims send it to the daemons of later releases, so fields can only be added.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// The CD drives of a guest with a screen.
pub const CD_DRIVES: usize = 2;

/// The screen of a run that was started with [`has_screen`](crate::hypervisor::Extras::has_screen).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ScreenStatus {
    /// Why the run has neither a screen nor CD drives. Its ISOs are read-only disks then.
    pub missing: Option<String>,
    /// Why the screen does not work at present. The driver keeps trying to restore it.
    pub failure: Option<String>,
    /// Whether the display is disconnected until the guest reboots.
    pub has_lost_display: bool,
    /// Whether the keyboard, the tablet and the drives are disconnected until the guest reboots. The picture is not affected.
    pub has_lost_usb: bool,
    /// Whether the guest polls the keyboard.
    pub has_usb_driver: bool,
    pub cds: [Option<Cd>; CD_DRIVES],
    /// How often the screen's process was started again in this run.
    pub restarts: u64,
}

/// The medium that the host has put into a drive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cd {
    pub path: PathBuf,
    /// The drive then stays empty until the next insertion or run.
    pub is_ejected_by_guest: bool,
}

impl Cd {
    pub fn inserted(path: PathBuf) -> Self {
        Self { path, is_ejected_by_guest: false }
    }
}
