//! The table of the actions that a VM allows in each phase.

use super::Condition::{
    self, AwaitsRetry, Booted, CanRetry, InError, Off, OffOrLost, OffOrStranded, On, StartsAfterDrain,
    StartsAfterJob, StartsAfterMigration,
};
use super::Requirement::{
    self, DiskUnprotected, DisksMatch, DisksPresent, InCell, InRescue, NoIso, NoIsoDisk, NoUnfinishedClone,
    NodeDown, NotHeld, StorageRecognised, Unprotected, UnprotectedOrEmpty, VolumesFilled,
};
use super::VmPhase::{
    self, Building, Copying, Deleting, Failed, Leaving, Migrating, Paused, Replacing, Rescued, Restoring,
    Running, Starting, Stopped, Stopping, Unplaced, Waiting,
};

/// Something that a user can do to a VM.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VmAction {
    Start,
    Stop,
    Reboot,
    Pause,
    Resume,
    Delete,
    Rename,
    Set,
    SetNetworks,
    Console,
    Tunnel,
    Backup,
    Restore,
    Move,
    Evacuate,
    ResetState,
    Resize,
    Attach,
    Detach,
    Snapshot,
    RestoreSnapshot,
    Clone,
    CreateImage,
    Rebuild,
    Rescue,
    Unrescue,
    Migrate,
}

/// The rules for one action. Each phase that the VM is in must allow the action.
#[derive(Debug)]
pub struct Row {
    pub action: VmAction,
    /// The name in REST, in refusals and in the manual.
    pub name: &'static str,
    /// The phases that allow the action.
    pub phases: &'static [VmPhase],
    /// The basic phases that allow the action only under a condition.
    pub conditional: &'static [(VmPhase, Condition)],
    pub requires: &'static [Requirement],
}

const EVERY_PHASE: &[VmPhase] = &[
    Waiting, Unplaced, Building, Starting, Running, Paused, Stopping, Stopped, Failed, Leaving, Deleting,
    Rescued, Restoring, Copying, Replacing, Migrating,
];

