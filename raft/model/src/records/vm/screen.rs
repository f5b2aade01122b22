//! The screen and the CD drives that a VM's present run has. The setting for the next start is `VmSpec::has_screen`.

use serde::{Deserialize, Serialize};

use super::Vm;
use crate::values::id::{Epoch, ImageId, Revision};

/// The memory of a screen in MiB: 16 for its pixels, and the rest for its process.
pub const SCREEN_OVERHEAD_MIB: u64 = 24;
/// Its value is [`AVAILABLE`], or the reason why the node cannot provide screens. A condition would make every VM avoid the node.
pub const CAPABILITY: &str = "screen";
pub const AVAILABLE: &str = "yes";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Drive {
    First,
    Second,
}

impl Drive {
    pub const ALL: [Self; 2] = [Self::First, Self::Second];

    /// Users count the drives from 1.
    pub fn from_number(number: u8) -> Option<Self> {
        Self::ALL.into_iter().find(|drive| drive.number() == number)
    }

    pub fn number(self) -> u8 {
        self as u8 + 1
    }

    pub fn index(self) -> usize {
        self as usize
    }
}

/// It outlives the setting until the VM's node has reported a run without a screen.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScreenRecord {
    /// The latest insertion or ejection in each drive. 0 if there was none since the VM's creation.
    pub cd_changes: [Revision; 2],
    /// The latest report, which can be about an earlier run.
    pub reported: Option<ScreenRun>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScreenRun {
    pub epoch: Epoch,
    pub run: u64,
    pub devices: ScreenDevices,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ScreenDevices {
    /// The run began while the setting was off.
    Off,
    /// The node could not provide the screen. The run has its ISOs as disks.
    Missing { reason: String },
    /// A drive has no result while the node fetches its image.
    Present { drives: [Option<CdResult>; 2] },
}

/// The node's response to an entry of [`ScreenRecord::cd_changes`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CdResult {
    pub change: Revision,
    pub failure: Option<String>,
}

impl Vm {
    pub fn cd(&self, drive: Drive) -> Option<ImageId> {
        [self.iso, self.second_iso][drive.index()]
    }

    pub fn cd_change(&self, drive: Drive) -> Revision {
        self.screen.as_ref().map(|it| it.cd_changes[drive.index()]).unwrap_or_default()
    }

    pub fn isos(&self) -> impl Iterator<Item = ImageId> + use<> {
        self.iso.into_iter().chain(self.second_iso)
    }

    /// The ISO with which the VM was created, until it is ejected or replaced.
    pub fn installer(&self) -> Option<ImageId> {
        self.iso.filter(|_| self.cd_change(Drive::First) == Revision::default())
    }
}