pub const TABLE: &[Row] = &[
    Row {
        action: VmAction::Start,
        name: "start",
        phases: &[Unplaced, Stopping, Stopped, Rescued],
        conditional: &[(Waiting, CanRetry), (Building, Off), (Failed, Off)],
        requires: &[StorageRecognised, DisksPresent, NotHeld],
    },
    Row {
        action: VmAction::Stop,
        name: "stop",
        phases: &[Starting, Running, Paused, Stopping, Rescued, Restoring, Copying, Replacing],
        conditional: &[
            (Building, On),
            (Failed, On),
            (Leaving, On),
            (Stopped, StartsAfterJob),
            (Stopped, StartsAfterDrain),
            (Migrating, StartsAfterMigration),
            (Failed, AwaitsRetry),
            (Leaving, AwaitsRetry),
            (Stopped, AwaitsRetry),
        ],
        requires: &[],
    },
    Row {
        action: VmAction::Reboot,
        name: "reboot",
        phases: &[Running, Paused, Rescued],
        conditional: &[(Starting, Booted), (Leaving, Booted)],
        requires: &[StorageRecognised, DisksPresent],
    },
    Row {
        action: VmAction::Pause,
        name: "pause",
        phases: &[Running, Rescued],
        conditional: &[],
        requires: &[],
    },
    Row {
        action: VmAction::Resume,
        name: "resume",
        phases: &[Paused, Rescued, Copying],
        conditional: &[],
        requires: &[],
    },
    Row {
        action: VmAction::Delete,
        name: "delete",
        phases: EVERY_PHASE,
        conditional: &[],
        requires: &[Unprotected, NoUnfinishedClone],
    },
    Row {
        action: VmAction::Rename,
        name: "rename",
        phases: &[
            Waiting, Unplaced, Building, Starting, Running, Paused, Stopping, Stopped, Failed, Leaving,
            Rescued, Copying, Replacing, Migrating,
        ],
        conditional: &[],
        requires: &[],
    },
    Row { action: VmAction::Set, name: "set", phases: EVERY_PHASE, conditional: &[], requires: &[] },
    Row {
        action: VmAction::SetNetworks,
        name: "set-networks",
        phases: &[Waiting, Unplaced, Stopped, Rescued, Restoring, Copying, Replacing],
        conditional: &[(Failed, Off)],
        requires: &[],
    },
    Row {
        action: VmAction::Console,
        name: "console",
        phases: &[Starting, Running, Paused, Stopping, Rescued, Copying, Replacing, Migrating],
        conditional: &[(Building, On), (Failed, On), (Leaving, On)],
        requires: &[],
    },
    Row {
        action: VmAction::Tunnel,
        name: "tunnel",
        phases: &[Building, Running, Rescued, Restoring, Copying, Replacing, Migrating],
        conditional: &[(Starting, Booted), (Stopping, Booted), (Leaving, Booted)],
        requires: &[],
    },
    Row {
        action: VmAction::Backup,
        name: "backup",
        phases: &[
            Building, Starting, Running, Paused, Stopping, Stopped, Failed, Leaving, Deleting, Rescued,
            Copying,
        ],
        conditional: &[],
        requires: &[VolumesFilled, DisksMatch],
    },
    Row {
        action: VmAction::Restore,
        name: "restore",
        phases: &[Stopped, Restoring],
        conditional: &[(Waiting, OffOrLost), (Unplaced, OffOrLost), (Building, Off), (Failed, Off)],
        requires: &[UnprotectedOrEmpty, NoUnfinishedClone, StorageRecognised],
    },
    Row {
        action: VmAction::Move,
        name: "move",
        phases: &[Building, Starting, Running, Paused, Stopping, Stopped, Failed, Leaving],
        conditional: &[],
        requires: &[InCell, NoIso, NoUnfinishedClone, DisksMatch],
    },
    Row {
        action: VmAction::Evacuate,
        name: "evacuate",
        phases: &[
            Building, Starting, Running, Paused, Stopping, Stopped, Failed, Leaving, Deleting, Rescued,
            Restoring, Copying, Replacing, Migrating,
        ],
        conditional: &[],
        requires: &[NodeDown, DiskUnprotected],
    },
    Row {
        action: VmAction::ResetState,
        name: "reset-state",
        phases: &[Starting, Stopping, Failed, Rescued, Restoring],
        conditional: &[(Unplaced, InError)],
        requires: &[],
    },
    Row {
        action: VmAction::Resize,
        name: "resize",
        phases: &[Waiting, Unplaced, Running, Paused, Stopped],
        conditional: &[(Failed, Off)],
        requires: &[NoUnfinishedClone],
    },
    Row {
        action: VmAction::Attach,
        name: "attach",
        phases: &[Running, Paused, Stopped],
        conditional: &[(Failed, Off)],
        requires: &[],
    },
    Row {
        action: VmAction::Detach,
        name: "detach",
        phases: &[Waiting, Unplaced, Running, Paused, Stopped],
        conditional: &[(Failed, Off)],
        requires: &[NoUnfinishedClone],
    },
    Row {
        action: VmAction::Snapshot,
        name: "snapshot",
        phases: &[Running, Paused, Stopped],
        conditional: &[(Failed, Off)],
        requires: &[VolumesFilled, DisksMatch],
    },
    Row {
        action: VmAction::RestoreSnapshot,
        name: "restore-snapshot",
        phases: &[Running, Paused, Stopped],
        conditional: &[(Failed, Off)],
        requires: &[Unprotected, NoUnfinishedClone, StorageRecognised],
    },
    Row {
        action: VmAction::Clone,
        name: "clone",
        phases: &[Running, Paused, Stopped],
        conditional: &[(Failed, Off)],
        requires: &[VolumesFilled, DisksMatch],
    },
    Row {
        action: VmAction::CreateImage,
        name: "create-image",
        phases: &[Running, Paused, Stopped],
        conditional: &[(Failed, Off)],
        requires: &[DisksMatch],
    },
    Row {
        action: VmAction::Rebuild,
        name: "rebuild",
        phases: &[Running, Paused, Stopped],
        conditional: &[(Failed, Off)],
        requires: &[Unprotected, NoUnfinishedClone, StorageRecognised],
    },
    Row {
        action: VmAction::Rescue,
        name: "rescue",
        phases: &[Running, Paused, Stopped],
        conditional: &[(Failed, Off)],
        requires: &[StorageRecognised, DisksPresent, NotHeld],
    },
    Row {
        action: VmAction::Unrescue,
        name: "unrescue",
        phases: &[Unplaced, Starting, Running, Paused, Stopping, Stopped, Failed, Rescued],
        conditional: &[],
        requires: &[InRescue],
    },
    Row {
        action: VmAction::Migrate,
        name: "migrate",
        phases: &[Running, Paused, Stopped],
        conditional: &[(Failed, OffOrStranded)],
        requires: &[VolumesFilled, NoIsoDisk, NoUnfinishedClone, DisksMatch],
    },
];
